/**
 * Runs a task's health checks one at a time, and derives its health by Docker's rules. It reports once when the task first becomes healthy, and once when it
 * becomes unhealthy, which ends the checks.
 */
import type { HealthMonitor } from "../runtime/contract.js";
import type { Clock } from "../worker/clock.js";
import type { HealthTimes } from "./health-spec.js";
import { afterCheck, type HealthState, pauseMs } from "./health-state.js";
import { type CheckResult, notYetText, unhealthyText } from "./health-text.js";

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

export class HealthWatch implements HealthMonitor {
  readonly healthy: Promise<void>;
  readonly unhealthy: Promise<string>;
  readonly #check: HealthCheck;
  readonly #clock: Clock;
  readonly #stopped = new AbortController();
  readonly #onNotYet: (reason: string) => void;
  #resolveHealthy!: () => void;
  #resolveUnhealthy!: (reason: string) => void;

  /**
   * Starts the periodic checks.
   * @param phase "healthy" for a task that an earlier agent found healthy
   * @param onNotYet gets a reason in one line after each check, as long as the task has never been healthy
   */
  constructor(
    check: HealthCheck,
    clock: Clock,
    phase: "starting" | "healthy",
    onNotYet: (reason: string) => void = () => {},
  ) {
    this.#check = check;
    this.#onNotYet = onNotYet;
    this.#clock = clock;
    this.healthy = new Promise((resolve) => {
      this.#resolveHealthy = resolve;
    });
    this.unhealthy = new Promise((resolve) => {
      this.#resolveUnhealthy = resolve;
    });
    if (phase === "healthy") this.#resolveHealthy();
    void this.#run({ phase, failures: 0 }).finally(() => check.close());
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #run(begin: HealthState): Promise<void> {
    const { times } = this.#check;
    const stopped = this.#stopped.signal;
    const startedMs = this.#clock.steady() - this.#check.runsForMs();
    const now = () => this.#clock.steady() - startedMs;
    for (let state = begin; ; ) {
      await this.#clock.pause(pauseMs(state, times, now()), stopped);
      if (stopped.aborted) return;
      const beganMs = now();
      const result = await this.#checkOnce();
      if (stopped.aborted) return;
      state = afterCheck(state, times, result.status === 0, beganMs);
      if (state.phase === "healthy") this.#resolveHealthy();
      if (state.phase === "starting") this.#onNotYet(notYetText(result, times.timeoutMs));
      if (state.phase === "unhealthy") {
        this.#resolveUnhealthy(unhealthyText(state.failures, result, times.timeoutMs));
        return;
      }
    }
  }

  async #checkOnce(): Promise<CheckResult> {
    const done = new AbortController();
    const cancellation = new AbortController();
    const stop = () => cancellation.abort();
    this.#stopped.signal.addEventListener("abort", stop, { once: true });
    void this.#clock.pause(this.#check.times.timeoutMs, done.signal).then(() => cancellation.abort());
    try {
      return await this.#check.check(cancellation.signal);
    } catch (error) {
      return { status: CANNOT_RUN, output: (error as Error).message };
    } finally {
      done.abort();
      this.#stopped.signal.removeEventListener("abort", stop);
    }
  }
}

/** The status of a check that could not be run; a shell uses it for a command that exists but is not executable. */
const CANNOT_RUN = 126;
