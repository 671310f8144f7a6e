/** What managers and clients know of the wait after all hosts were off. */

/** How long a service's other replicas wait for their nodes, from when its first one has a node. The refusal "cold-start" names it. */
export const COLD_START_WAIT_MS = 30_000;
