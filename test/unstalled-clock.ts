import type { ExecutionContext } from "ava";
import { ManualClock } from "./manager/manual-clock.js";

const STEP_MS = 10;

/**
 * Returns a clock that runs like the system's, but stands still while the process does: it advances by one step at most in a turn of the event loop.
 * A timeout of one second thus leaves a peer in this process a hundred turns to answer, however busy the machine is. It runs until the teardown
 * functions that are registered later have ended.
 */
export function unstalledClock(t: Pick<ExecutionContext, "teardown">): ManualClock {
  const clock = new ManualClock(Date.now());
  const timer = setInterval(() => clock.advance(STEP_MS), STEP_MS);
  t.teardown(() => clearInterval(timer));
  return clock;
}
