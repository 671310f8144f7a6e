/**
 * Decides what the status of a node without a session says about its handshakes. A rejection counts only for a
 * certificate that the cluster has signed, so that a stranger cannot blame a node. The module is pure.
 */
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, type NodeStatus } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../../../api/time.js";
import { isHostSilent } from "../../../../model/nodes/node-state.js";
import { handshakeFailureOf, readNodeNotes, writeNodeNotes } from "../../../../model/status/node-notes.js";
import type { Rejection } from "../../../../security/tls/rejected-nodes.js";

export interface HandshakeFacts {
  /** The leader's last rejection of the node's certificate. */
  readonly rejection: Rejection | undefined;
  /** Why the leader's own certificate fails, so that no node can connect to it. */
  readonly ownFault: string | undefined;
  readonly isRotating: boolean;
  /** When this leader began to look. */
  readonly sinceMs: number;
  readonly nowMs: number;
}

/** A running node tries each manager within this time. One that has not is off after all. */
export const REJECTION_LASTS_MS = 60_000;

/** @returns undefined when the status is right as it is */
export function plannedStatus(node: Node, facts: HandshakeFacts): NodeStatus | undefined {
  const { status } = node;
  if (!status || status.state === NodeState.READY) return undefined;
  const { kind } = readNodeNotes(status);
  if (kind === "restarting") return undefined;
  const text = failureOf(node, facts);
  const wanted = facts.isRotating ? "rotation-handshake" : "handshake";
  if (text === status.message && kind === wanted) return undefined;
  if (text !== undefined) return { ...status, ...writeNodeNotes({ kind: wanted, text, paths: [] }) };
  if (handshakeFailureOf(node) === undefined || facts.nowMs - facts.sinceMs < REJECTION_LASTS_MS) return undefined;
  return { ...status, message: "heartbeat failure", report: undefined };
}

function failureOf(node: Node, { rejection, ownFault, nowMs }: HandshakeFacts): string | undefined {
  // A host that has stopped answering probes is off, unless it has called since.
  const silentSinceMs = isHostSilent(node) ? timestampMs(node.meta?.updatedAt) : undefined;
  if (rejection && rejection.atMs > Math.max(nowMs - REJECTION_LASTS_MS, silentSinceMs ?? 0)) {
    return `TLS handshakes fail, because the node's certificate is rejected (${rejection.reason})`;
  }
  if (ownFault === undefined || silentSinceMs !== undefined) return undefined;
  return `TLS handshakes fail, because the leader's certificate is rejected (${ownFault})`;
}
