/**
 * Guards the settings that a leader of an earlier release, or one of Docker's, would ignore unsafely. A feature says when they are in use; what follows
 * for writes, promotions and `migrate back` is decided here, and for a downgrade in downgrades/.
 */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { BackupOverview } from "../../api/generated/tswarm/v1/backups.js";
import type { Deployment } from "../../api/generated/tswarm/v1/deployments.js";
import type { IngressStatus } from "../../api/generated/tswarm/v1/ingress.js";
import type { NotificationTarget } from "../../api/generated/tswarm/v1/notifications.js";
import type { VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import type { DockerLimit } from "../../model/docker/docker-limits.js";
import { networkLimits, serviceLimits } from "../../model/docker/docker-limits.js";
import type { Feature as Capability } from "../../model/labels/node-labels.js";
import { hasFeature, isDockerNode } from "../../model/labels/node-labels.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { hostnameOf, serviceName } from "../calls/names.js";
import { checkNoDockerManager } from "./docker-support.js";
import { checkManagers } from "./manager-support.js";

type ServiceState = Pick<Service, "spec"> & Partial<Pick<Service, "updateStatus">>;

/** What a client has read from a cluster in which a host is to return to Docker. */
export interface ReturningHost {
  /** The host, if it is a worker. Otherwise one of Docker's managers may come to lead. */
  readonly worker: Node | undefined;
  /** The services without a task on the worker. */
  readonly servicesElsewhere: readonly Service[];
  readonly tasks?: readonly Task[];
  readonly cluster?: ClusterSpec | undefined;
  readonly ingress: IngressStatus | undefined;
  readonly backups: BackupOverview | undefined;
  readonly notifications?: readonly NotificationTarget[] | undefined;
  readonly deployments?: readonly Deployment[] | undefined;
  pinOf(volume: string): VolumePin | undefined;
}

export interface FeatureUse {
  /** What the nodes that know the feature report. */
  readonly capability: Capability;
  /** Whether a task must not run on an agent that lacks the capability. It is asked often, so it must be cheap. */
  byTask?(task: Task): boolean;
  /** Names what such a task uses and what ends that, if `byService` does not. */
  readonly ofTask?: { readonly what: string; readonly remedy: string };
  /** Whether such a task must not run on Docker's nodes either. */
  readonly excludesDocker?: boolean;
  /** Returns the setting by which a service uses the feature, with what Docker would do instead. */
  byService?(service: ServiceState): DockerLimit | false | undefined;
  /** Tells whether that setting is unchanged, if each change of it needs all managers, and not only its first use. */
  isSame?(spec: ServiceSpec, before: ServiceSpec | undefined): boolean;
  /** Whether even a plain rollback to that setting is refused while a manager is older. */
  readonly guardsRollback?: boolean;
  /** Lists the other uses, each with the reason why no manager may be Docker's, unless that does no harm, and with what ends it. */
  byCluster?(
    read: StoreReader,
  ): Iterable<{ readonly what: string; readonly underDocker?: string; readonly remedy?: string }>;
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

/** Lists all that Docker would not honor of a service itself; its networks have limits of their own. */
export function dockerLimitsOf(service: ServiceState, features: UsedFeatures): readonly DockerLimit[] {
  const ofFeatures = usesOf(features).flatMap((use) => use.byService?.(service) || []);
  return [...new Set([...serviceLimits(service.spec), ...ofFeatures])];
}

interface SpecChange {
  readonly spec: ServiceSpec;
  readonly before: ServiceSpec | undefined;
  readonly features: UsedFeatures;
}

/** Refuses what a service newly asks for while a Docker manager could lead. @throws StatusError (FAILED_PRECONDITION) */
export function checkUnderDocker(read: StoreReader, { spec, before, features }: SpecChange): void {
  const harmful = dockerLimitsOf({ spec }, features).filter(({ isHarmless }) => !isHarmless);
  const known = harmful.length > 0 ? dockerLimitsOf({ spec: before }, features).map(({ what }) => what) : [];
  const limit = harmful.find(({ what }) => !known.includes(what));
  if (limit) checkNoDockerManager(read, limit.what, limit.effect);
}

/** Refuses what a service newly asks for while an older manager could lead. @throws StatusError (FAILED_PRECONDITION) */
export function checkUnderOlder(
  read: StoreReader,
  { spec, before, features }: SpecChange,
  selfId: string,
  isRollback: boolean,
): void {
  for (const use of usesOf(features)) {
    const limit = (!isRollback || use.guardsRollback) && use.byService?.({ spec });
    if (!limit) continue;
    const isKnown = use.byService!({ spec: before }) && (use.isSame?.(spec, before) ?? true);
    if (!isKnown) checkManagers(read, selfId, use.capability, limit.what);
  }
}

/** Refuses to promote a node of an earlier release, or of Docker's, while a feature that it lacks is in use. @throws StatusError (FAILED_PRECONDITION) */
export function checkPromotion(read: StoreReader, node: Node, features: UsedFeatures): void {
  if (!node.description) return;
  if (isDockerNode(node.description)) checkDockerManager(read, node, features);
  else {
    const [what] = usesLackedBy(node, read, features);
    if (what)
      throw failedPrecondition(
        `node ${hostnameOf(node)} runs an older tswarm, which would ignore ${what}; upgrade the node first`,
      );
  }
}

/** Refuses to make one of Docker's nodes a manager while something is in use that it cannot honor. @throws StatusError (FAILED_PRECONDITION) */
export function checkDockerManager(read: StoreReader, node: Node, features: UsedFeatures): void {
  const [use] = harmfulUses(read, features);
  if (use) throw failedPrecondition(`node ${hostnameOf(node)} runs Docker, and cannot be a manager while ${use}`);
}

function* usesLackedBy({ description }: Node, read: StoreReader, features: UsedFeatures): Iterable<string> {
  for (const use of usesOf(features).filter(({ capability }) => !hasFeature(description, capability))) {
    for (const { what } of use.byCluster?.(read) ?? []) yield what;
    for (const service of read.all("service")) {
      const limit = use.byService?.(service);
      if (limit) yield `${limit.what} of service ${serviceName(service)}`;
    }
  }
}

function* harmfulUses(read: StoreReader, features: UsedFeatures): Iterable<string> {
  const harms = (object: string, limits: readonly DockerLimit[]) =>
    limits.filter(({ isHarmless }) => !isHarmless).map(({ what, effect }) => `${object} uses ${what}: ${effect}`);
  for (const one of read.all("service")) yield* harms(`service ${serviceName(one)}`, dockerLimitsOf(one, features));
  for (const one of read.all("network")) yield* harms(`network ${one.spec?.annotations?.name}`, networkLimits(one));
  for (const use of usesOf(features)) {
    for (const { underDocker } of use.byCluster?.(read) ?? []) if (underDocker) yield underDocker;
  }
}
