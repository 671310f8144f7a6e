/** Guards a cluster with Docker's managers against the features that they cannot honor; `src/model/docker/docker-limits.ts` lists them. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { networkLimits } from "../../model/docker/docker-limits.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { hostnamesText } from "../../model/network/load-balancing.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { StoreReader } from "../../store/tables.js";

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
    `${what} needs tswarm on all managers, because ${effect}; run "tsctl migrate host" on ${hostnamesText(managers)} first`,
  );
}

/** Refuses a new network while a Docker manager could lead. @throws StatusError (FAILED_PRECONDITION) */
export function checkNetworkUnderDocker(read: StoreReader, spec: NetworkSpec): void {
  const limit = networkLimits({ spec }).find(({ isHarmless }) => !isHarmless);
  if (limit) checkNoDockerManager(read, limit.what, limit.effect);
}
