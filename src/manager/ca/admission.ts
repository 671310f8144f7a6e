/** Decides which nodes get a certificate: a new node needs a valid join token, and a renewal needs a known node that may have the role. */
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  invalidArgument,
  notFound,
  permissionDenied,
  resourceExhausted,
  type StatusError,
} from "../../rpc/status-error.js";
import type { AttemptLimiter } from "../../security/attempt-limiter.js";
import { tokenMatches } from "../../security/pki/join-token.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import { isRemoved } from "./removed-nodes.js";

export interface Admission {
  readonly store: Store;
  readonly attempts: Pick<AttemptLimiter, "isBarred" | "note">;
}

/**
 * Checks the join token of a new node.
 * @param peer the address that the call comes from
 * @returns the role that the token gives
 * @throws StatusError RESOURCE_EXHAUSTED, whatever the token, after too many wrong ones; INVALID_ARGUMENT for a wrong one
 */
export function admit({ store, attempts }: Admission, token: string, peer: string): NodeRole {
  if (attempts.isBarred(peer)) {
    throw resourceExhausted("too many invalid join tokens from this address: try again later");
  }
  const role = store.view((read) => roleOfToken(read.all("cluster")[0], token));
  if (role !== undefined) return role;
  attempts.note(peer);
  throw tokenNeeded();
}

export function tokenNeeded(): StatusError {
  return invalidArgument("A valid join token is necessary to join this cluster");
}

/**
 * Returns the role that a node gets with a join token. It takes the same time for all tokens of one length.
 * @returns undefined for a token that is not one of the cluster's
 */
export function roleOfToken(cluster: Cluster | undefined, token: string): NodeRole | undefined {
  const { worker = "", manager = "" } = cluster?.rootCa?.joinTokens ?? {};
  // Both tokens are compared, whatever the first result is, so that the time tells nothing.
  const isWorkers = worker !== "" && tokenMatches(worker, token);
  const isManagers = manager !== "" && tokenMatches(manager, token);
  if (isManagers) return NodeRole.MANAGER;
  return isWorkers ? NodeRole.WORKER : undefined;
}

/**
 * Returns why a node may not renew its certificate with a role; undefined when it may. The membership in the node's spec does not count, as in
 * SwarmKit: every `docker node update` resets it to PENDING.
 */
export function renewalRefusal(read: StoreReader, nodeId: string, role: NodeRole): StatusError | undefined {
  if (isRemoved(read, nodeId)) return permissionDenied(`Permission denied: node ${nodeId} was removed from swarm`);
  const node = read.get("node", nodeId);
  if (!node) return notFound(`node ${nodeId} not found when attempting to renew certificate`);
  if (role === NodeRole.MANAGER && node.spec?.desiredRole !== NodeRole.MANAGER) {
    return permissionDenied(`Permission denied: node ${nodeId} does not have the manager role`);
  }
  return undefined;
}
