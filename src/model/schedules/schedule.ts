/** Reads the schedule of a job from its labels. The module is pure. */
import { readDuration } from "../text/duration.js";
import { type Cron, CronError, checkTimeZone, parseCron } from "./cron.js";
import {
  DEADLINE_LABEL,
  DEFAULT_KEEP,
  DEFAULT_MAX_RUNS,
  DEFAULT_OVERLAP,
  isScheduleLabel,
  KEEP_LABEL,
  MAX_RUNS_LABEL,
  OVERLAP_LABEL,
  OVERLAPS,
  type Overlap,
  PAUSED_LABEL,
  SCHEDULE_LABEL,
  TIME_ZONE_LABEL,
} from "./labels.js";

type Labels = Readonly<Record<string, string>>;

export interface Schedule {
  readonly cron: Cron;
  readonly overlap: Overlap;
  readonly maxRuns: number;
  /** Infinite without a deadline. */
  readonly deadlineMs: number;
  readonly isPaused: boolean;
  readonly keep: number;
}

/** The runs of a job are one record, which is written whenever one begins or ends. */
const MAX_COUNT = 100;

/** Each rule returns what is wrong with a value. */
const RULES: Readonly<Record<string, (text: string) => string | undefined>> = {
  [SCHEDULE_LABEL]: (text) => cronProblem(() => parseCron(text)),
  [TIME_ZONE_LABEL]: (text) => cronProblem(() => checkTimeZone(text)),
  [OVERLAP_LABEL]: expecting("skip, replace or allow", (text) => OVERLAPS.includes(text as Overlap)),
  [MAX_RUNS_LABEL]: expecting(`a number from 1 to ${MAX_COUNT}`, isCount),
  [DEADLINE_LABEL]: expecting("a duration of at least 1s, such as 90s or 1h30m", (text) => deadlineMs(text) >= 1000),
  [PAUSED_LABEL]: expecting("true or false", (text) => text === "true" || text === "false"),
  [KEEP_LABEL]: expecting(`a number from 1 to ${MAX_COUNT}`, isCount),
};

/**
 * Says what is wrong with the first bad label of a schedule; undefined when all are good.
 * @param stored labels that are not looked at where they have the same value
 */
export function scheduleLabelProblem(labels: Labels, stored: Labels = {}): string | undefined {
  for (const [name, text] of Object.entries(labels)) {
    if (!isScheduleLabel(name) || text === stored[name]) continue;
    const rule = RULES[name];
    if (!rule) {
      const known = Object.keys(RULES).map((one) => one.slice(SCHEDULE_LABEL.length));
      return `label ${name} is unknown: ${SCHEDULE_LABEL} can be followed by ${known.slice(1).join(", ")}`;
    }
    const problem = rule(text);
    if (problem !== undefined) return `label ${name}: ${problem}`;
  }
  return undefined;
}

/** @param labels with an expression, and without a {@link scheduleLabelProblem} */
export function readSchedule(labels: Labels): Schedule {
  const deadline = labels[DEADLINE_LABEL];
  return {
    cron: parseCron(labels[SCHEDULE_LABEL]!, labels[TIME_ZONE_LABEL]),
    overlap: (labels[OVERLAP_LABEL] as Overlap | undefined) ?? DEFAULT_OVERLAP,
    maxRuns: Number(labels[MAX_RUNS_LABEL] ?? DEFAULT_MAX_RUNS),
    deadlineMs: deadline === undefined ? Number.POSITIVE_INFINITY : deadlineMs(deadline),
    isPaused: labels[PAUSED_LABEL] === "true",
    keep: Number(labels[KEEP_LABEL] ?? DEFAULT_KEEP),
  };
}

/** Returns the message of the CronError that a function throws, if it does. */
export function cronProblem(parse: () => unknown): string | undefined {
  try {
    parse();
    return undefined;
  } catch (error) {
    if (error instanceof CronError) return error.message;
    throw error;
  }
}

function expecting(expected: string, isGood: (text: string) => boolean): (text: string) => string | undefined {
  return (text) => (isGood(text) ? undefined : `${JSON.stringify(text)} is not ${expected}`);
}

function isCount(text: string): boolean {
  return /^[1-9]\d*$/.test(text) && Number(text) <= MAX_COUNT;
}

function deadlineMs(text: string): number {
  const { seconds = 0, nanos = 0 } = readDuration(text) ?? {};
  return seconds * 1000 + nanos / 1e6;
}
