/** Decides what one run of a backup does next, and which phase follows a step. It only reads the store. */
import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { type BackupRun, BackupRun_Phase as Phase } from "../../../../api/generated/tswarm/v1/backups.js";
import {
  Consistency,
  type ResticStepRequest_Copy as Copy,
  type Damage,
  type ResticStepResponse,
} from "../../../../api/generated/tswarm/v1/restic.js";
import { humanDuration, timestampMs, timestampOf } from "../../../../api/time.js";
import { mustStopForBackup } from "../../../../model/backups/freezing.js";
import { damageText } from "../../../../model/backups/health.js";
import { BACKUP_LABEL } from "../../../../model/backups/labels.js";
import { hasBudget } from "../../../../model/budgets/budget-labels.js";
import { taskName } from "../../../../model/labels/task-label.js";
import { isActive, isOutdated } from "../../../../model/nodes/node-state.js";
import { ownerTaskId } from "../../../../model/sidecars.js";
import { wasKilled } from "../../../../model/task-states.js";
import { volumeUses } from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import { createdMs } from "../../../orchestrator/slot.js";
import {
  BUDGET_POLL_MS,
  BUDGET_WAIT_LIMIT_MS,
  obeysBudget,
  waitedTooLong,
  whyBudgetWaits,
} from "../../../task-rules/budget.js";
import { isWanted, stateOf } from "../../../task-rules/task-life.js";
import { PINS } from "../volumes/records.js";
import { followsVolumes, lateUser, liveUsers, STOP_POLL_MS } from "../volumes/volume-users.js";
import { doubtReason } from "../volumes/wait-reasons.js";
import { backupNodeProblem, type ResticStep } from "./node-steps.js";
import { CATALOGS, RUNS, recordOf, TARGETS } from "./records.js";
import { checkAfter } from "./repository-checks.js";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const CHECK_LIMIT_MS = 10 * MINUTE_MS;
/** The limit on steps that read everything, or prune. It only ends runs that hang. */
const LONG_LIMIT_MS = 24 * HOUR_MS;
/** While tasks are stopped, the final pass gets this, and twice the time of the live pass: it may have as much to read. */
const OUTAGE_LIMIT_MS = 10 * MINUTE_MS;
/** The same for frozen tasks, up to the limit above. It is shorter, because their clients wait without an error. */
const FREEZE_LIMIT_MS = MINUTE_MS;
/** A final pass that reads nothing for this long is taken to hang. */
const STALL_LIMIT_MS = 5 * MINUTE_MS;
/** How long a run waits for a job that uses the volume. */
const JOB_LIMIT_MS = HOUR_MS;
/** How long it waits for another replica to start. */
const START_LIMIT_MS = 5 * MINUTE_MS;
const WAIT_POLL_MS = 500;
const MAX_WARNINGS = 16;

export type RunAction =
  | { readonly kind: "ask"; readonly step: ResticStep }
  | { readonly kind: "wait"; readonly pauseMs: number }
  | { readonly kind: "write"; readonly runs: readonly BackupRun[] };

export interface RunContext {
  readonly nowMs: number;
  /** The id of this manager's node. */
  readonly selfId: string;
  /** When this manager began to lead. */
  readonly termMs: number;
  /** When the current step last made progress, as far as this leader knows. */
  readonly progressMs: number;
}

/** @param run one that is under way */
export function planRun(run: BackupRun, read: StoreReader, context: RunContext): RunAction {
  const { nowMs, selfId, termMs } = context;
  // A backup of the state contains its own unfinished run. After a restore, restart that here instead of failing it.
  if (run.volume === "" && (run.nodeId !== selfId || timestampMs(run.since) < termMs)) {
    const phase = run.phase === Phase.PRUNING ? run.phase : Phase.CHECKING;
    return write({ ...inPhase(run, phase, nowMs), nodeId: selfId, nodeName: nodeNameOf(read, selfId) });
  }
  const changed = whyMustFail(run, read);
  const ofNode = changed ? undefined : whyNodeFails(run, read);
  const problem = changed ?? ofNode ?? whyTimedOut(run, context);
  if (problem !== undefined) return write(failedRun(run, problem, nowMs, ofNode !== undefined));
  switch (run.phase) {
    case Phase.CHECKING:
      return ask(openingStep(run, read));
    case Phase.COPYING:
      return run.prepared ? planFinalPass(run, read, nowMs) : ask(copyingStep(run));
    case Phase.STOPPING:
      return awaitUsers(run, read, nowMs);
    case Phase.FINISHING:
      return ask({ $case: "copy", value: { isLive: false, wasKilled: run.wasKilled, ...freezeOf(run, read) } });
    default: {
      const record = recordOf(read, run);
      if (run.isUnchecked) return ask({ $case: "check", value: checkAfter(run, record) });
      const { keepsBefore } = record;
      return ask({ $case: "prune", value: { retention: run.retention, keepsBefore, removesDamaged: false } });
    }
  }
}

/** Returns the run as it is when its step has succeeded. */
export function afterStep(before: BackupRun, answer: ResticStepResponse, read: StoreReader, nowMs: number): BackupRun {
  const run = withWarnings(before, ...answer.warnings);
  if (run.isUnchecked) return afterCheck(run, answer.damage, nowMs);
  if (run.phase === Phase.PRUNING) return inPhase(run, Phase.DONE, nowMs);
  if (run.phase === Phase.CHECKING) {
    const isIdle = hasFinalPass(run) && usersOf(run, read).length === 0;
    return { ...inPhase(run, Phase.COPYING, nowMs), prepared: isIdle ? timestampOf(nowMs) : undefined };
  }
  if (answer.needsStop) return { ...inPhase(run, Phase.COPYING, nowMs), freezes: false, prepared: undefined };
  const [snapshot] = answer.snapshots;
  // A node finishes the backup in its first pass if a stop would discard the log of a database.
  if (run.phase === Phase.COPYING && hasFinalPass(run) && !snapshot) {
    return { ...run, prepared: timestampOf(nowMs), livePassMs: Math.round(nowMs - timestampMs(run.since)) };
  }
  if (!snapshot) return failedRun(run, `node ${run.nodeName} reported no new backup`, nowMs);
  const consistency = run.phase === Phase.COPYING && hasFinalPass(run) ? snapshot.consistency : run.consistency;
  return { ...inPhase(run, Phase.PRUNING, nowMs), snapshot, consistency, isUnchecked: true };
}

/** Damage fails the run if it concerns the new backup. */
function afterCheck(run: BackupRun, damage: Damage | undefined, nowMs: number): BackupRun {
  const passed = { ...run, isUnchecked: false };
  if (!damage) return passed;
  if (!damage.snapshotIds.includes(run.snapshot!.id)) return withWarnings(passed, damageText(damage));
  const remedy = damage.remedy || "the damage will not affect the next backup, so make a new backup now";
  const error = `the new backup was written, but is damaged and cannot be restored; ${damage.cause}; ${remedy}`;
  return { ...inPhase(run, Phase.FAILED, nowMs), error, isRepaired: !damage.remedy };
}

export function withWarnings(run: BackupRun, ...lines: readonly string[]): BackupRun {
  return { ...run, warnings: [...new Set([...run.warnings, ...lines])].slice(0, MAX_WARNINGS) };
}

/** Ends a run. One whose backup has passed its check has succeeded, whatever happens afterwards. */
export function failedRun(run: BackupRun, reason: string, nowMs: number, blamesNode = false): BackupRun {
  const error = run.isUnchecked ? `backup ${run.snapshot!.id} was not checked: ${reason}` : reason;
  const isDone = run.phase === Phase.PRUNING && !run.isUnchecked;
  const isLongFreeze =
    run.freezes && run.phase === Phase.FINISHING && nowMs >= timestampMs(run.since) + FREEZE_LIMIT_MS;
  const hasStoppedTasks = isLongFreeze || run.hasStoppedTasks;
  return { ...inPhase(run, isDone ? Phase.DONE : Phase.FAILED, nowMs), error, blamesNode, hasStoppedTasks };
}

/** Whether the run freezes or stops tasks, unlike a dump or a live copy. */
export function hasFinalPass({ consistency }: BackupRun): boolean {
  return consistency === Consistency.CONSISTENCY_STOPPED;
}

export function usersOf({ nodeId, volume }: BackupRun, read: StoreReader): readonly Task[] {
  return liveUsers(read, nodeId, [volume]);
}

export function writersOf(run: BackupRun, read: StoreReader): readonly Task[] {
  return usersOf(run, read).filter((task) => volumeUses(task).some((use) => use.name === run.volume && use.isWritable));
}

/** Whether none of a volume's writers has to be stopped. @param frozen as for {@link mustStopForBackup} */
export function mayFreeze(run: BackupRun, read: StoreReader, frozen: readonly string[] | undefined): boolean {
  const serviceOf = (task: Task | undefined) => read.get("service", task?.serviceId ?? "");
  const mustStop = (task: Task): boolean =>
    mustStopForBackup(task, serviceOf(task), frozen) ||
    obeysBudget(read, serviceOf(read.get("task", ownerTaskId(task) ?? task.id)));
  return mayBeginDefault(read) && !writersOf(run, read).some(mustStop);
}

/** Says why the users of a volume must not be stopped: they would not stay stopped, or would not start again. */
export function whyNoStop(run: BackupRun, read: StoreReader): string | undefined {
  const users = usersOf(run, read);
  const free = users.find((task) => !followsVolumes(task, [run.volume], read));
  const otherwise = `set ${BACKUP_LABEL.dump} or ${BACKUP_LABEL.live}`;
  if (free) {
    return (
      `service ${free.serviceAnnotations?.name} uses the volume without being pinned to it, so the service cannot be stopped for the backup; ` +
      `${otherwise}`
    );
  }
  if (!users.some(isWanted) || !isSetAside(run, read)) return undefined;
  if (isOutdated(read.get("node", run.nodeId))) {
    return `node ${run.nodeName} gets no new tasks until it is upgraded, so stopped tasks would not start again; run "tsctl upgrade", or ${otherwise}`;
  }
  return (
    `node ${run.nodeName} is paused or drained, so stopped tasks would not start again; ` +
    `make the node active, or ${otherwise}`
  );
}

/** Whether the run's node is paused, drained or outdated. */
export function isSetAside({ nodeId }: BackupRun, read: StoreReader): boolean {
  const node = read.get("node", nodeId);
  return !node || !isActive(node);
}

/** Creates only new repositories. One that has vanished is probably on an unmounted share, so the operator must ask. */
function openingStep(run: BackupRun, read: StoreReader): ResticStep {
  const { volume, target, createsRepository } = run;
  const { last, faultyIds } = recordOf(read, run);
  const hasExisted = volume === "" || last !== undefined || CATALOGS.get(read, target)?.volumes.includes(volume);
  return { $case: "open", value: { creates: createsRepository || !hasExisted, faultyIds } };
}

function copyingStep({ volume, consistency, taskId, command, changeAttempt, freezes }: BackupRun): ResticStep {
  if (volume === "") return { $case: "copyState", value: changeAttempt ? { followsChange: true } : {} };
  if (consistency === Consistency.CONSISTENCY_DUMP) return { $case: "dump", value: { taskId, command } };
  if (consistency === Consistency.CONSISTENCY_LIVE) return { $case: "copy", value: { isLive: true } };
  return { $case: "prepare", value: freezes ? { freezes } : {} };
}

function freezeOf({ freezes, groupId }: BackupRun, read: StoreReader): Pick<Copy, "freeze"> {
  if (!freezes) return {};
  const group = RUNS.all(read).filter((one) => one.groupId === groupId && one.phase === Phase.FINISHING);
  const livePassMs = Math.max(...group.map((one) => one.livePassMs));
  const limitMs = Math.min(FREEZE_LIMIT_MS + 2 * livePassMs, OUTAGE_LIMIT_MS);
  return { freeze: { groupId, volumes: group.map(({ volume }) => volume), limitMs } };
}

/** Freezes or stops the tasks for all runs of the group at once, when each has had its live pass. */
function planFinalPass(run: BackupRun, read: StoreReader, nowMs: number): RunAction {
  const group = RUNS.all(read).filter(
    (one) => one.groupId === run.groupId && one.phase <= Phase.COPYING && hasFinalPass(one),
  );
  if (!group.every(({ prepared }) => prepared)) return { kind: "wait", pauseMs: WAIT_POLL_MS };
  const volumes = group.map(({ volume }) => volume);
  if (group.every((one) => one.freezes && mayFreeze(one, read, volumes)))
    return { kind: "write", runs: group.map((one) => inPhase(one, Phase.FINISHING, nowMs)) };
  // A first pass that precedes a stop also guards the tasks' other volumes, so it is repeated.
  const runs = group.filter(({ freezes }) => freezes).map((one) => ({ ...one, freezes: false, prepared: undefined }));
  return runs.length > 0 ? { kind: "write", runs } : planStop(run, group, read, nowMs);
}

function planStop(run: BackupRun, group: readonly BackupRun[], read: StoreReader, nowMs: number): RunAction {
  const users = group.flatMap((one) => usersOf(one, read)).filter(isWanted);
  const job = users.find(({ jobIteration }) => jobIteration);
  const limitMs = job ? JOB_LIMIT_MS : hasStartingReplica(users, read, nowMs) ? START_LIMIT_MS : 0;
  const preparedMs = Math.max(...group.map(({ prepared }) => timestampMs(prepared)));
  if (nowMs < preparedMs + limitMs) return { kind: "wait", pauseMs: WAIT_POLL_MS };
  const problem = job
    ? `job ${job.serviceAnnotations?.name} has used the volume for over an hour, and jobs are not stopped for a backup; ` +
      "choose another time for the backup"
    : group.map((one) => whyNoStop(one, read)).find(Boolean);
  const ids = group.map(({ id }) => id);
  const budgetWait = problem ? undefined : whyBudgetWaits(read, users, nowMs, ids);
  if (budgetWait !== undefined) {
    const isLate = nowMs > preparedMs + BUDGET_WAIT_LIMIT_MS;
    if (isLate) return { kind: "write", runs: group.map((one) => failedRun(one, waitedTooLong(budgetWait), nowMs)) };
    return budgetWait === run.budgetWait ? { kind: "wait", pauseMs: BUDGET_POLL_MS } : write({ ...run, budgetWait });
  }
  if (!problem) return { kind: "write", runs: group.map((one) => inPhase(one, Phase.STOPPING, nowMs)) };
  return { kind: "write", runs: group.map((one) => failedRun(one, problem, nowMs, isSetAside(one, read))) };
}

/** Whether another replica without a budget is starting, as after its backup. A database may need it for its quorum. */
function hasStartingReplica(users: readonly Task[], read: StoreReader, nowMs: number): boolean {
  const isStarting = (task: Task) =>
    isWanted(task) && stateOf(task) < TaskState.RUNNING && nowMs < createdMs(task) + START_LIMIT_MS;
  const isOther = (task: Task) =>
    !users.some(({ serviceId, slot }) => serviceId === task.serviceId && slot === task.slot);
  const serviceIds = new Set(users.map(({ serviceId }) => serviceId));
  return [...serviceIds]
    .filter((id) => !hasBudget(read.get("service", id)?.spec))
    .some((id) => read.find("task", "service", id).some((task) => isStarting(task) && isOther(task)));
}

function awaitUsers(run: BackupRun, read: StoreReader, nowMs: number): RunAction {
  const users = usersOf(run, read);
  if (users.length === 0) return write(inPhase(withKills(run, read), Phase.FINISHING, nowMs));
  const late = lateUser(read, users, timestampMs(run.since), nowMs);
  return late
    ? write(failedRun(run, `task ${taskName(late)} did not stop in time`, nowMs))
    : { kind: "wait", pauseMs: STOP_POLL_MS };
}

/** Warns of the tasks that were stopped for the run, and did not end by themselves. */
function withKills(run: BackupRun, read: StoreReader): BackupRun {
  const killed = run.stoppedTaskIds.flatMap((id) => read.get("task", id) ?? []).filter(wasKilled);
  const remedy = `raise its stop grace period, check that it handles its stop signal, or set ${BACKUP_LABEL.dump}`;
  const warnings = killed.map(
    (task) =>
      `task ${taskName(task)} did not stop by itself and was killed, so the backup is in the same state as after a crash; ` +
      `${remedy}`,
  );
  return killed.length > 0 ? withWarnings({ ...run, wasKilled: true }, ...warnings) : run;
}

/** Checks again what may have changed since the run began. A node is asked nothing about a volume that it does not hold. */
function whyMustFail(run: BackupRun, read: StoreReader): string | undefined {
  const { id, volume, target, nodeId, nodeName } = run;
  if (!TARGETS.get(read, target)) return `backup target ${target} was removed`;
  if (!read.get("node", nodeId)) return `node ${nodeName} was removed`;
  const pin = PINS.get(read, volume);
  if (volume !== "" && (pin?.moveId !== id || pin.nodeId !== nodeId)) return `the pin of volume ${volume} was changed`;
  return undefined;
}

function whyNodeFails({ volume, nodeId }: BackupRun, read: StoreReader): string | undefined {
  return doubtReason(PINS.get(read, volume), read) ?? backupNodeProblem(read.get("node", nodeId)!);
}

function whyTimedOut(run: BackupRun, { nowMs, progressMs }: RunContext): string | undefined {
  const { phase, hasStoppedTasks, livePassMs } = run;
  const isFinal = phase === Phase.FINISHING;
  // The node limits a freeze, and may have to wait for another one first.
  if (isFinal && !run.freezes && nowMs > progressMs + STALL_LIMIT_MS) {
    return `the backup's last copy step made no progress for ${humanDuration(STALL_LIMIT_MS)}; check the repository and the node's disk`;
  }
  const isOutage = isFinal && hasStoppedTasks;
  const limitMs =
    phase === Phase.CHECKING ? CHECK_LIMIT_MS : isOutage ? OUTAGE_LIMIT_MS + 2 * livePassMs : LONG_LIMIT_MS;
  if (nowMs <= timestampMs(run.since) + limitMs) return undefined;
  return `${isFinal ? "the backup's last copy step" : "restic"} did not finish within ${humanDuration(limitMs)}`;
}

function inPhase(run: BackupRun, phase: Phase, nowMs: number): BackupRun {
  return { ...run, phase, since: timestampOf(nowMs) };
}

function ask(step: ResticStep): RunAction {
  return { kind: "ask", step };
}

function write(run: BackupRun): RunAction {
  return { kind: "write", runs: [run] };
}
