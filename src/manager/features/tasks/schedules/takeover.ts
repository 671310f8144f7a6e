/**
 * Passes a service from the orchestrator to its schedule, and back. The record is written in the transaction that changes the service, so the
 * orchestrator never sees a scheduled job without it. A label without a record, as Docker or an earlier release has stored it, has no effect.
 */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateStatus_UpdateState as UpdateState,
  type Version,
} from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { JobRun, RestorePause, ScheduleRecord } from "../../../../api/generated/tswarm/v1/schedules.js";
import { beginningAt, changedAt } from "../../../../model/schedules/due-time.js";
import { hasScheduleStatus } from "../../../../model/schedules/labels.js";
import { readUpdate, withUpdate } from "../../../../model/status/update-report.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { allManagersRunTswarm } from "../../../docker-guards/docker-managers.js";
import { removeTask } from "../../../orchestrator/action-applier.js";
import { isJob, iterationOf, specVersionOf } from "../../../orchestrator/new-task.js";
import { addExtension } from "../../../resource-records.js";
import { isOver } from "../../../task-rules/task-life.js";
import { SCHEDULES, scheduleSettings } from "./records.js";
import { restorePauseOf } from "./restore-pause.js";
import { type WantedSchedule, wantedSchedule } from "./wanted-schedule.js";

export interface TakeoverFacts {
  /** By the host's clock. */
  readonly nowMs: number;
  /** This manager's node. */
  readonly selfId: string;
}

/**
 * Keeps a client's change of a scheduled service from starting a run. That includes the change that removes the schedule of a job.
 * @param before undefined for a new service
 * @returns the service to store
 */
export function withoutStartingRun(
  tx: Transaction,
  sent: Service,
  before: Service | undefined,
  facts: TakeoverFacts,
): Service {
  const settings = scheduleSettings(tx);
  const wanted = wantedSchedule(sent.spec, settings);
  const stored = SCHEDULES.get(tx, sent.id);
  const isKept = isJob(sent) ? wanted || wantedSchedule(before?.spec, settings) : wanted?.isCronjob;
  if (stored && !isKept) return release(tx, sent);
  const record = stored ?? newRecord(tx, before ?? sent, wanted, facts);
  if (!record) return sent;
  const written = { specVersion: specVersionOf(sent), writtenAfter: before?.meta?.version?.index ?? 0 };
  SCHEDULES.put(tx, { ...retimed(tx, record, wanted, facts.nowMs), ...written });
  const held = { ...sent, jobStatus: before?.jobStatus };
  // The history knows a rollback by its status, so that stays until the next transaction.
  const isRollback = sent.updateStatus?.state === UpdateState.ROLLBACK_STARTED;
  return isRollback ? held : marked(tx, held, wanted);
}

/**
 * Brings a service's record in line with the switch for swarm-cronjob's labels, and with what a leader that knows no schedules has done to the service.
 * @returns the record, which the caller stores; undefined when the service is the orchestrator's
 */
export function currentRecord(tx: Transaction, service: Service, facts: TakeoverFacts): ScheduleRecord | undefined {
  const wanted = wantedSchedule(service.spec, scheduleSettings(tx));
  let record = SCHEDULES.get(tx, service.id);
  if (record?.specVersion !== specVersionOf(service)) {
    if (record && !wanted) {
      tx.update("service", release(tx, service));
      return undefined;
    }
    record ??= wanted?.isCronjob ? newRecord(tx, service, wanted, facts) : undefined;
    if (!record) return undefined;
    record = { ...record, specVersion: specVersionOf(service), writtenAfter: service.meta!.version!.index - 1 };
  }
  const next = marked(tx, service, wanted);
  if (next !== service) tx.update("service", next);
  return retimed(tx, record, wanted, facts.nowMs);
}

/** Returns the service's present version in place of the one that a client has read, if only runs have changed the service since. */
export function versionAcrossRuns(read: StoreReader, service: Service, seen: Version | undefined): Version | undefined {
  const record = SCHEDULES.get(read, service.id);
  if (!seen || record?.specVersion !== specVersionOf(service)) return seen;
  return seen.index > record.writtenAfter && seen.index <= service.meta!.version!.index ? service.meta!.version : seen;
}

function newRecord(
  tx: Transaction,
  service: Service,
  wanted: WantedSchedule | undefined,
  { selfId }: TakeoverFacts,
): ScheduleRecord | undefined {
  if (!wanted?.schedule || !wanted.isEnabled) return undefined;
  if (!allManagersRunTswarm(tx, selfId)) return undefined;
  addExtension(tx, SCHEDULES.kind);
  // A job that is running when it gets its schedule goes on, as a run.
  const number = iterationOf(service);
  const isRunning =
    number !== undefined &&
    tx.find("task", "service", service.id).some((task) => task.jobIteration?.index === number && !isOver(task));
  const runs = isRunning
    ? [JobRun.fromPartial({ number, started: service.jobStatus?.lastExecution, ...wanted.size })]
    : [];
  return ScheduleRecord.fromPartial({ serviceId: service.id, runs });
}

/** A schedule that is new, changed or resumed begins now. */
function retimed(
  read: StoreReader,
  record: ScheduleRecord,
  wanted: WantedSchedule | undefined,
  nowMs: number,
): ScheduleRecord {
  const { schedule, size } = wanted ?? {};
  const timing = schedule ? `${schedule.cron.timeZone} ${schedule.cron.expression}` : "";
  const isPaused =
    schedule?.isPaused === true ||
    size?.completions === 0 ||
    restorePauseOf(read, record) !== RestorePause.RESTORE_PAUSE_NONE;
  if (timing !== record.timing) return { ...record, timing, isPaused, spans: changedAt(record.spans, nowMs) };
  if (isPaused === record.isPaused) return record;
  return { ...record, isPaused, spans: isPaused ? record.spans : beginningAt(record.spans, nowMs) };
}

/** Docker's client stops waiting for a job's tasks when its update has completed. */
function marked({ now }: Transaction, service: Service, wanted: WantedSchedule | undefined): Service {
  const kind = wanted ? "on-schedule" : "off-schedule";
  if (readUpdate(service.updateStatus).kind === kind && service.jobStatus) return service;
  const updateStatus = withUpdate({ state: UpdateState.COMPLETED, startedAt: now, completedAt: now }, { kind });
  const { jobStatus = { jobIteration: { index: 0 }, lastExecution: undefined } } = service;
  return { ...service, updateStatus, jobStatus };
}

function release(tx: Transaction, service: Service): Service {
  SCHEDULES.remove(tx, service.id);
  const released = { ...service, updateStatus: hasScheduleStatus(service) ? undefined : service.updateStatus };
  if (isJob(service)) return released;
  // The slot of a service would count as done for ever with a job's task that has completed.
  for (const task of tx.find("task", "service", service.id)) if (task.jobIteration) removeTask(tx, task.id);
  return { ...released, jobStatus: undefined };
}
