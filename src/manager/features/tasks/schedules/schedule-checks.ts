/** Checks the schedule of a specification, and the switch for swarm-cronjob's labels. Only labels that differ from the stored ones can be refused. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { ScheduleSettings } from "../../../../api/generated/tswarm/v1/schedules.js";
import { checkTimeZone } from "../../../../model/schedules/cron.js";
import { CRONJOB_SCHEDULE_LABEL, isCronjobScheduler } from "../../../../model/schedules/cronjob-labels.js";
import {
  hasSchedule,
  isScheduleLabel,
  MAX_RUNS_LABEL,
  OVERLAP_LABEL,
  SCHEDULE_LABEL,
} from "../../../../model/schedules/labels.js";
import { cronProblem, scheduleLabelProblem } from "../../../../model/schedules/schedule.js";
import { isJob } from "../../../../model/service-spec.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import { ONLY_JOBS } from "./wanted-schedule.js";

/** @throws StatusError (INVALID_ARGUMENT) */
export function checkScheduleLabels(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  const labels = spec.annotations?.labels ?? {};
  const before = stored?.annotations?.labels ?? {};
  const changed = Object.keys(labels).filter((name) => isScheduleLabel(name) && labels[name] !== before[name]);
  if (changed.length === 0) return;
  const isNewExpression = changed.includes(SCHEDULE_LABEL);
  if (isNewExpression && !isJob(spec)) throw invalidArgument(ONLY_JOBS);
  // With a bad label that an earlier release has stored, the job would have no schedule, and would run at once.
  const problem = isNewExpression ? scheduleLabelProblem(labels) : undefined;
  if (problem !== undefined) throw invalidArgument(problem);
  if (!hasSchedule(spec) && labels[CRONJOB_SCHEDULE_LABEL] === undefined) {
    throw invalidArgument(`label ${changed[0]} has no effect without a schedule; add the label ${SCHEDULE_LABEL}`);
  }
  if (changed.includes(MAX_RUNS_LABEL) && labels[OVERLAP_LABEL] !== "allow") {
    throw invalidArgument(`label ${MAX_RUNS_LABEL} has no effect without the label ${OVERLAP_LABEL}=allow`);
  }
}

/** @throws StatusError */
export function checkScheduleSettings(read: StoreReader, settings: ScheduleSettings, selfId: string): void {
  const problem = settings.cronjobTimeZone && cronProblem(() => checkTimeZone(settings.cronjobTimeZone));
  if (problem) throw invalidArgument(problem);
  if (!settings.readsCronjobLabels) return;
  checkManagers(read, selfId, "following the labels of swarm-cronjob");
  const scheduler = read.all("service").find(({ spec }) => isCronjobScheduler(spec));
  if (!scheduler) return;
  const name = serviceName(scheduler);
  throw failedPrecondition(
    `service ${name} runs swarm-cronjob, which starts the same jobs; remove that service first, or scale it to 0`,
  );
}
