/** Groups a service's tasks by slot, and finds the symptom of each that lasts beyond a grace period. It is pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RestartPolicy_RestartCondition as Restart, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { hasBudget } from "../../model/budgets/budget-labels.js";
import { earlierFailure, namedFailure } from "../../model/failure-series.js";
import { NOT_RESTARTED_LABEL } from "../../model/labels/task-label.js";
import { readinessOf, runsWithTraffic } from "../../model/readiness/readiness.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { isPassing } from "../../model/status/refusal.js";
import { endedFromOutside, taskFailure, whyNotRestarted } from "../../model/status/task-facts.js";
import { taskRefusal } from "../../model/status/task-report.js";
import { isSameTask } from "../../model/task-meaning.js";
import { hasEndedByItself, isRunningWanted, isWanted, stateOf } from "../../model/task-states.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { readWorkload } from "../../model/workload.js";
import { isStopping } from "../../operations/convergence/view.js";
import { createdMs } from "../../operations/objects.js";
import { holdOf } from "../../operations/volumes/waiting-task.js";
import { changedMs, isDown, isOpen, notedMs, type ServiceCase } from "../facts.js";
import type { KindAfter } from "../problem.js";
import { currentPortNote } from "./current-port-note.js";
import { signOfServer } from "./exited-servers.js";

export interface Symptom {
  readonly kind: KindAfter<"tasks-">;
  /** The task that shows it. */
  readonly task: Task;
  readonly sinceMs: number;
  readonly isInStartPeriod?: boolean;
}

export interface Slot {
  /** The newest first. */
  readonly tasks: readonly Task[];
  /** "done" is a slot whose task has completed and is not to run again, unless that was a server. */
  readonly state: "running" | "done" | "missing";
  readonly symptom: Symptom | undefined;
}

/** How long a task may wait for an address or a node, or retry a step. Most such waits end when another task has stopped. */
const WAIT_GRACE_MS = 5000;
/** How long a new task may fail its health check beyond the check's start period. */
const HEALTH_GRACE_MS = 60_000;
/** How long a task may stay in a state without a word from its node. */
const STUCK_MS = 300_000;
/** A task that follows crashes has recovered after twice their lifetime, within these bounds. */
const MIN_RECOVERY_MS = 15_000;
const MAX_RECOVERY_MS = 600_000;
/** How long a task that listens nowhere is taken to be starting, after the time for which its node has waited. */
const LISTEN_GRACE_MS = 10_000;

/** Returns the slots that should have a task; those of a job are of its present run. */
export function surveySlots(serviceCase: ServiceCase): readonly Slot[] {
  const { service, snapshot } = serviceCase;
  const mode = service.spec?.mode?.$case;
  const isGlobal = mode === "global" || mode === "globalJob";
  const iteration = hasRuns(service) ? (service.jobStatus?.jobIteration?.index ?? 0) : undefined;
  const all = snapshot.tasksByService.get(service.id) ?? [];
  const bySlot = new Map<string | number, Task[]>();
  for (const task of all) {
    if (task.desiredState >= TaskState.REMOVE) continue;
    if (iteration !== undefined && (task.jobIteration?.index ?? 0) !== iteration) continue;
    getOrAdd(bySlot, isGlobal ? task.nodeId : task.slot, () => []).push(task);
  }
  const makesRoom = isUpdating(service) && all.some((task) => isStopping(task) && isReachable(serviceCase, task));
  const slots: Slot[] = [];
  for (const tasks of bySlot.values()) {
    tasks.sort((a, b) => createdMs(b) - createdMs(a));
    if (!isGlobal || belongsOnNode(serviceCase, tasks)) slots.push(surveySlot(serviceCase, tasks, makesRoom));
  }
  return slots;
}

/** Whether a service's tasks are meant to complete. swarm-cronjob's labels give runs to services that are no jobs. */
export function hasRuns(service: Service): boolean {
  return isJob(service.spec) || isScheduled(service);
}

/** Whether a global service should have a task on the node of these. */
function belongsOnNode(serviceCase: ServiceCase, tasks: readonly Task[]): boolean {
  const newest = tasks[0]!;
  if (!isReachable(serviceCase, newest)) return false;
  return tasks.some(isWanted) || (isOpen(serviceCase.snapshot.nodes.get(newest.nodeId)) && hasEndedByItself(newest));
}

function surveySlot(serviceCase: ServiceCase, tasks: readonly Task[], makesRoom: boolean): Slot {
  const newest = tasks[0]!;
  const current = tasks.find(isWanted);
  const isDone = hasRuns(serviceCase.service)
    ? tasks.some((task) => stateOf(task) === TaskState.COMPLETE)
    : stateOf(newest) === TaskState.COMPLETE && !isFailure(newest);
  if (
    isDone &&
    !hasRuns(serviceCase.service) &&
    !tasks.some(isRunningWanted) &&
    signOfServer(serviceCase, newest) !== undefined
  ) {
    return { tasks, state: "missing", symptom: since("exited", newest) };
  }
  if (isDone) return { tasks, state: "done", symptom: undefined };
  const runs = tasks.some((task) => isRunningWanted(task) && isReachable(serviceCase, task));
  const state = runs ? "running" : "missing";
  if (current) return { tasks, state, symptom: symptomOf(serviceCase, tasks, current, makesRoom) };
  return { tasks, state, symptom: isGivenUp(newest) ? since("given-up", newest) : undefined };
}

function symptomOf(
  serviceCase: ServiceCase,
  tasks: readonly Task[],
  current: Task,
  makesRoom: boolean,
): Symptom | undefined {
  const state = stateOf(current);
  if (state === TaskState.RUNNING) return runningSymptom(serviceCase, tasks, current);
  const waitedMs = serviceCase.nowMs - createdMs(current);
  const waiting = (kind: Symptom["kind"], graceMs: number) =>
    waitedMs >= graceMs ? { kind, task: current, sinceMs: createdMs(current) } : undefined;
  const held = holdOf(current);
  if (held) return isPassing(held) ? undefined : waiting("held", WAIT_GRACE_MS);
  const err = state < TaskState.RUNNING ? current.status?.err : "";
  if (err && taskRefusal(current.status).kind === "cold-start") return undefined;
  if (err && state <= TaskState.PENDING) {
    return waiting(state === TaskState.NEW ? "unallocated" : "unplaced", makesRoom ? STUCK_MS : WAIT_GRACE_MS);
  }
  const failures = failuresInRow(tasks, current);
  if (failures.length > 0) return failing(failures);
  if (err && taskFailure(current)?.kind === "not-healthy-yet") {
    const startMs = durationMs(readWorkload(current.spec).settings.healthcheck?.startPeriod, 0);
    // A budget member that is not healthy holds up every drain and update, however long it may take to start.
    const early = hasBudget(serviceCase.service.spec) ? waiting("stuck", STUCK_MS) : undefined;
    return waiting("stuck", startMs + HEALTH_GRACE_MS) ?? (early && { ...early, isInStartPeriod: true });
  }
  if (err) return waiting("stuck", WAIT_GRACE_MS);
  const isDue = state < TaskState.RUNNING && !(state === TaskState.READY && current.desiredState === TaskState.READY);
  return isDue && serviceCase.nowMs - changedMs(current) >= STUCK_MS ? since("stuck", current) : undefined;
}

function runningSymptom(serviceCase: ServiceCase, tasks: readonly Task[], current: Task): Symptom | undefined {
  if (!isReachable(serviceCase, current)) return since("lost", current);
  if (readinessOf(current) === "unhealthy") return { kind: "unhealthy", task: current, sinceMs: notedMs(current) };
  const upMs = serviceCase.nowMs - changedMs(current);
  // A task that a node has rejected says nothing about the one that runs.
  const crashes =
    upMs < MAX_RECOVERY_MS ? failuresInRow(tasks, current).filter((one) => stateOf(one) !== TaskState.REJECTED) : [];
  if (crashes.length >= 2) {
    const lifetimeMs = changedMs(crashes[0]!) - createdMs(crashes[0]!);
    if (lifetimeMs < MAX_RECOVERY_MS && upMs < Math.max(MIN_RECOVERY_MS, 2 * lifetimeMs)) return failing(crashes);
  }
  const note = currentPortNote(serviceCase.snapshot, current);
  // A standby gets no connections, and may open its ports only when it becomes the primary.
  if (!note || !runsWithTraffic(current)) return undefined;
  const hasStarted = note.listening.length + note.loopback.length > 0 || upMs >= LISTEN_GRACE_MS;
  return hasStarted ? since("silent", current) : undefined;
}

/** Returns the failures of the current task's revision with which the slot's history ends, the newest first. */
function failuresInRow(tasks: readonly Task[], current: Task): readonly Task[] {
  const failures: Task[] = [];
  for (const task of tasks) {
    if (task === current && !isFailure(task)) continue;
    if (!isFailure(task) || !hasSameVersion(task, current)) break;
    failures.push(task);
  }
  return failures;
}

function hasSameVersion(a: Task, b: Task): boolean {
  return (a.specVersion !== undefined && a.specVersion.index === b.specVersion?.index) || isSameTask(a.spec, b.spec);
}

/** Whether a task has failed by its own fault, or has completed although it should go on running. */
export function isFailure(task: Task): boolean {
  if (stateOf(task) !== TaskState.COMPLETE) return hasEndedByItself(task) && !endedFromOutside(task);
  return !task.jobIteration && (task.spec?.restart?.condition ?? Restart.ANY) === Restart.ANY;
}

/** Whether the last task of a slot gets no replacement. */
function isGivenUp(task: Task): boolean {
  const { annotations, spec } = task;
  if (annotations?.labels[NOT_RESTARTED_LABEL] !== undefined || whyNotRestarted(task) !== undefined) return true;
  return spec?.restart?.condition === Restart.NONE || (spec?.restart?.maxAttempts ?? 0) > 0;
}

function isReachable({ snapshot }: ServiceCase, { nodeId }: Task): boolean {
  const node = snapshot.nodes.get(nodeId);
  return node !== undefined && !isDown(node);
}

function failing(failures: readonly Task[]): Symptom {
  const task = failures[0]!;
  // A task of Docker or of 0.3.0 does not name the first failure, so the oldest one in the history stands for it.
  const oldestMs = changedMs(namedFailure(task) ? task : failures.at(-1)!);
  return { kind: "failing", task, sinceMs: earlierFailure(task, failures, changedMs(task))?.timeMs ?? oldestMs };
}

function since(kind: Symptom["kind"], task: Task): Symptom {
  return { kind, task, sinceMs: changedMs(task) };
}
