/** Reads the flags for health checks, which are the same as docker's. */
import type { Command } from "commander";
import type { HealthConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../../../api/generated/google/protobuf/duration.js";
import { UsageError } from "../../failure.js";
import { type FlagReader, nonEmpty, withoutUndefined } from "../../flag-reader.js";
import { parseWhole } from "../../values/amount.js";
import { formatDuration, parseDuration } from "../../values/duration.js";

const FLAGS = ["cmd", "interval", "timeout", "retries", "start-period", "start-interval"].map(
  (name) => `--health-${name}`,
);
/** The largest value of the int32 field that stores the retries. */
const MAX_RETRIES = 2 ** 31 - 1;
const NONE: HealthConfig = {
  test: ["NONE"],
  interval: undefined,
  timeout: undefined,
  retries: 0,
  startPeriod: undefined,
  startInterval: undefined,
};

/** Changes a health check. @param hasImage whether the test may come from the image */
export type HealthEdit = (current: HealthConfig | undefined, hasImage: boolean) => HealthConfig | undefined;

/** Adds the flags for health checks to `create` or `update`. */
export function addHealthFlags(command: Command): void {
  command
    .optionsGroup("Health check:")
    .option("--health-cmd <command>", "Shell command to run to check health")
    .option("--health-interval <duration>", "Time between health checks (default: 30s)")
    .option("--health-timeout <duration>", "Maximum time to allow one check to run (default: 30s)")
    .option("--health-retries <number>", "Consecutive failures needed to report unhealthy (default: 3)")
    .option("--health-start-period <duration>", "Time for a task to initialize before failures count (default: 0s)")
    .option("--health-start-interval <duration>", "Time between checks during the start period (default: 5s)")
    .option("--no-healthcheck", "Disable any health check, including the image's");
}

/** Reads --health-* and --no-healthcheck. @returns undefined when none was given @throws UsageError */
export function readHealthEdit(flags: FlagReader): HealthEdit | undefined {
  const given = FLAGS.find((flag) => flags.has(flag));
  if (flags.isFalse("--healthcheck")) {
    if (given) throw new UsageError(`--no-healthcheck cannot be combined with ${given}`);
    return (_, hasImage) => (hasImage ? NONE : undefined);
  }
  if (given === undefined) return undefined;
  const command = flags.value("--health-cmd", nonEmpty);
  const asked = withoutUndefined({
    test: command === undefined ? undefined : ["CMD-SHELL", command],
    interval: flags.value("--health-interval", parseTime),
    timeout: flags.value("--health-timeout", parseTime),
    retries: flags.value("--health-retries", (text, flag) => parseWhole(text, flag, 0, MAX_RETRIES)),
    startPeriod: flags.value("--health-start-period", parseTime),
    startInterval: flags.value("--health-start-interval", parseTime),
  });
  return (current, hasImage) => {
    const before = current?.test[0] === "NONE" ? { ...current, test: [] } : current;
    const health = { ...NONE, test: [], ...before, ...asked };
    if (health.test.length === 0 && !hasImage) {
      throw new UsageError(`${given}: the service has no health check; add --health-cmd`);
    }
    return health;
  };
}

/** Describes a health check: `curl -f localhost every 30s, …`; empty for none. */
export function healthText(health: HealthConfig | undefined): string {
  if (!health) return "";
  const [kind, ...words] = health.test;
  if (kind === "NONE") return "none";
  const times = (
    [
      ["every", health.interval],
      ["timeout", health.timeout],
      ["start period", health.startPeriod],
      ["start interval", health.startInterval],
    ] as const
  ).flatMap(([name, duration]) => (duration ? [`${name} ${formatDuration(duration)}`] : []));
  const retries = health.retries > 0 ? [`${health.retries} retries`] : [];
  return [kind === undefined ? "the image's" : words.join(" "), ...times, ...retries].join(", ");
}

/** Reads a time; the cluster accepts none below a millisecond, except 0 for the default. */
function parseTime(text: string, flag: string): Duration {
  const duration = parseDuration(text, flag);
  if (duration.seconds === 0 && duration.nanos > 0 && duration.nanos < 1_000_000) {
    throw new UsageError(`${flag}: "${text}" is too short: must be at least 1ms, or 0 for the default`);
  }
  return duration;
}
