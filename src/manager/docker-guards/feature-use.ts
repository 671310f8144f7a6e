/** Guards the settings that Docker would ignore unsafely. A feature says when they are in use; what follows for writes, promotions and `migrate back` is decided here. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import type { Deployment } from "../../api/generated/tswarm/v1/deployments.js";
import type { IngressStatus } from "../../api/generated/tswarm/v1/ingress.js";
import type { NotificationTarget } from "../../api/generated/tswarm/v1/notifications.js";
import type { ListPinsResponse, VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import type { DockerLimit } from "../../model/docker/docker-limits.js";
import { networkLimits, serviceLimits } from "../../model/docker/docker-limits.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { hostnameOf, serviceName } from "../calls/names.js";
import { checkManagers, checkNoDockerManager } from "./docker-managers.js";

type ServiceState = Pick<Service, "spec"> & Partial<Pick<Service, "updateStatus">>;

/** What a client has read from a cluster in which a host is to return to Docker. */
export interface ReturningHost {
  /** The host, if it is a worker. Otherwise one of Docker's managers may come to lead. */
  readonly worker: Node | undefined;
  readonly services?: readonly Service[];
  /** The services without a task on the worker. */
  readonly servicesElsewhere: readonly Service[];
  readonly tasks?: readonly Task[];
  readonly cluster?: ClusterSpec | undefined;
  readonly ingress: IngressStatus | undefined;
  readonly backups: BackupOverview | undefined;
  readonly notifications?: readonly NotificationTarget[] | undefined;
  readonly deployments?: readonly Deployment[] | undefined;
  readonly pins?: ListPinsResponse | undefined;
  pinOf(volume: string): VolumePin | undefined;
}

type PossibleLimit = DockerLimit | false | undefined;

export interface FeatureUse {
  /** Returns the settings by which a service uses the feature, with what Docker would do instead. */
  byService?(service: ServiceState): PossibleLimit | readonly PossibleLimit[];
  /** Whether a write changes such a setting in a way that needs tswarm on all managers, as its first use does. */
  isChanged?(change: ServiceChange): boolean;
  /** Lists the other uses, each as the reason why no manager may be Docker's. */
  byCluster?(read: StoreReader): Iterable<string>;
  /** Lists what else `migrate back` has to say. */
  onReturn?(
    host: ReturningHost,
  ): Iterable<{ readonly subject: string; readonly text: string; readonly isRefusal: boolean }>;
}

export interface UsedFeatures {
  readonly all: readonly { readonly use?: FeatureUse }[];
}

export function usesOf({ all }: UsedFeatures): readonly FeatureUse[] {
  return all.flatMap(({ use }) => use ?? []);
}

function limitsOf(use: FeatureUse, service: ServiceState): readonly DockerLimit[] {
  return [use.byService?.(service)].flat().flatMap((limit) => limit || []);
}

/** Lists all that Docker would not honor of a service itself; its networks have limits of their own. */
export function dockerLimitsOf(service: ServiceState, features: UsedFeatures): readonly DockerLimit[] {
  const ofFeatures = usesOf(features).flatMap((use) => limitsOf(use, service));
  return [...new Set([...serviceLimits(service.spec), ...ofFeatures])];
}

export interface ServiceChange {
  readonly spec: ServiceSpec;
  /** The settings that need no check, because the service has them already. */
  readonly before: ServiceSpec | undefined;
  /** Whether it is a plain rollback to the previous specification. */
  readonly isRollback?: boolean;
}

interface SpecChange extends ServiceChange {
  readonly features: UsedFeatures;
}

/** Refuses what a service newly asks for while a Docker manager could lead. @throws StatusError (FAILED_PRECONDITION) */
export function checkUnderDocker(read: StoreReader, { spec, before, features }: SpecChange): void {
  const harmful = dockerLimitsOf({ spec }, features).filter(({ isHarmless }) => !isHarmless);
  const known = harmful.length > 0 ? dockerLimitsOf({ spec: before }, features).map(({ what }) => what) : [];
  const limit = harmful.find(({ what }) => !known.includes(what));
  if (limit) checkNoDockerManager(read, limit.what, limit.effect);
}

/**
 * Refuses the first use of a feature, and the changes that the feature guards, unless all managers are known to run tswarm.
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkFeatureChanges(read: StoreReader, change: SpecChange, selfId: string): void {
  const { spec, before, features, isRollback } = change;
  for (const use of usesOf(features)) {
    const [limit] = limitsOf(use, { spec });
    if (!limit) continue;
    const isFirst = !isRollback && limitsOf(use, { spec: before }).length === 0;
    if (isFirst || use.isChanged?.(change)) checkManagers(read, selfId, limit.what);
  }
}

/** Refuses to promote one of Docker's nodes while something is in use that it cannot honor. @throws StatusError (FAILED_PRECONDITION) */
export function checkPromotion(read: StoreReader, node: Node, features: UsedFeatures): void {
  if (isDockerNode(node.description)) checkDockerManager(read, node, features);
}

/** Refuses to make one of Docker's nodes a manager while something is in use that it cannot honor. @throws StatusError (FAILED_PRECONDITION) */
export function checkDockerManager(read: StoreReader, node: Node, features: UsedFeatures): void {
  const [use] = harmfulUses(read, features);
  if (use) throw failedPrecondition(`node ${hostnameOf(node)} runs Docker, and cannot be a manager while ${use}`);
}

function* harmfulUses(read: StoreReader, features: UsedFeatures): Iterable<string> {
  const harms = (object: string, limits: readonly DockerLimit[]) =>
    limits.filter(({ isHarmless }) => !isHarmless).map(({ what, effect }) => `${object} uses ${what}: ${effect}`);
  for (const one of read.all("service")) yield* harms(`service ${serviceName(one)}`, dockerLimitsOf(one, features));
  for (const one of read.all("network")) yield* harms(`network ${one.spec?.annotations?.name}`, networkLimits(one));
  for (const use of usesOf(features)) yield* use.byCluster?.(read) ?? [];
}
