import { exponentialBackoffMs } from "../../api/exponential-backoff.js";

/** The initial backoff, the same as that of SwarmKit's agent for its session. */
export const FIRST_PAUSE_MS = 100;
/** The maximum backoff, the same as that of SwarmKit's agent for its session. */
export const LONGEST_PAUSE_MS = 8000;

/**
 * Returns the agent's backoff between retries, which grows from 100 ms to 8 s.
 * @param attempt 0 for the pause after the first failure
 * @param random between 0 and 1
 */
export function backOffMs(attempt: number, random: number, maxMs = LONGEST_PAUSE_MS): number {
  return exponentialBackoffMs({ firstMs: FIRST_PAUSE_MS, maxMs }, attempt, random);
}
