/** Reads the health check of a specification, with Docker's defaults for what it leaves out. Pure. */
import type { HealthConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../api/generated/google/protobuf/duration.js";

export interface HealthTimes {
  /** The pause between the end of a check and the next check. */
  readonly intervalMs: number;
  /** The time after which a check counts as failed. */
  readonly timeoutMs: number;
  /** The number of failures in a row that make a task unhealthy. */
  readonly retries: number;
  /** The time after the task's start during which failures do not count, unless the task has been healthy. */
  readonly startPeriodMs: number;
  /** Replaces the interval within the start period, until the task is healthy. */
  readonly startIntervalMs: number;
}

export interface HealthSpec {
  readonly command: readonly [string, ...string[]];
  readonly times: HealthTimes;
}

/** The defaults of Docker's HEALTHCHECK instruction. */
const DEFAULTS: HealthTimes = {
  intervalMs: 30_000,
  timeoutMs: 30_000,
  retries: 3,
  startPeriodMs: 0,
  startIntervalMs: 5000,
};
/** The longest time that setTimeout accepts. */
const MAX_MS = 2 ** 31 - 1;

/**
 * Reads a health check.
 * @param fail called with a reason when such a check can never work
 * @returns undefined for none, as with the test NONE
 */
export function readHealthSpec(
  config: HealthConfig | undefined,
  fail: (reason: string) => never,
): HealthSpec | undefined {
  const [kind, ...words] = config?.test ?? [];
  if (!config || kind === undefined || kind === "NONE") return undefined;
  const times: HealthTimes = {
    intervalMs: orDefault(config.interval, DEFAULTS.intervalMs),
    timeoutMs: orDefault(config.timeout, DEFAULTS.timeoutMs),
    retries: config.retries || DEFAULTS.retries,
    startPeriodMs: orDefault(config.startPeriod, DEFAULTS.startPeriodMs),
    startIntervalMs: orDefault(config.startInterval, DEFAULTS.startIntervalMs),
  };
  if (Object.values(times).some((value) => value < 0)) fail("health check durations and retries must not be negative");
  if (words.some((word) => word.includes("\0"))) fail("the health check contains a NUL character");
  const [program, ...args] = words;
  if (!program) return fail("the health check has no command");
  if (kind === "CMD") return { command: [program, ...args], times };
  if (kind !== "CMD-SHELL") return fail(`a health check must begin with CMD, CMD-SHELL or NONE, not ${kind}`);
  if (args.length > 0) fail("a CMD-SHELL health check takes exactly one command string");
  return { command: ["/bin/sh", "-c", program], times };
}

/** Converts a duration. Zero stands for the default, as in Docker. */
function orDefault(duration: Duration | undefined, defaultMs: number): number {
  const ms = duration ? duration.seconds * 1000 + Math.ceil(duration.nanos / 1e6) : 0;
  return ms === 0 ? defaultMs : Math.min(ms, MAX_MS);
}
