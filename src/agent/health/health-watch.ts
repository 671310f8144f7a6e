/**
 * Runs a task's health checks one at a time, and derives its health by Docker's rules. It reports once when the task first becomes healthy, and once when it
 * becomes unhealthy, which ends the checks unless the task may recover.
 */

import type { Failure } from "../../model/status/task-failure.js";
import type { HealthMonitor, HealthOptions } from "../runtime/contract.js";
import type { HealthTimes } from "./health-spec.js";
import { CANNOT_RUN, type CheckResult, notYetFailure, unhealthyFailure } from "./health-text.js";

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

/** The health check of a task, for runtimes whose engine does not run checks itself. */
export interface HealthCheck {
  readonly times: HealthTimes;
  /** Returns how long the task's command has been running. */
  runsForMs(): number;
  /**
   * Runs one check. Once `cancellation` is aborted, everything that the check has started is killed.
   * @throws Error when it could not run, which counts as a failure
   */
  check(cancellation: AbortSignal): Promise<CheckResult>;
  /** Releases what the checks need. */
  close(): void;
}

/** What all monitors of a task's health have: the two promises, and the signal that stops them. */
export abstract class HealthReporter implements HealthMonitor {
  protected reportHealthy!: () => void;
  protected reportUnhealthy!: (failure: Failure) => void;
  readonly healthy = new Promise<void>((resolve) => (this.reportHealthy = resolve));
  readonly unhealthy = new Promise<Failure>((resolve) => (this.reportUnhealthy = resolve));
  protected readonly stopped = new AbortController();

  constructor(protected readonly options: HealthOptions) {
    if (options.phase === "healthy") this.reportHealthy();
  }

  stop(): void {
    this.stopped.abort();
  }
}

export class HealthWatch extends HealthReporter {
  readonly #check: HealthCheck;

  /** Starts the periodic checks. */
  constructor(check: HealthCheck, options: HealthOptions) {
    super(options);
    this.#check = check;
    void this.#run({ phase: options.phase, failures: 0 }).finally(() => check.close());
  }

  async #run(begin: HealthState): Promise<void> {
    const { times } = this.#check;
    const { clock, onNotYetHealthy, onHealth, frozenAgoMs = () => Infinity } = this.options;
    const stopped = this.stopped.signal;
    const startedMs = clock.steady() - this.#check.runsForMs();
    const now = () => clock.steady() - startedMs;
    for (let state: HealthState = begin; ;) {
      await clock.pause(pauseMs(state, times, now()), stopped);
      if (stopped.aborted) return;
      if (frozenAgoMs() === 0) continue;
      const beganMs = now();
      const result = await this.#checkOnce();
      if (stopped.aborted) return;
      if (result.status !== 0 && frozenAgoMs() <= now() - beganMs) continue;
      const phase: HealthState["phase"] = state.phase;
      state = afterCheck(state, times, result.status === 0, beganMs);
      if (result.status === 0) onHealth?.(undefined);
      if (state.phase === "unhealthy" && onHealth) {
        onHealth(unhealthyFailure(state.failures, result, times.timeoutMs));
        state = { phase, failures: state.failures };
      }
      if (state.phase === "healthy") this.reportHealthy();
      if (state.phase === "starting") onNotYetHealthy?.(notYetFailure(result, times.timeoutMs));
      if (state.phase === "unhealthy") {
        this.reportUnhealthy(unhealthyFailure(state.failures, result, times.timeoutMs));
        return;
      }
    }
  }

  async #checkOnce(): Promise<CheckResult> {
    const done = new AbortController();
    const cancellation = new AbortController();
    const stop = () => cancellation.abort();
    this.stopped.signal.addEventListener("abort", stop, { once: true });
    void this.options.clock.pause(this.#check.times.timeoutMs, done.signal).then(() => cancellation.abort());
    try {
      return await this.#check.check(cancellation.signal);
    } catch (error) {
      return { status: CANNOT_RUN, output: (error as Error).message };
    } finally {
      done.abort();
      this.stopped.signal.removeEventListener("abort", stop);
    }
  }
}
