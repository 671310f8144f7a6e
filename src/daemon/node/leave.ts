/** Takes a node out of its cluster: ends its tasks, and removes what the daemon has made in the kernel and in the state folder. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { CONTAINER_RUNS_FILE } from "../../agent/engine/container-runs.js";
import { unlinkNode } from "../../agent/engine/oci-runtime.js";
import { IMAGE_BLOBS } from "../../agent/images/cluster-images.js";
import { PINNED_IMAGES } from "../../agent/images/pinned-images.js";
import { FAILURE_LOGS_FOLDER } from "../../agent/logs/failure-logs.js";
import { KEPT_FILE } from "../../agent/recovery/survivor.js";
import { TASK_VOLUMES } from "../../agent/volumes/node-volumes.js";
import { ManagerState } from "../../api/generated/tswarm/v1/manager.js";
import type { Log } from "../../log/log.js";
import { ACCESS_LOG_FOLDER } from "../../model/ingress/access-log.js";
import { failedPrecondition, StatusError } from "../../rpc/status-error.js";
import { clearHost } from "../agent/clear-host.js";
import { LEVEL_FILE } from "../state/level-file.js";
import { type Membership, otherManagers, removeMembership, unmarkJoining } from "../state/membership.js";
import type { StateDirectory } from "../state/state-directory.js";
import { isAlone, leaveRefusal } from "./leave-refusal.js";
import type { ClusterNode } from "./node.js";

/** The parts of the state folder that belong to the membership in a cluster. Volumes do not: they are the users' data. */
const PARTS = [
  "worker",
  KEPT_FILE,
  "tasks",
  TASK_VOLUMES,
  "network",
  "manager",
  "certificates",
  PINNED_IMAGES,
  IMAGE_BLOBS,
  ACCESS_LOG_FOLDER,
  FAILURE_LOGS_FOLDER,
  CONTAINER_RUNS_FILE,
  LEVEL_FILE,
];
const REMOVAL_TRIES = 10;
/** The timeout for leaving the Raft group, which may need a leadership transfer before the membership change commits. */
const LEAVE_MANAGERS_TIMEOUT_MS = 10_000;
/** The timeout for leaving the Raft group with `--force`. It is short, because the node leaves whatever the answer is. */
const FORCED_LEAVE_TIMEOUT_MS = 3000;

/**
 * Checks that a node whose daemon does not run may leave.
 * @throws Error with a message of one line for a manager that others count on: without it they may have no quorum
 */
export function checkLeave(membership: Membership | undefined): void {
  if (membership?.role !== "manager") return;
  const others = membership.managers.filter((manager) => manager.nodeId !== membership.nodeId);
  if (others.length === 0 && otherManagers(membership).length === 0) return;
  throw new Error(
    `this node is one of the cluster's ${others.length + 1} managers, and cannot tell the others that it leaves while tswarmd is stopped; start tswarmd, and run "tsctl leave" instead; --force would make the node leave now, but the other managers would still count it as an unreachable manager`,
  );
}

/** Takes a running manager out of the Raft group. @throws StatusError when it may not leave, unless it is forced */
export async function leaveManagers(node: ClusterNode, isForced: boolean, log: Log): Promise<void> {
  const { client } = node.manager;
  const status = await client.status();
  const refusal = leaveRefusal(status, otherManagers(node.membership).length > 0);
  if (refusal !== undefined && !isForced) throw failedPrecondition(refusal);
  if (status?.state !== ManagerState.MANAGER_RUNNING || isAlone(status)) return;
  try {
    await client.leaveManagers(isForced, isForced ? FORCED_LEAVE_TIMEOUT_MS : LEAVE_MANAGERS_TIMEOUT_MS);
  } catch (error) {
    const { code, message, details = message } = error as { code: number; message: string; details?: string };
    if (!isForced) throw new StatusError(code, details);
    // The manager's advice is for a node that stays.
    const [firstClause] = details.split(/[.;:] /);
    log(
      `this node could not be removed from the list of managers (${firstClause}), and leaves anyway, because of --force; if the cluster has other managers, they still count this node toward their quorum; once they have a leader, remove this node there with "tsctl node demote" and "tsctl node rm"`,
    );
  }
}

/**
 * Takes a node out of its cluster while its agent and manager do not run. If the host joins again it is a new node, since the cluster never
 * takes back an id.
 */
export async function leaveCluster(state: StateDirectory, { nodeId }: Membership, log: Log) {
  await clearHost(state.path, nodeId, log);
  removeClusterState(state);
}

/**
 * Removes everything in the state folder that belongs to a cluster. The node's id goes last, since it is part of the names in the kernel.
 */
export function removeClusterState(state: StateDirectory): void {
  for (const part of PARTS) removeFolder(join(state.path, part));
  unlinkNode(state.path);
  removeMembership(state.path);
  unmarkJoining(state.path);
}

/** The manager of a daemon that was killed outlives it for a moment, and may add a file while its folder is removed. */
function removeFolder(path: string, triesLeft = REMOVAL_TRIES): void {
  try {
    rmSync(path, { recursive: true, force: true });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOTEMPTY" || triesLeft === 1) throw error;
    removeFolder(path, triesLeft - 1);
  }
}
