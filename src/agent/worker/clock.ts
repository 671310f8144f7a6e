/** The clock that is injected into the parts of the agent, and the backoff between their retries. */
import { pause } from "../../api/timers/timeout.js";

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
