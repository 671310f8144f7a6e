/** Guards a cluster with Docker's managers against the features that they cannot honor; `src/model/docker-limits.ts` lists them. */

import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec, ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import {
  cronjobLimits,
  type DockerLimit,
  networkLimits,
  newServiceLimits,
  serviceLimits,
} from "../model/docker-limits.js";
import { isDockerNode } from "../model/labels/node-labels.js";
import { hostnamesText } from "../model/load-balancing.js";
import { failedPrecondition } from "../rpc/status-error.js";
import type { StoreReader } from "../store/tables.js";
import { TARGETS } from "./backups/records.js";
import { ingressSettings } from "./ingress/settings.js";
import { hostnameOf } from "./names.js";
import { isUnderWay } from "./volumes/move-steps.js";
import { MOVES } from "./volumes/records.js";

/** Whether a node is Docker's and is a manager, or is about to be one. */
export function isDockerManager({ role, spec, description }: Node): boolean {
  return (role === NodeRole.MANAGER || spec?.desiredRole === NodeRole.MANAGER) && isDockerNode(description);
}

export function dockerManagers(read: StoreReader): readonly Node[] {
  return read.all("node").filter(isDockerManager);
}

/** @param what a feature, as the subject of a sentence @throws StatusError (FAILED_PRECONDITION) while the cluster has a Docker manager */
export function checkNoDockerManager(read: StoreReader, what: string, effect: string): void {
  const managers = dockerManagers(read);
  if (managers.length === 0) return;
  throw failedPrecondition(
    `${what} needs tswarm on all managers, because ${effect}: run "tsctl migrate host" on ${hostnamesText(managers)} first`,
  );
}

/**
 * Refuses what a service newly asks for while a Docker manager could lead.
 * @param serviceId empty for a new service
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkServiceUnderDocker(read: StoreReader, serviceId: string, spec: ServiceSpec): void {
  refuse(read, newServiceLimits(spec, read.get("service", serviceId)?.spec));
}

/** Refuses a new network while a Docker manager could lead. @throws StatusError (FAILED_PRECONDITION) */
export function checkNetworkUnderDocker(read: StoreReader, spec: NetworkSpec): void {
  refuse(read, networkLimits({ spec }));
}

/** Refuses to make one of Docker's nodes a manager while a feature is in use that it cannot honor. @throws StatusError (FAILED_PRECONDITION) */
export function checkDockerManager(read: StoreReader, node: Node): void {
  const [use] = harmfulUses(read);
  if (use) throw failedPrecondition(`node ${hostnameOf(node)} runs Docker, and cannot be a manager while ${use}`);
}

function* harmfulUses(read: StoreReader): Iterable<string> {
  const objects = [
    ...read
      .all("service")
      .map(
        (one) =>
          [`service ${one.spec?.annotations?.name}`, [...serviceLimits(one.spec), ...cronjobLimits(one)]] as const,
      ),
    ...read.all("network").map((one) => [`network ${one.spec?.annotations?.name}`, networkLimits(one)] as const),
  ];
  for (const [object, limits] of objects) {
    for (const { what, effect, isHarmless } of limits) if (!isHarmless) yield `${object} uses ${what}: ${effect}`;
  }
  if (ingressSettings(read).isEnabled) yield "the ingress is enabled: a Docker leader renews no certificates";
  for (const { name } of TARGETS.all(read)) yield `backup target ${name} exists: a Docker leader makes no backups`;
  for (const { volumes } of MOVES.all(read).filter(isUnderWay)) yield `volume ${volumes[0]?.name} is moving`;
}

function refuse(read: StoreReader, limits: readonly DockerLimit[]): void {
  const limit = limits.find(({ isHarmless }) => !isHarmless);
  if (limit) checkNoDockerManager(read, limit.what, limit.effect);
}
