/**
 * What the core asks of features when it creates, places and replaces tasks. At most one feature answers each question,
 * apart from what nodes need and whose the tasks are.
 */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Version } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { PlanFacts } from "../../model/verdict/facts.js";
import type { RandomBytes } from "../../store/object-id.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import type { Selector } from "../../store/watch-hub.js";
import type { RecordWriter } from "../resource-records.js";
import type { Companions } from "../scheduler/companions.js";
import type { NodeNeeds } from "../scheduler/plugins.js";
import type { VolumeBinding } from "../scheduler/volume-binding.js";

/** What a service's volumes and its label tswarm.at-most-one mean for the orchestrator. */
export interface SlotVolumes {
  isExclusive(slot: number): boolean;
  /** Whether the tasks are database servers, or pass files on. Unlike exclusive ones, they are replaced while their node is down. */
  readonly hasServer?: boolean;
  /** Whether the slots have identities, so that scaling down removes the highest numbers and scaling up brings the same ones back. */
  readonly isOrdered: boolean;
  /** The node that holds the volume of a service with one replica. */
  readonly holder: string | undefined;
}

/** Tells whose route checks fail with 403 and 404 where a page has answered. */
export interface StrictChecks {
  servicesIn(read: StoreReader): (service: Service) => boolean;
  /** The records whose changes can make an unchanged service strict, or end that. */
  readonly records: readonly Selector[];
}

/** The node that has the container of a task's replica. */
export interface FormerNode {
  readonly nodeId: string;
  /** Whether a task of the slot has failed there before it could start. */
  readonly failsToStart: boolean;
}

/** Lets the replicas of a project start again in their own containers. */
export interface OwnContainers {
  /** Returns the node that a project's task gets in preference to all others. */
  formerNode(read: StoreReader, task: Task): FormerNode | undefined;
  /** Runs in the transaction that gives a task its node. @returns the label that names its container */
  claim(tx: RecordWriter, task: Task, nodeId: string): Readonly<Record<string, string>> | undefined;
  /** Whether the task differs from its service only by a restart, so that its successor needs its container. */
  awaitsRestart(read: StoreReader, task: Task): boolean;
}

export interface TaskHooks extends NodeNeeds {
  /** Whether a feature runs the tasks of a service, so that the orchestrator leaves them alone. */
  ownsTasks(read: StoreReader, serviceId: string): boolean;
  /** Returns the version that a client's write is based on: the one that it has seen, or a later one that differs in nothing that clients set. */
  baseVersion(read: StoreReader, service: Service, seen: Version | undefined): Version | undefined;
  /** Whether no task may be created from the service's present specification yet. */
  isHeldBack(read: StoreReader, service: Service): boolean;
  /** Returns the service to create a slot's next task from; undefined when none of its versions may run. */
  taskSource(read: StoreReader, service: Service, place: Pick<Task, "slot" | "nodeId">): Service | undefined;
  /** Whether tasks that lack one of the service's HTTP ports are out of date. */
  replacesForRoutes(read: StoreReader, service: Service): boolean;
  /** Whether a proxy serves a route of the service, or it is checked without one. The answer is costly. */
  isProxied(read: StoreReader, serviceId: string): boolean;
  /** Names a volume of the previous specification that was removed, so that an automatic rollback would start empty. */
  removedVolume(read: StoreReader, service: Service): string | undefined;
  /** Runs in the transaction of an automatic rollback, which nothing may refuse. The previous specification is the one that it restores. */
  beforeRollback(tx: RecordWriter, service: Service): void;
  /** Whether a task of the slot may start only when all others are known to have ended. */
  isExclusive(read: StoreReader, service: Service, slot: number): boolean;
  slotVolumes(service: Service, view: Store["view"]): SlotVolumes | undefined;
  /** Gives the slot of a task that a client removes another one, whatever the restart policy says. */
  replaceTask(tx: Transaction, taskId: string, reason: string, random: RandomBytes, nowMs: number): void;
  /** Runs in the transaction that gives a task its node. @returns the labels that tell the task's host name */
  claimHostname?(tx: RecordWriter, task: Task, hooks: TaskHooks): Readonly<Record<string, string>> | undefined;
  /** Runs in the same transaction. @returns the label that says which route checks the task has to pass */
  firstCheckResults?(read: StoreReader, task: Task, node: Node): Readonly<Record<string, string>> | undefined;
  readonly strictChecks?: StrictChecks;
  /** Returns what the running deployment of its stack means for a service. The answer is costly. */
  planFacts?(read: StoreReader, service: Service): PlanFacts | undefined;
  /** Runs in the same transaction. @returns the label that says on which published ports the task has to listen */
  awaitedPorts?(read: StoreReader, task: Task): Readonly<Record<string, string>> | undefined;
  readonly containers?: OwnContainers;
  readonly binding?: VolumeBinding;
  readonly companions?: Companions;
  /** The nodes whose ports 80 and 443 are taken, and the kind of the records that decide it. */
  readonly proxies?: { readonly kind: string; runOn(read: StoreReader, node: Node): boolean };
}

export const NO_TASK_HOOKS: TaskHooks = {
  neededBy: () => [],
  ownsTasks: () => false,
  baseVersion: (_read, _service, seen) => seen,
  isHeldBack: () => false,
  taskSource: (_read, service) => service,
  replacesForRoutes: () => false,
  isProxied: () => false,
  removedVolume: () => undefined,
  beforeRollback: () => undefined,
  isExclusive: () => false,
  slotVolumes: () => undefined,
  replaceTask: () => undefined,
};
