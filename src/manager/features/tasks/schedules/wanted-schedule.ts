/** Finds the schedule that a service asks for, by tswarm's labels or by swarm-cronjob's. The module is pure. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { ScheduleSettings } from "../../../../api/generated/tswarm/v1/schedules.js";
import { hasCronjobLabels, readCronjob } from "../../../../model/schedules/cronjob-labels.js";
import { hasSchedule, SCHEDULE_LABEL } from "../../../../model/schedules/labels.js";
import { readSchedule, type Schedule, scheduleLabelProblem } from "../../../../model/schedules/schedule.js";
import { isJob } from "../../../../model/service-spec.js";
import type { JobSize } from "../../../orchestrator/job-tally.js";

export interface WantedSchedule {
  readonly expression: string;
  /** Undefined when the labels cannot be followed. */
  readonly schedule: Schedule | undefined;
  /** Undefined where a run has a task on each node. */
  readonly size: JobSize | undefined;
  readonly isCronjob: boolean;
  /** False for a service that swarm-cronjob would ignore. It is not taken over, but one that has been is only paused. */
  readonly isEnabled: boolean;
  readonly problem: string;
}

export const ONLY_JOBS = `label ${SCHEDULE_LABEL}: only jobs can have a schedule; create the service with the mode replicated-job or global-job`;

const known = new WeakMap<ServiceSpec, { readonly settings: ScheduleSettings; readonly wanted?: WantedSchedule }>();

/** @returns undefined when it asks for none */
export function wantedSchedule(spec: ServiceSpec | undefined, settings: ScheduleSettings): WantedSchedule | undefined {
  if (!spec) return undefined;
  if (known.get(spec)?.settings !== settings) known.set(spec, { settings, wanted: find(spec, settings) });
  return known.get(spec)!.wanted;
}

function find(spec: ServiceSpec, settings: ScheduleSettings): WantedSchedule | undefined {
  if (!hasSchedule(spec) && settings.readsCronjobLabels && hasCronjobLabels(spec)) {
    const { labels, replicas, refusal, notes, isEnabled } = readCronjob(spec, settings.cronjobTimeZone);
    const wanted = fromLabels(labels, sizeOf(spec, replicas), refusal);
    return { ...wanted, isCronjob: true, isEnabled, problem: wanted.problem || notes.join("; ") };
  }
  const labels = spec.annotations?.labels ?? {};
  if (labels[SCHEDULE_LABEL] === undefined) return undefined;
  return fromLabels(labels, sizeOf(spec, 1), isJob(spec) ? undefined : ONLY_JOBS);
}

function fromLabels(
  labels: Readonly<Record<string, string>>,
  size: JobSize | undefined,
  refusal: string | undefined,
): WantedSchedule {
  const facts = { expression: labels[SCHEDULE_LABEL]!, size, isCronjob: false, isEnabled: true };
  const problem = refusal ?? scheduleLabelProblem(labels);
  if (problem !== undefined) return { ...facts, schedule: undefined, problem };
  if (size?.completions === 0)
    return { ...facts, schedule: readSchedule(labels), problem: "it has 0 replicas; scale the job up" };
  return { ...facts, schedule: readSchedule(labels), problem: "" };
}

function sizeOf({ mode }: ServiceSpec, replicas: number): JobSize | undefined {
  if (mode?.$case === "replicated") return { completions: replicas, concurrent: replicas };
  if (mode?.$case !== "replicatedJob") return undefined;
  const { maxConcurrent, totalCompletions } = mode.value;
  return { completions: totalCompletions, concurrent: maxConcurrent || totalCompletions };
}
