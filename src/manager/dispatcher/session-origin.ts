/** A session's origin tells which machine speaks for a node, because a copied machine has the identity of its original. */
import type { SessionOrigin } from "../../api/generated/tswarm/v1/dispatcher.js";

export type { SessionOrigin };

/** A node that has a session with a manager. Its origin tells the node from a cloned machine with the same identity. */
export interface HeldNode {
  readonly nodeId: string;
  /** Undefined when the manager that holds the session does not report it. */
  readonly origin: SessionOrigin | undefined;
}

/**
 * Returns whether two sessions of one node come from two machines. An agent that was restarted keeps its address, and one whose address has changed
 * is still the same process. For agents that do not say which process they are, the address decides.
 */
export function isOtherMachine(first: SessionOrigin, second: SessionOrigin): boolean {
  if (first.address === "" || second.address === "" || first.address === second.address) return false;
  return first.instance !== second.instance || first.instance === "";
}
