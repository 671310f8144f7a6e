/** The time and the timers of a process. Parts are given a clock, so that tests and simulations can control both. */
import { after, pause, setTimer } from "./timeout.js";

export interface Clock {
  /** Returns the wall time in milliseconds since 1970, for people and other nodes. Somebody may set it back or ahead. */
  now(): number;
  /** Returns monotonic time in milliseconds, for what waits or measures. Only differences have a meaning. */
  steady(): number;
  /** Calls `action` once, `delayMs` from now. @returns a function that cancels the call */
  after(delayMs: number, action: () => void): () => void;
  /** Resolves after the given time, or as soon as the signal is aborted. */
  pause(durationMs: number, signal?: AbortSignal): Promise<void>;
}

/** What a part needs of a clock if it only sets timers for its deadlines. */
export type TimerClock = Pick<Clock, "now" | "after">;

export const systemClock: Clock = { now: () => Date.now(), steady: () => performance.now(), after, pause };

/** The system's clock for parts that only measure with `now`, and must not notice when the wall time is set. */
export const monotonicClock: Clock = { ...systemClock, now: systemClock.steady };

/** The system's clock with timers that do not keep the process alive. */
export const backgroundClock: TimerClock = {
  now: systemClock.now,
  after(delayMs, action) {
    const timer = setTimer(action, delayMs).unref();
    return () => clearTimeout(timer);
  },
};
