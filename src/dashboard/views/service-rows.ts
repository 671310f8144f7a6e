/** Describes how a service is doing. These functions are pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isLeaderless, tasksAsSeen } from "../../diagnosis/cluster/without-leader.js";
import { rulesOf } from "../../diagnosis/kinds.js";
import type { Problem } from "../../diagnosis/problem.js";
import { hasRuns, isFailure } from "../../diagnosis/services/slots.js";
import { stoppedForBackup } from "../../diagnosis/volumes/backup-problems.js";
import { awaitedStep } from "../../model/hooks/pre-start.js";
import { addressesPrefix } from "../../model/ports/host-address.js";
import { openAddresses } from "../../model/ports/open-addresses.js";
import { portRanges, publishedText, targetText } from "../../model/ports/port-ranges.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { isSameTask } from "../../model/task-meaning.js";
import { hasEnded, isComplete, isWanted } from "../../model/task-states.js";
import { capital, formatEnum } from "../../model/text/format.js";
import { startingCheck } from "../../model/updates/awaited-checks.js";
import { hasHealthCheck } from "../../model/workload.js";
import { slotKey } from "../../operations/convergence/view.js";
import { idleState } from "../../operations/jobs/wording.js";
import { createdMs, serviceMode } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { SeenState } from "../../operations/snapshot/leaderless.js";
import { cut, type Reference, serviceReference, shownStackOf } from "./objects.js";
import type { Assessment } from "./problems.js";
import { isOnLostNode, isRunning, runsText, SEEN, slotsOf, taskSilentSinceMs } from "./task-rows.js";
import type { Status } from "./tone.js";

const MAX_PORTS = 4;

export interface Rollout {
  readonly status: Status;
  /** The number of slots that run the present specification. */
  readonly updated: number;
  readonly total: number;
  readonly startedMs: number;
  /** The pre-start step that it waits for; usually empty. */
  readonly step: string;
}

export interface ServiceRow extends Reference {
  /** Empty for a service that is in no stack. */
  readonly stack: string;
  readonly status: Status;
  readonly mode: string;
  readonly isJob: boolean;
  /** The number of slots that run, or have completed as they were meant to. */
  readonly ready: number;
  readonly wanted: number;
  readonly runs: string;
  readonly ports: readonly string[];
  readonly rollout: Rollout | undefined;
}

const ROLLOUTS: Readonly<Partial<Record<UpdateState, Status>>> = {
  [UpdateState.UPDATING]: { tone: "busy", text: "Updating" },
  [UpdateState.ROLLBACK_STARTED]: { tone: "busy", text: "Rolling back" },
  [UpdateState.PAUSED]: { tone: "warning", text: "Update paused" },
  [UpdateState.ROLLBACK_PAUSED]: { tone: "warning", text: "Rollback paused" },
};

/** Of a service that seems well by the last word of a silent node. */
const UNCONFIRMED: Status = { tone: "warning", text: "Unconfirmed" };

const rows = new WeakMap<Assessment, ReadonlyMap<string, ServiceRow>>();

/** Returns the rows of all services by their ids. */
export function serviceRows(assessment: Assessment): ReadonlyMap<string, ServiceRow> {
  const { services } = assessment.snapshot;
  return getOrAdd(rows, assessment, () => new Map([...services].map(([id, one]) => [id, serviceRow(assessment, one)])));
}

export function serviceRow({ snapshot, problemsById }: Assessment, service: Service): ServiceRow {
  const tasks = snapshot.tasksByService.get(service.id) ?? [];
  const counts = hasRuns(service) ? countJob(snapshot, service, tasks) : countReplicas(snapshot, service, tasks);
  const row = {
    ...serviceReference(service),
    ...counts,
    stack: shownStackOf(snapshot, service),
    mode: serviceMode(service),
    isJob: hasRuns(service),
    runs: runsText(service.spec?.task),
    ports: portTexts(service, tasks),
    rollout: rolloutOf(snapshot, service, counts.wanted),
  };
  if (isLeaderless(snapshot)) return { ...row, status: seenStatus([...tasksAsSeen(snapshot, tasks).keys()]) };
  const problems = (problemsById.get(service.id) ?? []).filter(
    // Routes may be prepared while another proxy still serves them, and no task suffers from a missing backup.
    (one) => one.kind !== "ingress-off" && (rulesOf(one).area !== "backups" || one.kind === "backup-stuck"),
  );
  if (problems.length === 0 && row.ready < row.wanted && stoppedForBackup({ snapshot, service }) !== undefined) {
    return { ...row, status: { tone: "busy", text: "Backing up" } };
  }
  if (isScheduled(service) && problems.length === 0) return { ...row, status: scheduledStatus(service, tasks) };
  const ended = row.isJob ? 0 : completedSlots(snapshot, tasks);
  // A server that has ended has a problem. Any other task was meant to end, and counts like that of a job.
  const done = problems.some(({ kind }) => kind === "tasks-exited") ? 0 : ended;
  const counted = { ...row, ready: row.ready + done, wanted: row.wanted + (row.mode === "global" ? ended : 0) };
  const well = row.isJob || row.ready === 0 ? "Complete" : hasHealthCheck(service.spec?.task) ? "Healthy" : "Running";
  const status = statusOf(counted, problems, well);
  const isUnconfirmed = (task: Task) => isWanted(task) && taskSilentSinceMs(snapshot, task) !== undefined;
  return { ...counted, status: status.tone === "ok" && tasks.some(isUnconfirmed) ? UNCONFIRMED : status };
}

/** Counts the slots whose last task has exited with status 0 and is not restarted. */
function completedSlots(snapshot: ClusterSnapshot, tasks: readonly Task[]): number {
  const isCompleted = (task: Task) =>
    task.status?.state === TaskState.COMPLETE && task.desiredState === TaskState.SHUTDOWN && !isFailure(task);
  if (!tasks.some(isCompleted)) return 0;
  return slotsOf(tasks).filter(
    ({ current }) => isCompleted(current) && (current.slot > 0 || !isOnLostNode(snapshot, current)),
  ).length;
}

function seenStatus(states: readonly SeenState[]): Status {
  const lost = states.filter((state) => SEEN[state].tone === "error");
  if (lost[0]) return lost.length < states.length ? { tone: "warning", text: "Degraded" } : SEEN[lost[0]];
  return states.length === 1 ? SEEN[states[0]!] : SEEN.unknown;
}

function scheduledStatus({ spec }: Service, tasks: readonly Task[]): Status {
  if (tasks.some((task) => isWanted(task) && !hasEnded(task))) return { tone: "busy", text: "Running" };
  const state = idleState(spec);
  return { tone: state === "scheduled" ? "ok" : "idle", text: capital(state) };
}

/** @param well the word for a service with which nothing is wrong */
function statusOf(row: Omit<ServiceRow, "status">, problems: readonly Problem[], well: string): Status {
  const { ready, wanted, rollout } = row;
  const errors = problems.filter(({ severity }) => severity === "error");
  if (errors.length > 0 && ready === 0 && !row.isJob) return { tone: "error", text: "Down" };
  if (errors.some(({ subject }) => subject.id === row.id)) return { tone: "error", text: "Failing" };
  if (rollout?.status.tone === "warning") return rollout.status;
  if (problems.length > 0) return { tone: "warning", text: "Degraded" };
  if (rollout) return rollout.status;
  if (wanted === 0) return { tone: "idle", text: row.mode === "replicated" ? "Stopped" : "No tasks" };
  if (ready < wanted) return { tone: "busy", text: row.isJob ? "Running" : "Starting" };
  return { tone: "ok", text: well };
}

function countSlots(tasks: readonly Task[], counts: (task: Task) => boolean): number {
  const keys = new Set<string>();
  for (const task of tasks) if (counts(task)) keys.add(slotKey(task));
  return keys.size;
}

type Counts = Pick<ServiceRow, "ready" | "wanted">;

function countReplicas(snapshot: ClusterSnapshot, { spec }: Service, tasks: readonly Task[]): Counts {
  const ready = countSlots(tasks, (task) => isWanted(task) && isRunning(snapshot, task) && !startingCheck(task));
  if (spec?.mode?.$case === "replicated") return { ready, wanted: spec.mode.value.replicas };
  return { ready, wanted: countSlots(tasks, (task) => isWanted(task) && !isOnLostNode(snapshot, task)) };
}

function countJob(snapshot: ClusterSnapshot, service: Service, tasks: readonly Task[]): Counts {
  const { spec, jobStatus } = service;
  const run = tasks.filter(({ jobIteration }) => (jobIteration?.index ?? 0) === (jobStatus?.jobIteration?.index ?? 0));
  if (isScheduled(service) && run.length === 0) return { ready: 0, wanted: 0 };
  const ready = countSlots(run, isComplete);
  if (spec?.mode?.$case === "replicatedJob") return { ready, wanted: spec.mode.value.totalCompletions };
  return { ready, wanted: countSlots(run, (task) => isComplete(task) || !isOnLostNode(snapshot, task)) };
}

function rolloutOf(snapshot: ClusterSnapshot, service: Service, total: number): Rollout | undefined {
  const { updateStatus } = service;
  const status = updateStatus && ROLLOUTS[updateStatus.state];
  if (!status) return undefined;
  const isOutdated = outdatedTest(service);
  const tasks = snapshot.tasksByService.get(service.id) ?? [];
  const updated = countSlots(tasks, (task) => isWanted(task) && isRunning(snapshot, task) && !isOutdated(task));
  const startedMs = timestampMs(updateStatus.startedAt);
  return { status, updated: Math.min(updated, total), total, startedMs, step: cut(awaitedStep(service) ?? "") };
}

/**
 * Returns a test for the tasks that a rollout has yet to replace. Specifications are compared only for a rollback, which keeps the tasks that the update
 * has not reached: to a viewer, those that differ in a hidden value look the same.
 */
export function outdatedTest({
  updateStatus,
  spec,
  specVersion,
  previousSpecVersion,
}: Service): (task: Task) => boolean {
  if (!updateStatus || !ROLLOUTS[updateStatus.state]) return () => false;
  const startedMs = timestampMs(updateStatus.startedAt);
  const isRollback = updateStatus.state >= UpdateState.ROLLBACK_STARTED;
  const sameByVersion = new Map<number | undefined, boolean>();
  return (task) => {
    const version = task.specVersion?.index;
    if (version === specVersion?.index) return false;
    if (version === previousSpecVersion?.index) return true;
    if (isRollback) return !getOrAdd(sameByVersion, version, () => isSameTask(task.spec, spec?.task));
    return createdMs(task) < startedMs;
  };
}

function portTexts(service: Service, tasks: readonly Task[]): readonly string[] {
  const { endpoint, spec } = service;
  const addressesOf = openAddresses(service, tasks);
  const ports = portRanges(endpoint?.ports.length ? endpoint.ports : (spec?.endpoint?.ports ?? []), addressesOf);
  const texts = ports.slice(0, MAX_PORTS).map((port) => {
    const { protocol, publishMode } = port;
    const kind = protocol === Protocol.TCP ? "" : `/${formatEnum(Protocol, protocol)}`;
    return `${addressesPrefix(addressesOf(port))}${publishedText(port) || "any"} → ${targetText(port)}${kind}${publishMode === PublishMode.HOST ? " (host)" : ""}`;
  });
  return ports.length > MAX_PORTS ? [...texts, `${ports.length - MAX_PORTS} more`] : texts;
}
