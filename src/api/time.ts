/** Converts protobuf's times and durations to and from milliseconds and nanoseconds, compares them, and formats them for display. */
import type { Duration } from "./generated/google/protobuf/duration.js";
import type { Timestamp } from "./generated/google/protobuf/timestamp.js";

/** Converts milliseconds to a protobuf timestamp. @param ms milliseconds since 1970 */
export function timestampOf(ms: number): Timestamp {
  const seconds = Math.floor(ms / 1000);
  return { seconds, nanos: Math.min(Math.round((ms - seconds * 1000) * 1e6), LAST_NANO) };
}

const LAST_NANO = 999_999_999;

/** Returns the milliseconds since 1970; 0 for an absent time. */
export function timestampMs(timestamp: Timestamp | undefined): number {
  return timestamp === undefined ? 0 : timestamp.seconds * 1000 + timestamp.nanos / 1e6;
}

export function durationOf(ms: number): Duration {
  const seconds = Math.trunc(ms / 1000);
  return { seconds, nanos: Math.round((ms - seconds * 1000) * 1e6) };
}

export function durationMs(duration: Duration | undefined, absentMs: number): number {
  return duration === undefined ? absentMs : duration.seconds * 1000 + duration.nanos / 1e6;
}

/** Formats a time as people read it in messages, such as "2026-12-20T12:00:00Z". @param ms milliseconds since 1970 */
export function utcText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
}

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** Formats a span of time as people say it: `5 seconds`, `about a minute`, `3 hours`. */
export function humanDuration(spanMs: number): string {
  if (spanMs < SECOND_MS) return "less than a second";
  if (spanMs < 2 * SECOND_MS) return "1 second";
  if (spanMs < MINUTE_MS) return `${Math.floor(spanMs / SECOND_MS)} seconds`;
  if (spanMs < 2 * MINUTE_MS) return "about a minute";
  if (spanMs < HOUR_MS) return `${Math.floor(spanMs / MINUTE_MS)} minutes`;
  if (spanMs < 2 * HOUR_MS) return "about an hour";
  if (spanMs < 2 * DAY_MS) return `${Math.floor(spanMs / HOUR_MS)} hours`;
  if (spanMs < 14 * DAY_MS) return `${Math.floor(spanMs / DAY_MS)} days`;
  if (spanMs < 60 * DAY_MS) return `${Math.floor(spanMs / (7 * DAY_MS))} weeks`;
  if (spanMs < 730 * DAY_MS) return `${Math.floor(spanMs / (30 * DAY_MS))} months`;
  return `${Math.floor(spanMs / (365 * DAY_MS))} years`;
}

/** Formats a part of a certificate's lifetime. Lifetimes are set in days, for which weeks and months are too coarse. */
export function lifetimeText(spanMs: number): string {
  return spanMs >= 2 * DAY_MS ? `${Math.floor(spanMs / DAY_MS)} days` : humanDuration(spanMs);
}

const NANOS_PER_SECOND = 1_000_000_000n;

/** Compares two times for sorting. An absent time comes first. */
export function compareTimes(a: Timestamp | undefined, b: Timestamp | undefined): number {
  return (a?.seconds ?? 0) - (b?.seconds ?? 0) || (a?.nanos ?? 0) - (b?.nanos ?? 0);
}

/** Converts nanoseconds to a protobuf timestamp. @param nanos nanoseconds since 1970 */
export function timestampOfNanos(nanos: bigint): Timestamp {
  return { seconds: Number(nanos / NANOS_PER_SECOND), nanos: Number(nanos % NANOS_PER_SECOND) };
}

/** Returns the nanoseconds since 1970; 0 for an absent time. */
export function nanosOf(timestamp: Timestamp | undefined): bigint {
  return timestamp ? BigInt(timestamp.seconds) * NANOS_PER_SECOND + BigInt(timestamp.nanos) : 0n;
}
