/** Reads the flags for the schedule of a job, which are shorthand for labels. The manager checks expressions and time zones. */
import type { Command } from "commander";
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
  SCHEDULE_LABEL,
  TIME_ZONE_LABEL,
  TIMEOUT_LABEL,
} from "../../../model/schedules/labels.js";
import { type FlagReader, nonEmpty } from "../../flag-reader.js";
import { oneOf, parseWhole } from "../../values/amount.js";
import { parseDuration } from "../../values/duration.js";
import { type NamedValues, withChanges } from "./named-values.js";

const positive = (text: string, flag: string) => parseWhole(text, flag, 1);

/** The flags beside --schedule, each with its label and the check of its value. */
const SETTINGS: readonly (readonly [flag: string, label: string, check: (text: string, flag: string) => unknown])[] = [
  ["--time-zone", TIME_ZONE_LABEL, String],
  ["--schedule-overlap", OVERLAP_LABEL, oneOf(...OVERLAPS)],
  ["--schedule-max-runs", MAX_RUNS_LABEL, positive],
  ["--schedule-deadline", DEADLINE_LABEL, parseDuration],
  ["--schedule-timeout", TIMEOUT_LABEL, parseDuration],
  ["--schedule-keep", KEEP_LABEL, positive],
];

export function addScheduleFlags(command: Command, of: "create" | "update"): void {
  command
    .optionsGroup("Schedule:")
    .option(
      "--schedule <cron>",
      `Run a job at the times of a cron expression, such as "0 3 * * *"${of === "update" ? '; "" removes the schedule' : ""}`,
    )
    .option("--time-zone <zone>", "Time zone of the schedule, such as Europe/Berlin (default: UTC)")
    .option(
      "--schedule-overlap <policy>",
      `Action when the previous run has not ended (${OVERLAPS.join(", ")}; default: ${DEFAULT_OVERLAP})`,
    )
    .option(
      "--schedule-max-runs <number>",
      `Maximum number of simultaneous runs, with --schedule-overlap allow (default: ${DEFAULT_MAX_RUNS})`,
    )
    .option(
      "--schedule-deadline <duration>",
      "Skip a run that cannot start within this time after it was due (default: no limit)",
    )
    .option("--schedule-timeout <duration>", "How long a run may take before it is stopped (default: no limit)")
    .option("--schedule-keep <number>", `Number of ended runs to keep with their logs (default: ${DEFAULT_KEEP})`);
}

/** An empty value removes a setting, and an empty schedule removes all of them. @throws UsageError */
export function readScheduleLabels(flags: FlagReader, of: "create" | "update"): (labels: NamedValues) => NamedValues {
  // An unset variable in a script must not create a job that runs at once.
  const schedule = flags.value("--schedule", of === "create" ? nonEmpty : String);
  if (of === "create" && flags.value("--mode", String)?.endsWith("-job") !== true) {
    flags.refuse(["--schedule"], "only jobs have a schedule; add --mode replicated-job or --mode global-job");
  }
  if (schedule === "") {
    flags.refuse(
      SETTINGS.map(([flag]) => flag),
      "cannot be combined with an empty --schedule",
    );
    return (labels) => Object.fromEntries(Object.entries(labels).filter(([name]) => !isScheduleLabel(name)));
  }
  const changes: Record<string, string | undefined> = { [SCHEDULE_LABEL]: schedule };
  for (const [flag, label, check] of SETTINGS) {
    const text = flags.value(flag, String);
    if (text) check(text, flag);
    changes[label] = text;
  }
  return (labels) => withChanges(labels, changes);
}
