/** Clocks for the cluster's logic that never go back, although the host's clock may. */
import type { Clock } from "../async/clock.js";

/** The rate of the cluster's clock while it is ahead. A lower one would converge sooner but stretch delays more: five seconds now take about six. */
const SLEW_RATE = 0.8;
/**
 * The lead of timestamps over the clock that does not count as elapsed time. Timestamps are at least a microsecond apart, so they run ahead when
 * much is written at once. The value covers a burst of 20,000 transactions.
 */
const TIMESTAMP_TOLERANCE_MS = 20;
/** The host's clock counts whole milliseconds, so it may show this much more than has passed. */
const RESOLUTION_MS = 1;
/** A smaller step of the host's clock is followed at once. */
const SMALL_STEP_MS = 1000;
/** How long the host's clock has to stay where it was set. A timestamp that is too late could never be taken back. */
const DOUBT_MS = 60_000;

/**
 * The clock for the timestamps of the cluster's objects, and for everything that is measured by these timestamps. It never goes back, whichever
 * manager leads and whatever happens to a manager's clock. Otherwise a leader whose clock is behind its predecessor's would wait for hours for what
 * was due in seconds. While it is ahead of this manager's clock, it runs slightly slower until that has caught up.
 * When this manager's clock is set ahead, it follows only if that lasts.
 */
export class ClusterClock implements Clock {
  readonly #clock: Clock;
  readonly #stampedMs: () => number;
  /** The time of this manager's clock when it was last read. */
  #ownMs: number;
  #steadyMs: number;
  /** How far this manager's clock was ahead of its monotonic one when it was last believed. */
  #offsetMs: number;
  /** The monotonic time from which a clock that was set is believed. */
  #doubtEndMs: number | undefined;
  #nowMs = 0;

  /**
   * Derives the cluster's time from the local clock and the store.
   * @param clock this manager's clock
   * @param stampedMs returns the latest timestamp in the store
   */
  constructor(clock: Clock, stampedMs: () => number) {
    this.#clock = clock;
    this.#stampedMs = stampedMs;
    this.#ownMs = clock.now();
    this.#steadyMs = clock.steady();
    this.#offsetMs = this.#ownMs - this.#steadyMs;
  }

  /** Returns the time in milliseconds since 1970. */
  now(): number {
    const steadyMs = this.#clock.steady();
    const ownMs = this.#believed(this.#clock.now(), steadyMs);
    // A clock that is set, in either direction, lets no time pass.
    const passedMs = Math.max(0, Math.min(ownMs - this.#ownMs, steadyMs - this.#steadyMs + RESOLUTION_MS));
    this.#ownMs = ownMs;
    this.#steadyMs = steadyMs;
    this.#nowMs = Math.max(ownMs, this.#nowMs + passedMs * SLEW_RATE, this.#stampedMs() - TIMESTAMP_TOLERANCE_MS);
    return this.#nowMs;
  }

  /** Returns the time of this manager's clock, without a recent step ahead. */
  #believed(ownMs: number, steadyMs: number): number {
    const expectedMs = steadyMs + this.#offsetMs;
    if (Math.abs(ownMs - expectedMs) > SMALL_STEP_MS) {
      this.#doubtEndMs ??= steadyMs + DOUBT_MS;
      if (steadyMs < this.#doubtEndMs) return Math.min(ownMs, Math.floor(expectedMs));
    }
    this.#doubtEndMs = undefined;
    this.#offsetMs = ownMs - steadyMs;
    return ownMs;
  }

  after(delayMs: number, action: () => void): () => void {
    return this.#clock.after(delayMs, action);
  }

  readonly steady: Clock["steady"] = () => this.#clock.steady();
  readonly pause: Clock["pause"] = (durationMs, signal) => this.#clock.pause(durationMs, signal);
}

/** Returns a clock that does not go back with the host's, so that a wait of a second does not become one of a year. */
export function steadyClock(clock: Clock): Clock {
  let lastMs = clock.now();
  let addedMs = 0;
  return {
    now() {
      const nowMs = clock.now();
      addedMs += Math.max(0, lastMs - nowMs);
      lastMs = nowMs;
      return nowMs + addedMs;
    },
    steady: () => clock.steady(),
    after: (delayMs, action) => clock.after(delayMs, action),
    pause: (durationMs, signal) => clock.pause(durationMs, signal),
  };
}
