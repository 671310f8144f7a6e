/** The labels of scheduled jobs. This module parses no expression, so clients can import it without the cron parser. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  RestartPolicy_RestartCondition as RestartCondition,
  type RestartPolicy,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationOf } from "../../api/time.js";
import { DEFAULT_RESTART } from "../policy-defaults.js";
import { isJob } from "../service-spec.js";
import { readUpdate } from "../status/update-report.js";
import { formatDuration } from "../text/duration.js";

export const SCHEDULE_LABEL = "tswarm.schedule";
export const TIME_ZONE_LABEL = "tswarm.schedule.time-zone";
export const OVERLAP_LABEL = "tswarm.schedule.overlap";
export const MAX_RUNS_LABEL = "tswarm.schedule.max-runs";
export const DEADLINE_LABEL = "tswarm.schedule.deadline";
export const PAUSED_LABEL = "tswarm.schedule.paused";
export const KEEP_LABEL = "tswarm.schedule.keep";
export const TIMEOUT_LABEL = "tswarm.schedule.timeout";

export const OVERLAPS = ["skip", "replace", "allow"] as const;
export type Overlap = (typeof OVERLAPS)[number];

export const DEFAULT_OVERLAP: Overlap = "skip";
export const DEFAULT_MAX_RUNS = 10;
export const DEFAULT_KEEP = 5;
/** The restart policy of a run whose job has none. A task that has begun is not replaced, so that the job runs at most once for each time. */
export const DEFAULT_RUN_RESTART: RestartPolicy = { ...DEFAULT_RESTART, condition: RestartCondition.NONE };
/** How often a run's failed task is restarted when the job's restart policy sets no limit. */
export const DEFAULT_RUN_RESTARTS = 3;

/** Says what has happened to a run that took too long. */
export function timeoutText(timeoutMs: number): string {
  return `was stopped at its time limit of ${formatDuration(durationOf(timeoutMs))}`;
}

export function isScheduleLabel(name: string): boolean {
  return name === SCHEDULE_LABEL || name.startsWith(`${SCHEDULE_LABEL}.`);
}

/** Whether a specification is that of a job with the label of a schedule. */
export function hasSchedule(spec: ServiceSpec | undefined): boolean {
  return isJob(spec) && spec?.annotations?.labels[SCHEDULE_LABEL] !== undefined;
}

/** Returns the restart policy that applies to a service's tasks. */
export function restartPolicyOf(spec: ServiceSpec): RestartPolicy {
  return spec.task?.restart ?? (hasSchedule(spec) ? DEFAULT_RUN_RESTART : DEFAULT_RESTART);
}

/** Whether a service has a schedule that the cluster has taken on, by its own labels or by swarm-cronjob's. */
export function runsOnSchedule({ updateStatus }: Pick<Service, "updateStatus">): boolean {
  return readUpdate(updateStatus).kind === "on-schedule";
}

/** Whether the status of a service says that it has tasks only for its runs. */
export function hasScheduleStatus({ updateStatus }: Pick<Service, "updateStatus">): boolean {
  const kind = updateStatus && readUpdate(updateStatus).kind;
  return kind === "on-schedule" || kind === "off-schedule";
}

/**
 * Whether a service has tasks only for its runs, so that its last change has started none. That includes a job whose last change removed its schedule,
 * and a service that is scheduled by the labels of swarm-cronjob.
 */
export function isScheduled({ spec, previousSpec, jobStatus, updateStatus }: Service): boolean {
  if (hasScheduleStatus({ updateStatus })) return true;
  // A rollback has its own status for a moment.
  return isJob(spec) ? hasSchedule(spec) || hasSchedule(previousSpec) : jobStatus !== undefined;
}
