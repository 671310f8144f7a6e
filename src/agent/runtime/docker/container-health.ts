/**
 * Watches the health of a container, which the engine checks by the specification's health check or the image's own. An engine before
 * Docker 23 that restarts and keeps its containers no longer checks them; the agent then runs the checks. It also runs those of the start period
 * for an engine before Docker 25, which has no start interval.
 */
import type { Duration } from "../../../api/generated/google/protobuf/duration.js";
import type { ContainerCondition } from "../../engine/engine-containers.js";
import type { ContainerDetails, ContainerHealth, ContainerHealthcheck } from "../../engine/engine-types.js";
import { type HealthSpec, type HealthTimes, readHealthSpec } from "../../health/health-spec.js";
import { CANNOT_RUN, type CheckResult, notYetFailure, unhealthyFailure } from "../../health/health-text.js";
import { HealthReporter, HealthWatch } from "../../health/health-watch.js";
import type { ExecSession, ExecSpec, HealthOptions } from "../contract.js";
import { ContainerExecCheck } from "./container-check.js";

export interface HealthSource {
  /**
   * Inspects the container now and after each change, and also after as many milliseconds as `condition` returns.
   * @throws when the container no longer exists
   */
  until(condition: ContainerCondition, signal: AbortSignal): Promise<ContainerDetails>;
  exec(spec: ExecSpec): Promise<ExecSession>;
  /** Whether the engine may have stopped its health checks, judging by its version and configuration. */
  mayForgetChecks(): boolean;
  /** The start interval that the service asks for. */
  readonly startInterval?: Duration | undefined;
}

/** The interval for polling a starting container, which sends no events between its checks. It is also the longest delay before a failed check is noticed. */
const POLL_INTERVAL_MS = 1000;
/** The engine's default, for when neither the specification nor the image sets a number of retries. */
const DEFAULT_RETRIES = 3;
/** What the engine writes for a check that timed out. Like all checks that it could not do, such a check has the status -1. */
const TIMEOUT_OUTPUT = "Health check exceeded timeout";

export class ContainerHealthMonitor extends HealthReporter {
  readonly #source: HealthSource;
  #phase: HealthOptions["phase"];
  /** When the last known check ended, and since when there has been no other. */
  #lastCheck: { readonly end: string | undefined; readonly seenMs: number } | undefined;
  #hasEarlyChecks = false;

  constructor(source: HealthSource, options: HealthOptions) {
    super(options);
    this.#source = source;
    this.#phase = options.phase;
    // A container that no longer exists is reported by `wait`.
    void this.#run().catch(() => this.stop());
  }

  async #run(): Promise<void> {
    const { signal } = this.stopped;
    const container = await this.#source.until((found) => this.#evaluate(found), signal);
    const spec = specOf(container.Config.Healthcheck);
    if (!spec || (isUnhealthy(container) && !this.options.onHealth)) return;
    const watch = this.#runChecks(spec, container, { ...this.options, phase: this.#phase });
    void watch.healthy.then(this.reportHealthy);
    void watch.unhealthy.then(this.reportUnhealthy);
  }

  /** Lets the agent run the checks, until this monitor is stopped. */
  #runChecks(spec: HealthSpec, container: ContainerDetails, options: HealthOptions): HealthWatch {
    const watch = new HealthWatch(new ContainerExecCheck(spec, container, options.clock, this.#source), options);
    this.stopped.signal.addEventListener("abort", () => watch.stop(), { once: true });
    return watch;
  }

  /**
   * Evaluates the container's health. Returns true when the engine will report nothing more, false to wait for a change, or the milliseconds until the next
   * poll.
   */
  #evaluate(container: ContainerDetails): boolean | number {
    const { State: state, Config: config } = container;
    const spec = specOf(config.Healthcheck);
    const health = state.Health ?? undefined;
    if (!spec || !health || health.Status === "none") {
      this.reportHealthy();
      return true;
    }
    if (!state.Running || state.Paused) {
      this.#lastCheck = undefined;
      return false;
    }
    const { onHealth, clock, frozenAgoMs = () => Infinity } = this.options;
    if (isUnhealthy(container) && mayBeFromFreeze(health, spec.times, clock.now() - frozenAgoMs())) {
      this.#lastCheck = undefined;
      // The engine sends no event for further failures.
      return POLL_INTERVAL_MS;
    }
    if (isUnhealthy(container)) {
      const failure = unhealthyFailure(health.FailingStreak, lastResult(health), spec.times.timeoutMs);
      if (!onHealth) {
        this.reportUnhealthy(failure);
        return true;
      }
      onHealth(failure);
    }
    if (health.Status === "healthy") {
      if (this.#isCurrent(health, spec)) onHealth?.(undefined);
      this.#phase = "healthy";
      this.reportHealthy();
    }
    if (this.#haveChecksStalled(health, spec)) return true;
    if (this.#phase === "healthy") return this.#source.mayForgetChecks() ? spec.times.intervalMs : false;
    this.#checkEarly(container);
    if (health.Log?.length) this.options.onNotYetHealthy?.(notYetFailure(lastResult(health), spec.times.timeoutMs));
    // A broken check fails for ever, and the engine sends an event when one passes.
    return Math.max(POLL_INTERVAL_MS, isUnhealthy(container) ? spec.times.intervalMs : 0);
  }

  /** Checks the container until it is healthy, if its engine has dropped the start interval. The engine still decides when it is unhealthy. */
  #checkEarly(container: ContainerDetails): void {
    const { seconds = 0, nanos = 0 } = this.#source.startInterval ?? {};
    const { Healthcheck: check } = container.Config;
    if (this.#hasEarlyChecks || seconds + nanos === 0 || check?.StartInterval || !check?.StartPeriod) return;
    const spec = specOf({ ...check, StartInterval: seconds * 1e9 + nanos });
    if (!spec) return;
    this.#hasEarlyChecks = true;
    const watch = this.#runChecks(spec, container, { ...this.options, phase: "starting", onHealth: undefined });
    void watch.healthy.then(() => {
      this.#phase = "healthy";
      this.reportHealthy();
    });
    void this.healthy.then(() => watch.stop());
  }

  /** Whether the engine's verdict is not one that it has kept from before it stopped its checks. */
  #isCurrent({ Log: log }: ContainerHealth, { times }: HealthSpec): boolean {
    const ageMs = this.options.clock.now() - Date.parse(log?.at(-1)?.End ?? "");
    return !this.#source.mayForgetChecks() || ageMs <= times.intervalMs + times.timeoutMs;
  }

  #haveChecksStalled({ Log: log }: ContainerHealth, { times }: HealthSpec): boolean {
    const nowMs = this.options.clock.steady();
    const end = log?.at(-1)?.End;
    if (!this.#lastCheck || this.#lastCheck.end !== end) this.#lastCheck = { end, seenMs: nowMs };
    return this.#source.mayForgetChecks() && nowMs - this.#lastCheck.seenMs > 2 * (times.intervalMs + times.timeoutMs);
  }
}

/**
 * Whether enough checks have failed. The engine also reports a container as unhealthy while it is not checked: because it is paused, is
 * being stopped, or has ended.
 */
export function isUnhealthy({ State: state, Config: config }: Pick<ContainerDetails, "State" | "Config">): boolean {
  const { Status: status, FailingStreak: failures = 0 } = state.Health ?? {};
  return status === "unhealthy" && failures >= (config.Healthcheck?.Retries || DEFAULT_RETRIES);
}

/**
 * Whether the failures after a freeze are too few by themselves. The engine goes on checking a frozen container, and keeps
 * only its last results, so for more retries than that the time since the thaw has to suffice too.
 */
function mayBeFromFreeze({ Log: log }: ContainerHealth, { retries, intervalMs }: HealthTimes, thawMs: number): boolean {
  const starts = (log ?? []).slice(-retries).map(({ Start: start = "" }) => Date.parse(start));
  return starts[0]! <= thawMs + (retries - starts.length) * intervalMs;
}

function lastResult({ Log: log }: ContainerHealth): CheckResult {
  const { ExitCode: code = 0, Output: output = "" } = log?.at(-1) ?? {};
  if (code >= 0) return { status: code, output };
  return output.startsWith(TIMEOUT_OUTPUT) ? { status: undefined, output: "" } : { status: CANNOT_RUN, output };
}

/**
 * Converts the engine's health check configuration.
 * @returns undefined when there is no health check, or one that the engine does not understand
 */
function specOf(check: ContainerHealthcheck | null | undefined): HealthSpec | undefined {
  const duration = (nanos = 0) => ({ seconds: Math.floor(nanos / 1e9), nanos: nanos % 1e9 });
  const config = {
    test: [...(check?.Test ?? [])],
    interval: duration(check?.Interval),
    timeout: duration(check?.Timeout),
    startPeriod: duration(check?.StartPeriod),
    startInterval: duration(check?.StartInterval),
    retries: check?.Retries ?? 0,
  };
  try {
    return readHealthSpec(config, (reason) => {
      throw new Error(reason);
    });
  } catch {
    return undefined;
  }
}
