/** Guards a cluster with Docker's managers against the features that they cannot honor; `src/model/docker/docker-limits.ts` lists them. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { networkLimits } from "../../model/docker/docker-limits.js";
import { isTswarmAgent } from "../../model/labels/node-labels.js";
import { hostnamesText } from "../../model/network/load-balancing.js";
import { isDockerManager, isOrBecomesManager } from "../../model/nodes/node-role.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";
import { hostnameOf } from "../calls/names.js";
import { isDrained } from "../task-rules/task-life.js";

export function dockerManagers(read: StoreReader): readonly Node[] {
  return read.all("node").filter(isDockerManager);
}

/** @param what a feature, as the subject of a sentence @throws StatusError (FAILED_PRECONDITION) while the cluster has a Docker manager */
export function checkNoDockerManager(read: StoreReader, what: string, effect: string): void {
  const managers = dockerManagers(read);
  if (managers.length === 0) return;
  throw failedPrecondition(
    `${what} needs tswarm on all managers, because ${effect}; run "tsctl migrate host" on ${hostnamesText(managers)} first`,
  );
}

/** Lists the other managers that are not known to run tswarm: Docker's, and those that have not said what they run. */
function foreignManagers(read: StoreReader, selfId: string): readonly Node[] {
  // The temporary identity of `tsctl migrate` is drained, and neither registers nor joins Raft.
  const isIdentity = (node: Node): boolean => isDrained(node) && !node.description && !node.managerStatus;
  const isUnknown = (node: Node): boolean =>
    node.id !== selfId && !isIdentity(node) && !isTswarmAgent(node.description);
  return read.all("node").filter((node) => isDockerManager(node) || (isOrBecomesManager(node) && isUnknown(node)));
}

/** Returns whether every manager that may come to lead is known to run tswarm. @param selfId this manager's node */
export function allManagersRunTswarm(read: StoreReader, selfId: string): boolean {
  return foreignManagers(read, selfId).length === 0;
}

/**
 * Refuses a feature unless all managers are known to run tswarm.
 * @param what the feature, as the subject of a sentence
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkManagers(read: StoreReader, selfId: string, what: string): void {
  checkNoDockerManager(read, what, "Docker's managers ignore it");
  const unknown = foreignManagers(read, selfId);
  if (unknown.length === 0) return;
  const names = unknown.map(hostnameOf).sort().join(", ");
  throw failedPrecondition(
    `${what} needs tswarm on all managers, and it is not known yet what runs on ${names}; wait until "tsctl node ls" shows every manager as ready`,
  );
}

/** Refuses a new network while a Docker manager could lead. @throws StatusError (FAILED_PRECONDITION) */
export function checkNetworkUnderDocker(read: StoreReader, spec: NetworkSpec): void {
  const limit = networkLimits({ spec }).find(({ isHarmless }) => !isHarmless);
  if (limit) checkNoDockerManager(read, limit.what, limit.effect);
}
