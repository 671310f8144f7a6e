/** Explains nodes and managers whose TLS handshakes fail. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { handshakeFailureOf, readNodeNotes } from "../../model/status/node-notes.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Leaderless } from "../../operations/snapshot/leaderless.js";
import type { Problem } from "../problem.js";
import { hostOf, onHost } from "../wording.js";
import { expiryNote } from "./expired-nodes.js";

const WAY_BACK = 'see "A root that fails handshakes" in docs/reference/cluster.md';

/** @returns what replaces the usual cause and command of a node that is away; nothing unless its handshakes fail */
export function handshakeCause(node: Node, nowMs: number): Partial<Problem> {
  const failure = handshakeFailureOf(node);
  if (failure === undefined) return {};
  const expiry = expiryNote(node, nowMs);
  if (expiry) return { cause: failure + expiry };
  if (readNodeNotes(node.status).kind !== "rotation-handshake") {
    return { cause: `${failure}; ${WAY_BACK}`, command: onHost(node, "tsctl info") };
  }
  const cause = `${failure}; the root CA is being rotated, and the new root is the likely cause; to replace that root, start another rotation with the suggested command; the nodes then renew their certificates; nodes with tswarm 0.6.0 or earlier must be upgraded first`;
  return { cause, command: "tsctl ca --rotate" };
}

/** @returns the way out for managers that cannot elect a leader; undefined unless this manager's certificate fails */
export function rejectedManagerText(snapshot: ClusterSnapshot, view: Leaderless): string | undefined {
  if (view.handshakeFault === undefined) return undefined;
  return `the manager certificate on ${hostOf(snapshot, view.nodeId)} fails TLS handshakes (${view.handshakeFault}), and the manager has no key of a root CA that works; ${WAY_BACK}`;
}
