/** Reads the schedule of a job from its labels. The module is pure. */

import { type Label, oneOf, serviceLabel } from "../labels/label.js";
import { labelFaults, labelsAt } from "../labels/label-faults.js";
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
  TIMEOUT_LABEL,
} from "./labels.js";

type Labels = Readonly<Record<string, string>>;

export interface Schedule {
  readonly cron: Cron;
  readonly overlap: Overlap;
  readonly maxRuns: number;
  /** Infinite without a deadline. */
  readonly deadlineMs: number;
  /** Undefined without a time limit. */
  readonly timeoutMs: number | undefined;
  readonly isPaused: boolean;
  readonly keep: number;
}

/** The runs of a job are one record, which is written whenever one begins or ends. */
const MAX_COUNT = 100;
const COUNT = { form: `a number from 1 to ${MAX_COUNT}`, parse: isCount };
const DURATION = {
  form: "a duration of at least 1s, such as 90s or 1h30m",
  parse: (text: string) => durationMs(text) >= 1000,
};

export const SCHEDULE_LABELS: readonly Label[] = [
  serviceLabel(SCHEDULE_LABEL, "when a job runs", {
    form: "a cron expression",
    parse: (text) => cronProblem(() => parseCron(text)) ?? true,
  }),
  serviceLabel(TIME_ZONE_LABEL, "the time zone of that schedule; by default UTC", {
    form: "a name such as Europe/Berlin",
    parse: (text) => cronProblem(() => checkTimeZone(text)) ?? true,
  }),
  serviceLabel(
    OVERLAP_LABEL,
    `what happens if a run is due while the last one still runs; by default ${DEFAULT_OVERLAP}`,
    oneOf(...OVERLAPS),
  ),
  serviceLabel(
    MAX_RUNS_LABEL,
    `how many runs may run at once if overlap is allow; by default ${DEFAULT_MAX_RUNS}`,
    COUNT,
  ),
  serviceLabel(DEADLINE_LABEL, "how late a run may start; by default there is no limit", DURATION),
  serviceLabel(PAUSED_LABEL, "pauses the schedule", oneOf("true", "false")),
  serviceLabel(KEEP_LABEL, `how many ended runs keep their tasks and logs; by default ${DEFAULT_KEEP}`, COUNT),
  serviceLabel(TIMEOUT_LABEL, "how long a run may take; by default there is no limit", DURATION),
].map((label) => ({ ...label, reserves: /^tswarm\.schedule(?:\.|$)/ }));

/** Says what is wrong with the first bad label of a schedule; undefined when all are good. */
export function scheduleLabelProblem(labels: Labels): string | undefined {
  const own = labelsAt("service", labels).filter(([, name]) => isScheduleLabel(name));
  return labelFaults(own, [], SCHEDULE_LABELS)[0]?.text;
}

/** @param labels with an expression, and without a {@link scheduleLabelProblem} */
export function readSchedule(labels: Labels): Schedule {
  const deadline = labels[DEADLINE_LABEL];
  const timeout = labels[TIMEOUT_LABEL];
  return {
    cron: parseCron(labels[SCHEDULE_LABEL]!, labels[TIME_ZONE_LABEL]),
    overlap: (labels[OVERLAP_LABEL] as Overlap | undefined) ?? DEFAULT_OVERLAP,
    maxRuns: Number(labels[MAX_RUNS_LABEL] ?? DEFAULT_MAX_RUNS),
    deadlineMs: deadline === undefined ? Number.POSITIVE_INFINITY : durationMs(deadline),
    timeoutMs: timeout === undefined ? undefined : Math.round(durationMs(timeout)),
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

function isCount(text: string): boolean {
  return /^[1-9]\d*$/.test(text) && Number(text) <= MAX_COUNT;
}

function durationMs(text: string): number {
  const { seconds = 0, nanos = 0 } = readDuration(text) ?? {};
  return seconds * 1000 + nanos / 1e6;
}
