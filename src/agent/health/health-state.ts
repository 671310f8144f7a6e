/** The health of a task by Docker's rules: how a check changes it, and when the next one is due. Pure. */
import type { HealthTimes } from "./health-spec.js";

/** The health of a task, with the number of consecutive failed checks. */
export type HealthState =
  /** The task has not been healthy yet. */
  | { readonly phase: "starting"; readonly failures: number }
  /** The task has been healthy; `failures` counts the checks that have failed in a row since. */
  | { readonly phase: "healthy"; readonly failures: number }
  /** The task stays unhealthy: it is stopped. */
  | { readonly phase: "unhealthy"; readonly failures: number };

/** Returns the state after a check. @param beganMs when the check began, counted from the task's start */
export function afterCheck(
  { phase, failures }: HealthState,
  { retries, startPeriodMs }: HealthTimes,
  isGood: boolean,
  beganMs: number,
): HealthState {
  if (phase === "unhealthy") return { phase, failures };
  if (isGood) return { phase: "healthy", failures: 0 };
  if (phase === "starting" && beganMs < startPeriodMs) return { phase, failures };
  return { phase: failures + 1 >= retries ? "unhealthy" : phase, failures: failures + 1 };
}

/** Returns how long to wait before the next check. @param nowMs counted from the task's start */
export function pauseMs({ phase }: HealthState, times: HealthTimes, nowMs: number): number {
  return phase === "starting" && nowMs < times.startPeriodMs ? times.startIntervalMs : times.intervalMs;
}
