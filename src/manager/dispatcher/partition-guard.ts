/**
 * Limits how many nodes may be declared lost. When more than half of a cluster falls silent at once, it is more likely that the manager is cut
 * off than that all those nodes died, and moving their tasks to the other nodes would break what works. The functions are pure: they are given
 * the times and do not read a clock.
 */

/**
 * Losses within this window, in milliseconds, count as simultaneous. A longer window outlasts longer partitions, but delays rescheduling after a real
 * mass failure.
 */
export const LOSS_WINDOW_MS = 300_000;
/** The share of the cluster's nodes that may be lost at once. When a majority is silent, a partition of the managers is the likelier cause. */
const MAX_SHARE = 0.5;
/** This many nodes may be lost in any case: when one node of a cluster of three is left, a partition cannot be recognized. */
const ALWAYS_ALLOWED = 2;

export interface LossCounts {
  /** Nodes that were up at the beginning of the window: those that are heard of, those that are silent, and those declared lost within it. */
  readonly nodes: number;
  /** Nodes that were declared lost within the window, and have not come back. */
  readonly lost: number;
}

/** How many nodes of a cluster of the given size may be lost within one window. */
export function maxLosses(nodes: number): number {
  return Math.max(ALWAYS_ALLOWED, Math.floor(nodes * MAX_SHARE));
}

export interface KnownNode {
  readonly id: string;
  readonly isDown: boolean;
  /** When the node was declared lost, in ms since 1970; it has no meaning for other nodes. */
  readonly downSinceMs: number;
}

/** Counts the nodes and the losses of the current window. Nodes that were lost before it are left out, as they may be down for weeks. */
export function countLosses(nodes: Iterable<KnownNode>, nowMs: number): LossCounts {
  let up = 0;
  let lost = 0;
  for (const { isDown, downSinceMs } of nodes) {
    if (!isDown) up++;
    else if (downSinceMs > nowMs - LOSS_WINDOW_MS) lost++;
  }
  return { nodes: up + lost, lost };
}

/** When to check again after a node could not be declared lost: when the oldest loss has left the window, in ms since 1970. */
export function nextLossCheckMs(nodes: Iterable<KnownNode>, nowMs: number): number {
  let oldest = nowMs;
  for (const { isDown, downSinceMs } of nodes) {
    if (isDown && downSinceMs > nowMs - LOSS_WINDOW_MS) oldest = Math.min(oldest, downSinceMs);
  }
  return oldest + LOSS_WINDOW_MS;
}
