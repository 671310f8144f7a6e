/** The times of a backup's schedule, which follow the rules of scheduled jobs. All moments are by the host's clock. The module is pure. */
import type { BackupRecord } from "../../../../api/generated/tswarm/v1/backups.js";
import { timestampMs, timestampOf } from "../../../../api/time.js";
import { CronError, checkTimeZone, parseCron } from "../../../../model/schedules/cron.js";
import { beginningAt, changedAt, type Due, dueTime, SKEW_MS } from "../../../../model/schedules/due-time.js";

/** How shortly before a scheduled time the schedule restarts, after the clock has been set back. */
const NEAR_MS = 5 * 60_000;

export interface Timetable {
  /** A cron expression; empty for none. */
  readonly schedule: string;
  /** Empty for UTC. */
  readonly timeZone: string;
}

export interface TimetableProblem {
  readonly setting: keyof Timetable;
  readonly reason: string;
}

export function timetableProblem({ schedule, timeZone }: Timetable): TimetableProblem | undefined {
  let setting: keyof Timetable = "timeZone";
  try {
    if (timeZone !== "") checkTimeZone(timeZone);
    setting = "schedule";
    if (schedule !== "") parseCron(schedule, timeZone);
    return undefined;
  } catch (error) {
    if (!(error instanceof CronError)) throw error;
    return { setting, reason: error.message };
  }
}

export function scheduleKey({ schedule, timeZone }: Timetable): string {
  return schedule && `${schedule} ${timeZone}`;
}

/** Returns the first time after a moment. Like the functions below, it takes a schedule without a problem. */
export function nextTimeMs({ schedule, timeZone }: Timetable, afterMs: number): number {
  return parseCron(schedule, timeZone).next(afterMs);
}

/** Returns the backup that is due. A backup by hand, or a run that an earlier release has recorded, covers the scheduled times before it. */
export function dueBackup({ schedule, timeZone }: Timetable, record: BackupRecord, nowMs: number): Due {
  const moments = [record.handled, record.covered].map(timestampMs).filter((atMs) => atMs > 0 && atMs <= nowMs);
  const spans = moments.reduce<Due["spans"]>(beginningAt, record.spans);
  return dueTime(parseCron(schedule, timeZone), spans, nowMs);
}

/** Returns the first time that has no backup yet. */
export function firstMissingMs(timetable: Timetable, record: BackupRecord, nowMs: number): number {
  const { missed, runMs = Infinity } = dueBackup(timetable, record, nowMs);
  return Math.min(nextTimeMs(timetable, timestampMs(record.covered)), missed?.fromMs ?? runMs);
}

/** Returns the record to store with a scheduled run. */
export function withDueTime(timetable: Timetable, record: BackupRecord, nowMs: number): BackupRecord {
  const covered = timestampOf(Math.min(timestampMs(record.covered), firstMissingMs(timetable, record, nowMs) - 1));
  return { ...record, spans: dueBackup(timetable, record, nowMs).spans, covered };
}

/**
 * Lets a schedule that is new or changed begin now. Unlike a job, a backup repeats a time that has run while the clock was ahead, because it has not saved
 * the data of that time. That is decided shortly before the time, so that a clock that goes back for a moment causes no backup when it returns.
 * @returns the given record when nothing has to change
 */
export function rescheduled(timetable: Timetable, record: BackupRecord, nowMs: number): BackupRecord {
  const schedule = scheduleKey(timetable);
  const beginning = (coveredMs: number): BackupRecord => ({
    ...record,
    schedule,
    spans: changedAt(record.spans, nowMs),
    handled: timestampOf(nowMs),
    covered: timestampOf(Math.min(coveredMs, nowMs)),
  });
  if (record.schedule !== schedule) return beginning(nowMs);
  if (schedule === "") return record;
  const coveredMs = timestampMs(record.covered);
  const isAhead = Math.max(timestampMs(record.handled), coveredMs, record.spans.at(-1)?.toMs ?? 0) > nowMs + SKEW_MS;
  if (isAhead && nextTimeMs(timetable, nowMs) <= nowMs + NEAR_MS) return beginning(coveredMs);
  if (record.spans.some(({ fromMs }) => fromMs <= nowMs)) return record;
  const { runMs, spans } = dueBackup(timetable, record, nowMs);
  return runMs === undefined ? { ...record, spans } : record;
}
