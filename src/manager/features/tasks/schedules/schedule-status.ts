/** Describes schedules and their runs for clients. The functions read the store and nothing else. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type JobRun,
  JobRun_State as RunState,
  type ScheduleRecord,
  type ScheduleStatus,
} from "../../../../api/generated/tswarm/v1/schedules.js";
import { timestampOf, utcText } from "../../../../api/time.js";
import { nextTime } from "../../../../model/schedules/due-time.js";
import { errorWithoutValues } from "../../../../model/secrets/hidden-values.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { createdMs } from "../../../orchestrator/slot.js";
import { isOver } from "../../../task-rules/task-life.js";
import { isActive, isPassedOver, SCHEDULES, scheduleSettings } from "./records.js";
import { restorePauseOf } from "./restore-pause.js";
import { isOfRun } from "./run-plan.js";
import { type WantedSchedule, wantedSchedule } from "./wanted-schedule.js";

/** A leader whose clock is only this far behind its predecessor's is not worth a word. */
const MAX_SKEW_MS = 120_000;

/** Lists all schedules by name. @param nowMs by the host's clock */
export function scheduleStatuses(read: StoreReader, nowMs: number): readonly ScheduleStatus[] {
  return read
    .all("service")
    .flatMap((service) => scheduleStatus(read, service, nowMs) ?? [])
    .sort((a, b) => a.serviceName.localeCompare(b.serviceName));
}

/** @returns undefined for a service that has no schedule and asks for none */
export function scheduleStatus(read: StoreReader, service: Service, nowMs: number): ScheduleStatus | undefined {
  const wanted = wantedSchedule(service.spec, scheduleSettings(read));
  const record = SCHEDULES.get(read, service.id);
  if (!wanted && !record) return undefined;
  const { schedule, expression = "", isCronjob = false } = wanted ?? {};
  const runs = runsOf(read, service.id);
  const active = runs.filter(isActive);
  const restorePause = (schedule && !schedule.isPaused && restorePauseOf(read, record)) || undefined;
  const nextMs = schedule && record && !record.isPaused ? nextTime(schedule.cron, record.spans, nowMs) : undefined;
  return {
    serviceId: service.id,
    serviceName: serviceName(service),
    expression,
    isCronjob,
    active,
    timeZone: schedule?.cron.timeZone ?? "",
    overlap: schedule?.overlap ?? "",
    timeoutMs: schedule?.timeoutMs,
    isPaused: schedule?.isPaused === true || restorePause !== undefined,
    restorePause,
    next: nextMs === undefined ? undefined : timestampOf(nextMs),
    last: runs.find((run) => !isActive(run) && run.state !== RunState.SKIPPED),
    lastSuccess: runs.find(({ state }) => state === RunState.SUCCEEDED)?.ended,
    problem: wanted ? problemOf(service, wanted, record, nowMs) : "",
    skipped: active.length > 0 ? skippedSinceRun(runs) : 0,
  };
}

/** Lists the runs of a job with their tasks, the newest first. A run whose task cannot start has that task's error as its reason. */
export function runsOf(read: StoreReader, serviceId: string): readonly JobRun[] {
  const tasks = read.find("task", "service", serviceId).toSorted((a, b) => createdMs(a) - createdMs(b));
  return (SCHEDULES.get(read, serviceId)?.runs ?? []).toReversed().map((run) => {
    if (isPassedOver(run)) return run;
    const own = tasks.filter((task) => isOfRun(task, run));
    const stuck = isActive(run) ? own.find((task) => !isOver(task) && task.status?.err) : undefined;
    return { ...run, taskIds: own.map(({ id }) => id), reason: run.reason || (stuck ? errorWithoutValues(stuck) : "") };
  });
}

/** Missed times may lie between the skipped ones. @param runs the newest first, with at least one that has begun */
function skippedSinceRun(runs: readonly JobRun[]): number {
  const newest = runs.findIndex((run) => !isPassedOver(run));
  return runs.slice(0, newest).reduce((sum, { count }) => sum + count, 0);
}

function problemOf(
  service: Service,
  wanted: WantedSchedule,
  record: ScheduleRecord | undefined,
  nowMs: number,
): string {
  if (!wanted.schedule) return wanted.problem;
  if (!record) {
    const update = `tsctl service update --force ${serviceName(service)}`;
    return wanted.isEnabled
      ? `the schedule is not active, because its labels were stored while a manager did not support schedules; once all managers run tswarm, run "${update}"`
      : "";
  }
  const doneMs = record.spans.findLast(({ fromMs }) => fromMs <= nowMs)?.toMs ?? 0;
  if (doneMs <= nowMs + MAX_SKEW_MS) return wanted.problem;
  return `the leader's clock has gone back; no scheduled run starts until after ${utcText(doneMs)}, so that no run is repeated; check the managers' clocks`;
}
