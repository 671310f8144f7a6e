/**
 * Decides what `tsctl node retire --restore` does with the data and the services of a dead node. The module is pure.
 */

import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { VolumeRestore } from "../../api/generated/tswarm/v1/restores.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { tiedNode } from "../../model/nodes/node-ties.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { hasRunToEnd } from "../../model/stacks/runs-once.js";
import { isTakeoverTag } from "../../model/stacks/takeover-tag.js";
import { hasEnded } from "../../model/task-states.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import { serviceName } from "../../operations/objects.js";
import { bestNode, takesTasks } from "../../stacks/project/one-node.js";
import type { NodeData, NodeFacts } from "./retire-data.js";
import { keptTogether } from "./retire-groups.js";
import { canRun, type Obstacle, obstacleOf } from "./retire-obstacles.js";

/** What the leader has said of a volume. It is empty for one without a backup. */
export interface BackupAnswer {
  /** It has an id if it is under way. */
  readonly restore?: VolumeRestore | undefined;
  readonly warnings?: readonly string[];
  /** Why nothing can be restored now, although there may be a backup. */
  readonly problem?: string;
}

/**
 * - "open": it is not restored, and the user has not accepted that.
 * - "deferred": it is left alone, since its services would otherwise start without data that is open.
 * - "left": its services do not wait for it.
 */
export type DataFate = "restored" | "given-up" | "open" | "deferred" | "left";

export interface PlannedData extends NodeData, BackupAnswer {
  readonly fate: DataFate;
}

/** Why a service stays down: its data is open or has to come from its checkout, or its image or node is missing. */
export type DownReason = "data" | "checkout" | "image" | "node";

export interface PlannedService {
  readonly service: Service;
  /** Whether its tie to the dead node is lifted. */
  readonly isFreed: boolean;
  /** The node to which it is tied instead. */
  readonly home?: Node | undefined;
  readonly staysDown?: DownReason | undefined;
  /** What the user has to change next. It is absent while that would start the service without its data. */
  readonly obstacle?: Obstacle | undefined;
}

export interface RecoveryPlan {
  readonly data: readonly PlannedData[];
  /** Those that wait for the node. */
  readonly services: readonly PlannedService[];
  /** The node stays while data is open, so that its host can still bring that back. */
  readonly removesNode: boolean;
}

export function isAccepted({ name, volume }: NodeData, accepted: readonly string[]): boolean {
  return accepted.some((one) => one === name || one === volume);
}

/** Whether a volume may have a backup, which could not be restored. */
export function isUnrestored({ fate, problem }: PlannedData): boolean {
  return fate === "open" && problem !== undefined;
}

/** @param answers by the names of volumes @param accepted what the user goes on without */
export function planRecovery(
  facts: NodeFacts,
  found: readonly NodeData[],
  answers: ReadonlyMap<string, BackupAnswer>,
  accepted: readonly string[],
): RecoveryPlan {
  const isTied = ({ spec }: Service): boolean => tiedNode(spec) === facts.node.id;
  const decided = found.map((one): PlannedData => {
    const answer = answers.get(one.volume ?? "");
    const fate = one.isLeft ? "left" : isAccepted(one, accepted) ? "given-up" : answer?.restore ? "restored" : "open";
    return { ...one, ...answer, fate };
  });
  const open = decided.filter(({ fate }) => fate === "open");
  const held = [
    ...open.flatMap(({ volume, services }) => (volume ? services : [])),
    ...facts.services.filter(isTied).map(serviceName),
  ];
  const loose = open.flatMap(({ services }) => services).filter((name) => !held.includes(name));
  const data = decided.map(
    (one): PlannedData =>
      one.volume && one.fate !== "open" && one.services.some((name) => loose.includes(name))
        ? { ...one, fate: "deferred" }
        : one,
  );
  const dataOf = (service: Service): readonly PlannedData[] =>
    data.filter(({ fate, services }) => fate !== "left" && services.includes(serviceName(service)));
  const waiting = facts.services.filter(
    (one) => (isTied(one) || dataOf(one).length > 0 || needsNode(one, facts)) && !hasFinished(one, facts),
  );
  const together = keptTogether(facts);
  const kept = waiting.filter((one) => together.services.includes(serviceName(one)));
  const restores = kept.flatMap(dataOf).flatMap(({ fate, restore }) => (fate === "restored" ? restore! : []));
  const home = bestNode(facts.nodes.filter(acceptsTasks), (node) => [
    restores.some(({ nodeId }) => nodeId === node.id),
    node.id === together.nodeId,
    takesTasks(node),
    kept.filter((one) => canRun(one, node, facts)).length,
  ]);
  const services = waiting.map((service): PlannedService => {
    const staysDown = downReason(service, dataOf(service), facts);
    // The tie is all that keeps a service from a path of the same name on another node.
    const isFreed = isTied(service) && staysDown !== "data" && staysDown !== "checkout";
    const isKept = isFreed && home && kept.includes(service) && canRun(service, home, facts);
    const isNext = staysDown === "node" || dataOf(service).some(isUnrestored);
    const obstacle = isNext ? obstacleOf(service, facts) : undefined;
    return { service, isFreed, home: isKept ? home : undefined, staysDown, obstacle };
  });
  return { data, services, removesNode: open.length === 0 };
}

function downReason(service: Service, data: readonly PlannedData[], facts: NodeFacts): DownReason | undefined {
  if (data.some(({ fate }) => fate === "open" || fate === "deferred")) return "data";
  if (data.some(({ fate, project }) => fate === "given-up" && project)) return "checkout";
  if (isTakeoverTag(containerOf(service.spec?.task)?.image ?? "")) return "image";
  return obstacleOf(service, facts) ? "node" : undefined;
}

/** Whether the dead node was the only one for a service, as by a constraint of the user's. */
function needsNode(service: Service, facts: NodeFacts): boolean {
  if (!tasksAtOnce(service.spec) || !canRun(service, facts.node, facts)) return false;
  const obstacle = obstacleOf(service, facts);
  // A paused node keeps its tasks, so the service may be running there.
  if (obstacle?.kind === "inactive")
    return facts.tasks.some((task) => task.serviceId === service.id && !hasEnded(task));
  return obstacle !== undefined;
}

/** A job that has run to its end would run again if it were written only to lose its tie. */
function hasFinished({ id, spec }: Service, { tasks }: NodeFacts): boolean {
  const own = tasks.filter(({ serviceId }) => serviceId === id);
  return !hasSchedule(spec) && hasRunToEnd(spec!, own);
}
