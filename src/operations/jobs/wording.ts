/** Describes scheduled jobs and their runs. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Timestamp } from "../../api/generated/google/protobuf/timestamp.js";
import { type JobRun, JobRun_State as RunState, type ScheduleStatus } from "../../api/generated/tswarm/v1/schedules.js";
import { durationOf, timestampMs, utcText } from "../../api/time.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { formatDuration } from "../../model/text/duration.js";
import { formatEnum } from "../../model/text/format.js";
import { isPaused } from "./pause-label.js";

/** Formats a time in UTC, to the second; empty for none. */
export function timeText(time: Timestamp | undefined): string {
  return time ? utcText(timestampMs(time)) : "";
}

export function runState({ state, started }: JobRun): string {
  return state === RunState.RUNNING && !started ? "waiting" : formatEnum(RunState, state);
}

/** Whether the entry is a run, and not a time that was skipped or missed. */
export function isRun({ state }: JobRun): boolean {
  return state !== RunState.SKIPPED && state !== RunState.MISSED;
}

/** Empty without a limit. */
export function timeLimitText({ timeoutMs }: ScheduleStatus): string {
  return timeoutMs ? formatDuration(durationOf(timeoutMs)) : "";
}

/** Says how to keep a run that hangs from holding up later ones. */
export function timeLimitAdvice(status: ScheduleStatus): string {
  return status.timeoutMs
    ? `its time limit is ${timeLimitText(status)}`
    : "give its runs a time limit with --schedule-timeout";
}

export function skippedText(count: number): string {
  return count === 1 ? "1 time was skipped" : `${count} times were skipped`;
}

/** Says in a word what a service for which `isScheduled` holds is between its runs. */
export function idleState(spec: ServiceSpec | undefined): "scheduled" | "paused" | "unscheduled" {
  if (isJob(spec) && !hasSchedule(spec)) return "unscheduled";
  return isPaused(spec) ? "paused" : "scheduled";
}

export const IDLE_TEXTS = {
  scheduled: "the job runs on its schedule",
  paused: "the job's schedule is paused",
  unscheduled: "the job no longer has a schedule, and runs only when its service is next updated",
} as const;

/** Says when such a service runs. */
export function idleText({ spec }: Pick<Service, "spec">): string {
  return IDLE_TEXTS[idleState(spec)];
}
