/** The backoff between the retries of the agent's parts. */
import { exponentialBackoffMs } from "../async/exponential-backoff.js";

/** The initial backoff, the same as that of SwarmKit's agent for its session. */
const INITIAL_RETRY_BACKOFF_MS = 100;
/** The maximum backoff, the same as that of SwarmKit's agent for its session. */
export const MAX_RETRY_BACKOFF_MS = 8000;

/**
 * Returns the agent's backoff between retries, which grows from 100 ms to 8 s.
 * @param attempt 0 for the pause after the first failure
 * @param random between 0 and 1
 */
export function backOffMs(attempt: number, random: number, maxMs = MAX_RETRY_BACKOFF_MS): number {
  return exponentialBackoffMs({ firstMs: INITIAL_RETRY_BACKOFF_MS, maxMs }, attempt, random);
}
