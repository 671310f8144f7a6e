/** What managers and clients know of the wait after all hosts were off. */

/** How long a service's other replicas wait for their nodes, from when its first one has a node. */
export const COLD_START_WAIT_MS = 30_000;
/** The status of a task that waits so. Clients recognize the words. */
export const COLD_START_REASON = "waits up to 30 s for the service's other nodes to return after a cold start";
