/** The clocks of the cluster's logic: the system's, and one for timestamps that never goes back. */
import type { TimerClock } from "../api/timers/deadline-timer.js";

/** The wall clock and the timers of the cluster's logic, which tests can replace. */
export type Clock = TimerClock;

/** The clock of the operating system. */
export const systemClock: Clock = {
  now: () => Date.now(),
  after(delayMs, action) {
    const timer = setTimeout(action, delayMs);
    return () => clearTimeout(timer);
  },
};
