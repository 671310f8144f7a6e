/** The times of a backup's schedule. The module is pure. */
import { CronError, checkTimeZone, parseCron } from "../../model/schedules/cron.js";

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

/** Returns the first time after a moment, of a schedule without a problem. */
export function nextTimeMs({ schedule, timeZone }: Timetable, afterMs: number): number {
  return parseCron(schedule, timeZone).next(afterMs);
}
