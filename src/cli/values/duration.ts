import type { Duration } from "../../api/generated/google/protobuf/duration.js";
import { readDuration } from "../../model/text/duration.js";
import { UsageError } from "../failure.js";

export { formatDuration } from "../../model/text/duration.js";

/**
 * Reads a duration as Go's time.ParseDuration does: `10s`, `1m30s`, `1.5h`, `0`.
 * @throws UsageError when it is malformed, negative or longer than 292 years
 */
export function parseDuration(text: string, flag: string): Duration {
  const duration = readDuration(text);
  if (!duration) {
    throw new UsageError(`${flag}: "${text}" is not a duration; use numbers with units, such as 500ms, 10s or 1m30s`);
  }
  return duration;
}

/** Writes a measured duration with three digits: "3.89ms", "12.3ms", "1.02s". */
export function formatMeasured({ seconds, nanos }: Duration): string {
  const ms = seconds * 1000 + nanos / 1e6;
  if (ms >= 1000) return `${Number((ms / 1000).toPrecision(3))}s`;
  return ms >= 1 || ms === 0 ? `${Number(ms.toPrecision(3))}ms` : `${Number((ms * 1000).toPrecision(3))}µs`;
}

/** Converts a duration to milliseconds, rounded up. */
export function durationMs(duration: Duration): number {
  return duration.seconds * 1000 + Math.ceil(duration.nanos / 1e6);
}
