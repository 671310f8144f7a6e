/** What a feature adds to the Control API. The checks throw a StatusError. */

import type { Network, Secret, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Version } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RollbackChoices } from "../../api/generated/tswarm/v1/history.js";
import type { CheckChangesRequest } from "../../api/generated/tswarm/v1/planner.js";
import type { ImageReport, ServiceWrite as WriteRequest } from "../../api/generated/tswarm/v1/service_images.js";
import type { Clock } from "../../async/clock.js";
import type { ServiceVersion } from "../../model/updates/last-converged.js";
import type { Cause, NewEvent } from "../../store/cause.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import type { FeatureUse } from "../docker-guards/feature-use.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import type { RecordWriter } from "../resource-records.js";
import type { ClusterPort } from "./validation/endpoint-spec.js";
import type { SpecRules } from "./validation/service-labels.js";

/**
 * How a specification comes to be checked. Those of the two Docker paths are written by one of Docker's managers. For "advice", a client asks what it should
 * know before a write, and leaves out the ports, networks, secrets and configs that the same deployment would make valid.
 */
export type WritePath =
  "create" | "update" | "dry-run" | "rollback-to" | "rollback" | "docker-leader" | "docker-rollback" | "advice";

/** The paths on which a client has written the specification. */
export const WRITTEN: readonly WritePath[] = ["create", "update", "dry-run", "docker-leader"];
/** Those, and the return to a revision that a client has chosen. */
export const CHOSEN: readonly WritePath[] = [...WRITTEN, "rollback-to"];
/** Those, and a plain rollback. A service must always be able to roll back, so a new check does not belong here. */
export const WITH_ROLLBACK: readonly WritePath[] = [...CHOSEN, "rollback"];

export interface WriteContext {
  readonly store: Store;
  /** The clock of this host. */
  readonly clock: Clock;
  /** The id of this manager's node. */
  readonly nodeId?: string;
  /** Ports that no service may publish. */
  readonly clusterPorts: readonly ClusterPort[];
  readonly features: ControlHooks;
  /** Returns a feature's part of the term; undefined while this manager does not lead. */
  readonly leaderPart?: (feature: ControlFeature) => unknown;
  /** Who makes the present call; only the handlers of `controlWrite` have it. */
  readonly cause?: Cause | undefined;
}

export interface ServiceWrite
  extends Partial<
    Pick<
      WriteRequest,
      "resolve" | "restoredSpecVersion" | "takesOverRoutes" | "writer" | "whenHeld" | "isRestart" | "isFromFile"
    >
  > {
  readonly context: WriteContext;
  readonly path: WritePath;
  /** Empty for a new service that another manager will give its id. */
  readonly serviceId: string;
  readonly spec: ServiceSpec;
  /** Undefined for a new service. */
  readonly stored: Service | undefined;
  /** The version of the service that the client has seen. */
  readonly serviceVersion?: Version | undefined;
  /** The version that the specification had as a revision, on the path "rollback-to". */
  readonly revisionVersion?: Version | undefined;
  /** The specification that the service had as `restoredSpecVersion`, if that is still known. */
  readonly restoredSpec?: ServiceSpec | undefined;
  /** What was found out about the images. */
  readonly report?: ImageReport | undefined;
  /** Set for a rollback: whether it may start on an empty volume in place of a removed one. */
  readonly emptyVolumes?: "allowed" | "refused";
  /** What the author of a rollback has chosen. */
  readonly choices?: RollbackChoices | undefined;
  /** Set for the rollback of a stack: the ports that have admitted only private addresses in one of its services. */
  readonly privateKeys?: readonly string[] | undefined;
  /** The volumes with files that the service's added replicas stay with. */
  readonly followedVolumes?: readonly string[];
}

export function asRollback(allowsEmptyVolumes: boolean | undefined): Pick<ServiceWrite, "emptyVolumes"> {
  return { emptyVolumes: allowsEmptyVolumes ? "allowed" : "refused" };
}

/** A step has one or more of four stages, which run in this order. Each may throw a StatusError. */
export interface AdmissionStep<Leader = unknown> {
  readonly paths: readonly WritePath[];
  /** Checks the specification as it was asked for. Only what differs from the stored service may be refused. */
  check?(write: ServiceWrite, read: StoreReader): void;
  /** May ask nodes, and returns what it changes. A dry run leaves this out. @param leader the feature's part of the term, while this manager leads */
  prepare?(write: ServiceWrite, leader: Leader | undefined): Promise<Partial<ServiceWrite> | undefined>;
  /** Checks the specification, now with the ids of its networks and secrets, in the transaction that stores it. */
  verify?(write: ServiceWrite, read: StoreReader): void;
  /** Writes the feature's records and events in that transaction. @returns the service to store */
  apply?(service: Service, write: ServiceWrite, tx: Transaction, record: (event: NewEvent) => void): Service;
}

/** A dry run of a deployment, after all its services have been tried. */
export interface DryRun {
  readonly before: StoreReader;
  /** The cluster as it would be. */
  readonly read: RecordWriter;
  readonly writes: readonly ServiceWrite[];
  readonly secrets: readonly Secret[];
  readonly isRollback: boolean | undefined;
  readonly nowMs: number;
  /** Runs a check, and reports its error as the refusal of the service. */
  attempt(service: Service, check: () => void): void;
}

/** A service's specification, and the stored one that it would replace. */
export interface SpecChange {
  readonly spec: ServiceSpec | undefined;
  readonly before: ServiceSpec | undefined;
}

/** A setting of services that is refused until the cluster has reached a level. */
export interface NewSetting {
  readonly level: number;
  /** The setting, as the subject of a sentence. */
  readonly what: string;
  isUsedBy(spec: ServiceSpec): boolean;
}

export interface ControlFeature<Leader = unknown> extends SpecRules {
  readonly use?: FeatureUse;
  /** The feature's settings that the previous release would ignore. */
  readonly newSettings?: readonly NewSetting[];
  readonly admission?: readonly AdmissionStep<Leader>[];
  /** Returns the warnings about a deployment as a whole. */
  reviewDryRun?(run: DryRun): readonly string[];
  /** Names the defaults that a deployment would begin. */
  noteDryRun?(run: DryRun): readonly string[];
  /** Returns further warnings about a dry run that nothing refuses. It may ask nodes, and refuse for their answer. */
  adviseOn?(
    changes: readonly SpecChange[],
    leader: Leader,
    refuse: (service: string, reason: string) => void,
    request: CheckChangesRequest,
  ): Promise<readonly string[]>;
  /** Lists the earlier versions of a service that the feature keeps. */
  keptVersions?(read: StoreReader, service: Service): readonly ServiceVersion[];
  /** Refuses the rollback of a stack whose services would not find their data. It may ask nodes. */
  checkDataExists?(
    store: Store,
    returns: readonly Pick<ServiceWrite, "spec" | "stored">[],
    leader: Leader,
  ): Promise<void>;
  /** Removes the feature's records of a service. */
  removeService?(tx: Transaction, service: Service): void;
  checkCluster?(read: StoreReader, spec: ClusterSpec, before: ClusterSpec | undefined, selfId?: string): void;
  checkNetworkRemoval?(read: StoreReader, network: Network): void;
  /** Checks a secret in the transaction that has created it. */
  checkNewSecret?(read: StoreReader, name: string, nowMs: number): void;
  /** Checks an update of a secret that has data, by which a client makes sure that this data is in effect. */
  checkResentSecret?(read: StoreReader, name: string): void;
  /** Lists the services that use a secret through the feature, so that it cannot be removed. It may refuse that for another reason too. */
  secretUsers?(read: StoreReader, name: string): readonly string[];
}

export interface ControlHooks extends TaskHooks {
  readonly all: readonly ControlFeature[];
}
