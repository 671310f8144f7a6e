/** Serves tswarm.v1.Schedules on the leader. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type ConfigureSchedulesRequest,
  type ConfigureSchedulesResponse,
  type JobRun,
  type ListRunsRequest,
  type ListRunsResponse,
  type ListSchedulesRequest,
  type ListSchedulesResponse,
  type ResumeRestoredRequest,
  SchedulesService,
  type StartRunRequest,
  type StopRunsRequest,
  type StopRunsResponse,
} from "../../../../api/generated/tswarm/v1/schedules.js";
import { OVERLAP_LABEL } from "../../../../model/schedules/labels.js";
import { failedPrecondition, invalidArgument, notFound } from "../../../../rpc/status-error.js";
import type { Cause } from "../../../../store/cause.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { existing } from "../../../calls/refusals.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Dependencies } from "../../../dependencies.js";
import { addExtension } from "../../../resource-records.js";
import { isPassedOver, SCHEDULE_SETTINGS, scheduleSettings } from "./records.js";
import { endRestorePause } from "./restore-pause.js";
import { checkScheduleSettings } from "./schedule-checks.js";
import type { RunnerOptions } from "./schedule-runner.js";
import { runsOf, scheduleStatus, scheduleStatuses } from "./schedule-status.js";
import { ScheduledJob } from "./scheduled-job.js";
import { wantedSchedule } from "./wanted-schedule.js";

export function schedulesService(options: RunnerOptions & Dependencies<"causeOf">): UntypedServiceImplementation {
  const { store, clock } = options;
  return unaryService(SchedulesService, options, {
    listSchedules: (request) => store.view((read) => listSchedules(read, request, clock.now())),
    listRuns: (request) => store.view((read) => listRuns(read, request, clock.now())),
    startRun: (request, cause) => startRun(options, request, cause),
    stopRuns: (request, cause) => stopRuns(options, request, cause),
    resumeRestored: (request, cause) => resumeRestored(options, request, cause),
    configureSchedules: (request, cause) => configure(options, request, cause),
  });
}

function listSchedules(read: StoreReader, { serviceIds }: ListSchedulesRequest, nowMs: number): ListSchedulesResponse {
  const named = [...new Set(serviceIds)].flatMap((id) => read.get("service", id) ?? []);
  const schedules =
    serviceIds.length > 0
      ? named.flatMap((service) => scheduleStatus(read, service, nowMs) ?? [])
      : scheduleStatuses(read, nowMs);
  return { schedules, settings: scheduleSettings(read) };
}

function listRuns(read: StoreReader, { serviceId }: ListRunsRequest, nowMs: number): ListRunsResponse {
  const service = existing(read, "service", serviceId);
  if (!scheduleStatus(read, service, nowMs))
    throw failedPrecondition(`service ${serviceName(service)} has no schedule`);
  return { runs: runsOf(read, serviceId) };
}

function startRun(
  { store, clock, random, nodeId, features }: RunnerOptions,
  { serviceId }: StartRunRequest,
  cause: Cause | undefined,
): Promise<JobRun> {
  return store.update((tx) => {
    const service = existing(tx, "service", serviceId);
    const name = serviceName(service);
    const nowMs = clock.now();
    const job = ScheduledJob.open(tx, serviceId, { store, random, features, selfId: nodeId, nowMs });
    const { schedule, size } = job?.wanted ?? {};
    if (!job || !schedule || size?.completions === 0) {
      const problem = scheduleStatus(tx, service, nowMs)?.problem;
      throw failedPrecondition(problem ? `job ${name} cannot run: ${problem}` : `service ${name} has no schedule`);
    }
    const refusal = job.startNow(schedule);
    if (refusal === undefined) return runsOf(tx, serviceId)[0]!;
    throw failedPrecondition(
      `job ${name} cannot run now: ${refusal}; wait for a run to end, or change the label ${OVERLAP_LABEL}`,
    );
  }, cause);
}

function stopRuns(
  { store, clock, random, nodeId, features }: RunnerOptions,
  { serviceId, number }: StopRunsRequest,
  cause: Cause | undefined,
): Promise<StopRunsResponse> {
  return store.update((tx) => {
    const name = serviceName(existing(tx, "service", serviceId));
    const job = ScheduledJob.open(tx, serviceId, { store, random, features, selfId: nodeId, nowMs: clock.now() });
    if (!job)
      throw failedPrecondition(
        `service ${name} has no schedule in effect; to stop its tasks, scale the service to 0 or remove it`,
      );
    if (number !== undefined && !runsOf(tx, serviceId).some((run) => !isPassedOver(run) && run.number === number)) {
      throw notFound(`job ${name} has no run ${number}; to list its runs, run "tsctl job runs ${name}"`);
    }
    return job.stopNow(number);
  }, cause);
}

function resumeRestored(
  { store, clock }: RunnerOptions,
  { serviceIds }: ResumeRestoredRequest,
  cause: Cause | undefined,
): Promise<ListSchedulesResponse> {
  return store.update((tx) => {
    const resumed = endRestorePause(tx, serviceIds);
    const schedules = scheduleStatuses(tx, clock.now()).filter(({ serviceId }) => resumed.includes(serviceId));
    return { schedules, settings: scheduleSettings(tx) };
  }, cause);
}

function configure(
  { store, nodeId }: RunnerOptions,
  { settings }: ConfigureSchedulesRequest,
  cause: Cause | undefined,
): Promise<ConfigureSchedulesResponse> {
  if (!settings) throw invalidArgument("invalid argument: the settings are missing");
  return store.update((tx) => {
    checkScheduleSettings(tx, settings, nodeId);
    addExtension(tx, SCHEDULE_SETTINGS.kind);
    SCHEDULE_SETTINGS.put(tx, settings);
    const warnings = tx.all("service").flatMap((service) => {
      const wanted = wantedSchedule(service.spec, settings);
      return wanted?.isCronjob && wanted.problem ? `service ${serviceName(service)}: ${wanted.problem}` : [];
    });
    return { warnings };
  }, cause);
}
