/** Explains why no manager answers on this node, or why its answer may be stale. */

import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import { LocalNodeState, type NodeInfoResponse } from "../api/generated/tswarm/v1/node.js";
import { humanDuration, utcText } from "../api/time.js";
import { DeniedError, UnreachableError } from "../operations/connection.js";
import type { ClientError } from "../operations/failure.js";
import { CommandError } from "./failure.js";

const NO_MEMBER =
  'This node is not a swarm manager. Use "tsctl init" or "tsctl join" to connect this node to swarm and try again.';
const WORKER =
  "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.";
const LOCKED =
  'Swarm is encrypted and needs to be unlocked before it can be used. Please use "tsctl unlock" to unlock it.';
const SEE_LOG = 'to see the logs, run "journalctl -u tswarmd -u tswarm-manager"';

/** Turns the node's state into the error of a command that needs a manager. */
export function noManagerError(info: NodeInfoResponse): CommandError {
  switch (info.state) {
    case LocalNodeState.NODE_INACTIVE:
      return new CommandError(NO_MEMBER);
    case LocalNodeState.NODE_LOCKED:
      return new CommandError(LOCKED);
    case LocalNodeState.NODE_ERROR:
      return new CommandError(
        `the command cannot run, because this node is in an error state${info.error && `; tswarmd reports: ${info.error}`}; ${SEE_LOG}`,
      );
    case LocalNodeState.NODE_PENDING:
      return new CommandError(
        `this node is not ready: ${info.error || "it is still joining the cluster, or still starting as a manager"}; try again`,
      );
    default:
      if (info.role === NodeRole.WORKER && !info.controlAvailable) return new CommandError(WORKER);
      return new CommandError(
        `no response from this node's manager: ${info.error || `it listens on ${info.controlSocket}`}; ${SEE_LOG}`,
      );
  }
}

/** The interval for polling a manager that starts; the call is local and cheap, and a user hardly notices this delay. */
const POLL_INTERVAL_MS = 200;

/**
 * Waits for a manager that starts, and otherwise explains why none answers.
 * @param timeoutMs the longest wait for a manager that starts, after its node was promoted or the host has booted
 * @returns undefined when the daemon is unreachable too, "now" when the manager has started meanwhile
 */
export async function whyNoManager(
  nodeInfo: () => Promise<NodeInfoResponse>,
  timeoutMs: number,
): Promise<ClientError | "now" | undefined> {
  const deadline = performance.now() + timeoutMs;
  try {
    for (;;) {
      const info = await nodeInfo();
      if (info.controlAvailable) return "now";
      const isStarting =
        info.state === LocalNodeState.NODE_ACTIVE && info.role === NodeRole.MANAGER && info.error === "";
      if (!isStarting || performance.now() >= deadline) return noManagerError(info);
      await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
    }
  } catch (error) {
    if (error instanceof DeniedError) return error;
    if (error instanceof UnreachableError) return undefined;
    throw error;
  }
}

/** Returns the error that follows the output when the manager answered without a quorum, so that the output may be stale. */
export function staleError(staleMs: number, nowMs: number, isExplained = false): CommandError {
  if (isExplained)
    return new CommandError(
      "this diagnosis is incomplete, because the managers have no leader; run the command again when more than half of the managers are online",
    );
  const since = utcText(nowMs - staleMs);
  return new CommandError(
    `the managers have had no leader for at least ${humanDuration(staleMs)}; the output shows the state at ${since}; nothing can be changed until more than half of the managers are online; to find out what to do, run "tsctl why"`,
  );
}
