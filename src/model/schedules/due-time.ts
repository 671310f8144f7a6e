/**
 * Decides which time of a schedule is due. What has been dealt with is kept as spans of time, and not as one last time: after a clock was a year
 * ahead, that would silence the schedule for a year, and resetting it would repeat times whenever a clock goes back. The module is pure.
 */
import type { TimeSpan } from "../../api/generated/tswarm/v1/schedules.js";
import { type Cron, lastTime } from "./cron.js";

export interface Due {
  /** The time to run now. */
  readonly runMs?: number;
  /** The first and the last of the times that have passed and will not run. */
  readonly missed?: TimeSpan;
  /** What to store, in the transaction that starts the run. It is the given list itself when nothing has changed. */
  readonly spans: readonly TimeSpan[];
  /** When to ask again. */
  readonly nextMs: number;
}

/** A span begins this much earlier, so that the next leader does not catch up on the time before it because its clock is a little behind. */
export const SKEW_MS = 60_000;
/** Each outage, pause and jump of the clock may add one. The span that has not grown for longest is forgotten. */
const MAX_SPANS = 100;

/**
 * Of the times that have passed, only the newest runs.
 * @param spans empty for a schedule that begins now
 * @param nowMs by the host's clock: the store's never comes back from a jump ahead
 * @param deadlineMs how late a run may start
 */
export function dueTime(
  cron: Cron,
  spans: readonly TimeSpan[],
  nowMs: number,
  deadlineMs = Number.POSITIVE_INFINITY,
): Due {
  const doneMs = spans.findLast(({ fromMs }) => fromMs <= nowMs)?.toMs;
  const outcome = (now: readonly TimeSpan[]) => ({ spans: now, nextMs: nextTime(cron, now, nowMs) });
  if (doneMs === undefined) return outcome(beginningAt(spans, nowMs));
  const firstMs = cron.next(doneMs);
  const newestMs = lastTime(cron, doneMs, nowMs);
  if (newestMs === undefined) return outcome(spans);
  const done = outcome(covering(spans, newestMs === firstMs ? doneMs : newestMs - SKEW_MS, newestMs));
  if (nowMs - newestMs > deadlineMs) return { ...done, missed: { fromMs: firstMs, toMs: newestMs } };
  if (newestMs === firstMs) return { ...done, runMs: newestMs };
  return { ...done, runMs: newestMs, missed: { fromMs: firstMs, toMs: lastTime(cron, doneMs, newestMs - 1)! } };
}

/** Lets a schedule begin or resume now, without catching up. */
export function beginningAt(spans: readonly TimeSpan[], nowMs: number): readonly TimeSpan[] {
  return covering(spans, Math.floor(nowMs) - SKEW_MS, Math.floor(nowMs));
}

/** Lets a schedule go on with another expression. Of the old one's times, only those that another leader may just have run still count. */
export function changedAt(spans: readonly TimeSpan[], nowMs: number): readonly TimeSpan[] {
  return beginningAt(
    spans.filter(({ toMs }) => toMs <= nowMs + SKEW_MS),
    nowMs,
  );
}

/** Returns the first time after a moment that has not been dealt with. */
export function nextTime(cron: Cron, spans: readonly TimeSpan[], afterMs: number): number {
  let atMs = cron.next(afterMs);
  for (const { fromMs, toMs } of spans) if (fromMs <= atMs && atMs <= toMs) atMs = cron.next(toMs);
  return atMs;
}

function covering(spans: readonly TimeSpan[], fromMs: number, toMs: number): readonly TimeSpan[] {
  const touched = spans.filter((span) => span.fromMs <= toMs && span.toMs >= fromMs);
  const turns = spans.map(({ turn = 0 }) => turn);
  const all = [
    ...spans.filter((span) => span.toMs < fromMs),
    {
      fromMs: Math.min(fromMs, touched[0]?.fromMs ?? fromMs),
      toMs: Math.max(toMs, touched.at(-1)?.toMs ?? toMs),
      turn: Math.max(0, ...turns) + 1,
    },
    ...spans.filter((span) => span.fromMs > toMs),
  ];
  const stalest = Math.min(...turns);
  return all.length > MAX_SPANS ? all.filter(({ turn = 0 }) => turn !== stalest) : all;
}
