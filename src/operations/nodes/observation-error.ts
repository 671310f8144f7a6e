/** Tells whether a node has answered an inspection of its network state. */
import type { NodeObservation } from "../../api/generated/tswarm/v1/link.js";

/** Returns the reason why a node gave no answer, or no complete one; empty when it did. */
export function nodeError(node: NodeObservation): string {
  return node.error || node.result?.error || (node.result === undefined && !node.isDocker ? "no answer" : "");
}
