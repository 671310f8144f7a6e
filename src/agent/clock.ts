/** The clock that is injected into the parts of the agent, and the backoff between their retries. */

import { exponentialBackoffMs } from "../async/exponential-backoff.js";
import { pause } from "../async/timeout.js";

export interface Clock {
  /** Returns the wall-clock time in milliseconds since 1970, for people and other nodes. Somebody may set it back, or far ahead. */
  now(): number;
  /** Returns monotonic time in milliseconds, for everything that waits or measures. Only differences have a meaning. */
  steady(): number;
  /** Resolves after the given time, or as soon as the signal is aborted. */
  pause(durationMs: number, signal?: AbortSignal): Promise<void>;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  steady: () => performance.now(),
  pause,
};

/** The initial backoff, the same as that of SwarmKit's agent for its session. */
export const INITIAL_RETRY_BACKOFF_MS = 100;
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
