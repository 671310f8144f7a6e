/**
 * Cron expressions and their times. croner parses an expression and walks the calendar. Time zones are applied here, because croner runs
 * "0 2,14 * * *" twice in the hour that is repeated in autumn. All moments are milliseconds since 1970.
 */
import { CronDate, CronPattern } from "croner";
import { readDuration } from "../text/duration.js";
import { DEFAULT_TIME_ZONE, type OffsetAt, offsetChangeMs, zoneOffsets } from "./time-zone.js";

/** Says in one line what is wrong with an expression or a time zone, and quotes it. */
export class CronError extends Error {}

export interface Cron {
  readonly expression: string;
  readonly timeZone: string;
  /** Returns the first time after a moment. Times are whole seconds. */
  next(afterMs: number): number;
}

const DAY_MS = 86_400_000;
const MAX_LENGTH = 256;
const MAX_CACHED = 10_000;
const FIELDS = "five fields (minute, hour, day of month, month, day of week), or six with seconds first";
const NICKNAMES = "@hourly, @daily, @weekly, @monthly, @yearly or @every DURATION";
const FIELD_NAMES: Readonly<Record<string, string>> = { day: "day of month", dayOfWeek: "day of week" };

const cache = new Map<string, Cron>();

/**
 * Parses an expression. With both a day of month and a day of week, either matches. When the zone's clocks change, an expression for every hour
 * follows the time that passes. Any other has each of its times once: a repeated one at its first occurrence, and those that are left out at the
 * moment of the change.
 * @param timeZone empty for UTC
 * @throws CronError
 */
export function parseCron(expression: string, timeZone = ""): Cron {
  const key = JSON.stringify([expression, timeZone]);
  let cron = cache.get(key);
  if (!cron) {
    const zone = timeZone || DEFAULT_TIME_ZONE;
    cron = { expression, timeZone: zone, next: remembering(timesOf(expression.trim(), offsetsOf(zone))) };
    if (cache.size >= MAX_CACHED) cache.clear();
    cache.set(key, cron);
  }
  return cron;
}

/** @throws CronError */
export function checkTimeZone(timeZone: string): void {
  offsetsOf(timeZone);
}

/** Returns the last time after one moment, up to and including another; undefined when there is none. */
export function lastTime(cron: Cron, afterMs: number, untilMs: number): number | undefined {
  let found = cron.next(afterMs);
  if (found > untilMs) return undefined;
  // Years may lie between the two, so the rest is halved.
  for (let endMs = untilMs; cron.next(found) <= endMs;) {
    const middleMs = Math.floor((found + endMs) / 2);
    const later = cron.next(middleMs);
    if (later <= endMs) found = later;
    else endMs = middleMs;
  }
  return found;
}

function offsetsOf(timeZone: string): OffsetAt {
  const offsetAt = zoneOffsets(timeZone);
  if (offsetAt) return offsetAt;
  throw new CronError(`${JSON.stringify(timeZone)} is not a time zone; use a name such as Europe/Berlin or UTC`);
}

function timesOf(expression: string, offsetAt: OffsetAt): Cron["next"] {
  if (expression.length > MAX_LENGTH) throw new CronError(`a cron expression has at most ${MAX_LENGTH} characters`);
  if (/^@every\b/.test(expression)) return intervalTimes(expression);
  const pattern = patternOf(expression);
  const nextLocal = (localMs: number): number =>
    new CronDate(new Date(localMs), 0).increment(pattern, {}, false)?.getTime() ?? Number.POSITIVE_INFINITY;
  if (!Number.isFinite(nextLocal(0))) throw invalid(expression, "no date matches it");
  const next = pattern.hour.every(Boolean) ? nextPassing : nextOnce;
  return (afterMs) => next(nextLocal, offsetAt, afterMs);
}

/** Intervals count from 1970, so that every leader finds the same times. */
function intervalTimes(expression: string): Cron["next"] {
  const interval = readDuration(expression.slice("@every".length).trim());
  if (!interval || interval.seconds === 0 || interval.nanos !== 0) {
    throw invalid(expression, "@every needs a duration of whole seconds, such as 90s or 1h30m");
  }
  const intervalMs = interval.seconds * 1000;
  return (afterMs) => (Math.floor(afterMs / intervalMs) + 1) * intervalMs;
}

function patternOf(expression: string): CronPattern {
  if (/^(?:CRON_)?TZ=/.test(expression)) throw invalid(expression, "the time zone must be set separately");
  const count = expression.match(/\S+/g)?.length ?? 0;
  const isNickname = expression.startsWith("@");
  if (!isNickname && count !== 5 && count !== 6) throw invalid(expression, `it needs ${FIELDS}, and has ${count}`);
  try {
    const pattern = new CronPattern(expression, undefined, { mode: "5-or-6-parts", sloppyRanges: true });
    // The table of 10,000 years is not read without a field for the year, and would take 80 MB for 1,000 schedules.
    pattern.year = [];
    return pattern;
  } catch (error) {
    if (isNickname) throw invalid(expression, `use ${NICKNAMES}`);
    const { message, field, value } = error as Error & { readonly field?: string; readonly value?: string };
    const cause = message
      .replace(/^CronPattern: (?:Syntax error, )?|\.$/g, "")
      .replace(/^configuration entry.* contains/, "it contains")
      .replace(/^Invalid value for \w+: (.*)/, "$1 is out of range");
    throw invalid(expression, field ? `${FIELD_NAMES[field] ?? field} ${JSON.stringify(value)}: ${cause}` : cause);
  }
}

function invalid(expression: string, cause: string): CronError {
  return new CronError(`${JSON.stringify(expression)} is not a cron expression: ${cause}`);
}

/** Finds the next moment at which the zone's clocks show a matching time. */
function nextPassing(nextLocal: Cron["next"], offsetAt: OffsetAt, afterMs: number): number {
  for (let fromMs = afterMs, offset = offsetAt(afterMs); ;) {
    const atMs = nextLocal(fromMs + offset) - offset;
    if (!Number.isFinite(atMs) || offsetAt(atMs) === offset) return atMs;
    const changeMs = offsetChangeMs(offsetAt, fromMs, atMs);
    fromMs = changeMs;
    offset = offsetAt(changeMs);
    if (nextLocal(changeMs - 1 + offset) === changeMs + offset) return changeMs;
  }
}

/** Finds the next moment at which the zone's clocks reach or pass a matching time for the first time. */
function nextOnce(nextLocal: Cron["next"], offsetAt: OffsetAt, afterMs: number): number {
  const earlier = offsetAt(afterMs - DAY_MS);
  const offset = offsetAt(afterMs);
  const shownBeforeMs = earlier > offset ? offsetChangeMs(offsetAt, afterMs - DAY_MS, afterMs) - 1 + earlier : 0;
  const localMs = nextLocal(Math.max(afterMs + offset, shownBeforeMs));
  if (!Number.isFinite(localMs)) return localMs;
  const before = offsetAt(localMs - DAY_MS);
  const after = offsetAt(localMs + DAY_MS);
  if (before === after) return localMs - before;
  const changeMs = offsetChangeMs(offsetAt, localMs - DAY_MS, localMs + DAY_MS);
  return localMs - before < changeMs ? localMs - before : Math.max(changeMs, localMs - after);
}

/** Jobs with the same expression ask the same two questions in the same second: which time is due, and which follows it. */
function remembering(next: Cron["next"]): Cron["next"] {
  let known: readonly { readonly afterMs: number; readonly atMs: number }[] = [];
  return (momentMs) => {
    const afterMs = Math.floor(momentMs / 1000) * 1000;
    const found = known.find((one) => one.afterMs <= afterMs && afterMs < one.atMs);
    if (found) return found.atMs;
    known = [{ afterMs, atMs: next(afterMs) }, ...known.slice(0, 1)];
    return known[0]!.atMs;
  };
}
