/**
 * Decides when a task is replaced, and when its replacement starts. Everything is derived from the tasks that the store keeps: the number of
 * restarts of a slot is the number of tasks of the same version that it has had.
 */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeStatus_State as NodeState,
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs, timestampMs } from "../../api/time.js";
import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { drainAllowanceMs } from "../../model/network/service-traffic.js";
import { DEFAULT_RESTART } from "../../model/policy-defaults.js";
import { ownerTaskId } from "../../model/sidecars.js";
import { NO_RESTART_LABEL } from "../../model/stacks/compose-meaning.js";
import { shareHostname } from "../../model/stacks/kept-hostname.js";
import { endedFromOutside, taskFailure } from "../../model/status/task-facts.js";
import { type TaskStep, writeReport } from "../../model/status/task-report.js";
import { stopGraceMs } from "../../model/task-limits.js";
import { hasEndedByItself } from "../../model/task-states.js";
import { demandOf } from "../scheduler/demand.js";
import { lacksEngine } from "../scheduler/plugins.js";
import { evictionReason } from "../task-rules/eviction.js";
import { isDrained, isNodeLost, isOver, isWanted, stateOf } from "../task-rules/task-life.js";
import { startsAfter } from "../task-rules/task-succession.js";
import { desire, type Outcome } from "./action.js";
import { haveSameSpec } from "./dirty.js";
import { nodeCondition } from "./node-condition.js";
import { type ClusterContext, changedMs, createdMs, isExclusive, predecessors, type Slot } from "./slot.js";
import { isMadeByUpdate } from "./task-marks.js";

/** A restart policy in milliseconds. */
export interface RestartRules {
  readonly condition: RestartCondition;
  readonly delayMs: number;
  /** The maximum number of restart attempts; 0 means no limit. */
  readonly maxAttempts: number;
  /** How long an attempt counts towards the limit; 0 means forever. */
  readonly windowMs: number;
}

/** Returns the restart policy of a task, with the defaults filled in. */
export function restartRules(spec: TaskSpec | undefined): RestartRules {
  const policy = spec?.restart ?? DEFAULT_RESTART;
  return {
    condition: policy.condition,
    delayMs: durationMs(policy.delay, durationMs(DEFAULT_RESTART.delay, 0)),
    maxAttempts: policy.maxAttempts,
    windowMs: durationMs(policy.window, 0),
  };
}

/** Why a task is not restarted that has exited under Compose's `restart: "no"`. */
export const RESTART_NO = 'its Compose file has restart: "no"';

/** How long a replacement waits for its predecessor to stop, as in SwarmKit's restart supervisor. */
const OLD_TASK_TIMEOUT_MS = 60_000;
/** When a task has a longer drain timeout and grace period, its node gets this much time on top to report that the task has stopped. */
const STOP_REPORT_MS = 10_000;
/** Ends from outside use no attempts, so only this keeps them from following each other at once when the restart delay is 0. */
const MIN_OUTSIDE_DELAY_MS = 1000;
/** Shorter waits are not explained in the status message, because they would be over before anybody read it. */
const MIN_EXPLAINED_MS = 1000;

/**
 * Why a task that ended or lost its node gets no replacement, in words that are shown to people; undefined when it gets one.
 * @param service its labels count instead of those that the task was created with
 */
export function whyNoRestart(slot: Slot, task: Task, service?: Service): string | undefined {
  if (endedWithOwner(task)) return undefined;
  const { condition } = restartRules(task.spec);
  // Replacing a task that never started is not a restart. As in Docker, a rejected one counts as started, unless it is a pre-start step.
  const isRejectedStep = stateOf(task) === TaskState.REJECTED && task.serviceAnnotations?.labels[PRE_START_OF_LABEL];
  const hasBegun = stateOf(task) >= TaskState.STARTING && !isRejectedStep;
  if (condition === RestartCondition.NONE && hasBegun) return "its restart condition is none";
  const isDone = stateOf(task) === TaskState.COMPLETE;
  // A task of a job that has completed is never restarted.
  if (isDone && task.jobIteration !== undefined) return "the job is done";
  if (isDone && condition === RestartCondition.ON_FAILURE) return "it completed, and restarts only on failure";
  if (isLeftFailed(task, service)) return RESTART_NO;
  return whyNoAttempts(slot, task);
}

/** Whether the task's program has exited with an error under Compose's `restart: "no"`, and nobody has set the condition any since. */
function isLeftFailed(task: Task, service: Service | undefined): boolean {
  const annotations = service ? service.spec?.annotations : task.serviceAnnotations;
  if (annotations?.labels[NO_RESTART_LABEL] === undefined) return false;
  if (task.spec?.restart?.condition === RestartCondition.ANY || !endedByItself(task)) return false;
  const { kind, reason } = taskFailure(task) ?? {};
  // The node has stopped such a task.
  return kind === "exit" && reason !== "unhealthy" && reason !== "rival-container";
}

/** Says that the slot has no restart attempts left for a task that has ended; undefined when it has some, or needs none. */
export function whyNoAttempts(slot: Slot, task: Task): string | undefined {
  const { maxAttempts, windowMs } = restartRules(task.spec);
  // The limit applies to tasks that fail, not to those that were ended from outside, lost their node or have to leave it.
  if (maxAttempts === 0 || !endedByItself(task)) return undefined;
  const made = restartsBefore(slot, task, windowMs);
  if (made < maxAttempts) return undefined;
  const within = windowMs > 0 ? ` within ${windowMs / 1000} s` : "";
  return maxAttempts === 1
    ? `its restart attempt${within} is used up`
    : `its ${maxAttempts} restart attempts${within} are used up`;
}

export function mayRestart(slot: Slot, task: Task, service?: Service): boolean {
  return whyNoRestart(slot, task, service) === undefined;
}

/** Counts the slot's restarts of this task's version within the window that ends when the task ended; a window of 0 is unlimited. */
function restartsBefore(slot: Slot, task: Task, windowMs: number): number {
  const endMs = changedMs(task);
  const sinceMs = windowMs > 0 ? endMs - windowMs : Number.NEGATIVE_INFINITY;
  return restarts(slot, task).filter(({ replacement }) => {
    const atMs = createdMs(replacement);
    return atMs > sinceMs && (windowMs === 0 || atMs <= endMs);
  }).length;
}

/** A restart attempt: a task that ended by itself, and the task that was created to replace it. */
export interface Restart {
  readonly ended: Task;
  readonly replacement: Task;
}

/**
 * Lists the restarts of a task's version in its slot since an update last created a task there, oldest first. Replacements of tasks that were
 * removed, were ended from outside or lost their node are not restarts.
 */
export function restarts(slot: Slot, task: Task): readonly Restart[] {
  let found: Restart[] = [];
  let before: Task | undefined;
  for (const one of slot.tasks) {
    if (one.specVersion?.index !== task.specVersion?.index || one.desiredState === TaskState.REMOVE) continue;
    if (one.jobIteration?.index !== task.jobIteration?.index) continue;
    if (isMadeByUpdate(one)) found = [];
    else if (before && endedByItself(before)) found.push({ ended: before, replacement: one });
    before = one;
  }
  return found;
}

/** Starts a task that waits in READY, once its time has come and its predecessors have stopped. */
export function startWhenDue(slot: Slot, task: Task, context: ClusterContext): Outcome {
  const earliestMs = startDueMs(slot, task, context);
  if (context.nowMs < earliestMs) {
    const taskId = predecessors(slot, task).at(-1)!.id;
    const delayMs = Math.round((earliestMs - createdMs(task)) / 100) * 100;
    return waits(task, earliestMs, context, { kind: "restart-delay", delayMs, taskId });
  }
  const rival = slot.tasks.find(
    (other) => other !== task && !isOver(other) && mustEndFirst(slot, other, task, context),
  );
  if (rival) return waits(task, undefined, context, waitsForEnd(rival, context));
  const before = predecessors(slot, task).filter((old) => isAwaited(old, context));
  const lender = before.find((old) => holdsWhatItNeeds(old, task));
  if (lender) return waits(task, undefined, context, waitsFor(lender));
  const stopMs = (old: Task) => drainAllowanceMs(old, context.drainTimeoutMs) + stopGraceMs(old.spec);
  const timeoutMs = Math.max(OLD_TASK_TIMEOUT_MS, ...before.map((old) => stopMs(old) + STOP_REPORT_MS));
  // A successor may have been created long before the old task was told to stop, which was that task's last change.
  const toldMs =
    startsAfter(task) === undefined ? [] : before.map(({ meta }) => Math.floor(timestampMs(meta?.updatedAt)));
  const latestMs = Math.max(earliestMs, ...toldMs) + timeoutMs;
  if (before.length > 0 && context.nowMs < latestMs) {
    return waits(task, latestMs, context, waitsFor(before[0]!));
  }
  return { steps: [[desire(task.id, task.jobIteration ? TaskState.COMPLETE : TaskState.RUNNING)]] };
}

/** Whether a task waits for another one of its slot without a time limit. */
function mustEndFirst(slot: Slot, other: Task, task: Task, context: ClusterContext): boolean {
  if (isExclusive(slot, context) || shareHostname(task, other)) return true;
  if (!context.volumes?.hasServer) return false;
  return other.nodeId === task.nodeId || nodeCondition(other, context) === "suitable" || isAwaited(other, context);
}

/** When a task in READY may start, ms since 1970. */
export function startDueMs(slot: Slot, task: Task, context: ClusterContext): number {
  // Creation times have microseconds, which are cut off because they are not worth waiting for.
  return Math.floor(createdMs(task)) + startDelayMs(slot, task, context);
}

/**
 * How long a task waits before it starts. One that replaces a task that ended by itself or from outside waits; one that follows an update or a lost
 * node does not.
 */
function startDelayMs(slot: Slot, task: Task, context: ClusterContext): number {
  const before = predecessors(slot, task).at(-1);
  if (!before || !haveSameSpec(before, task)) return 0;
  if (before.nodeId !== "" && isDrained(context.node(before.nodeId))) return 0;
  const { delayMs } = restartRules(task.spec);
  if (endedFromOutside(before)) return Math.max(delayMs, MIN_OUTSIDE_DELAY_MS);
  return endedByItself(before) && !isMadeByUpdate(task) ? delayMs : 0;
}

/** Whether the task's end says nothing about its program: it was ended from outside, or its node was lost. */
export function wasInterrupted(task: Task): boolean {
  return stateOf(task) === TaskState.ORPHANED || endedFromOutside(task) || endedWithOwner(task);
}

/** A sidecar that was stopped with its owner has not ended by itself. */
function endedWithOwner(task: Task): boolean {
  return stateOf(task) === TaskState.SHUTDOWN && ownerTaskId(task) !== undefined;
}

/** Whether the task was placed on the strength of an old one's ports or reservations, which the node cannot give to both. */
function holdsWhatItNeeds(old: Task, task: Task): boolean {
  if (startsAfter(task) !== old.id || task.nodeId !== old.nodeId) return false;
  const { nanoCpus, memoryBytes, hostPorts } = demandOf(old);
  return nanoCpus + memoryBytes + hostPorts.length + old.assignedGenericResources.length > 0;
}

/** Whether the task ended by itself, and not from outside or because it was removed or evicted from its node. */
function endedByItself(task: Task): boolean {
  if (task.desiredState === TaskState.REMOVE || evictionReason(task) !== undefined || endedFromOutside(task))
    return false;
  return hasEndedByItself(task);
}

/** Whether a replacement waits for the old task to stop. It does not when the old task is still meant to run; both run for a while then. */
function isAwaited(old: Task, context: ClusterContext): boolean {
  if (isOver(old) || isWanted(old)) return false;
  if (old.nodeId === "") return true;
  const node = context.node(old.nodeId);
  // A lost node does not report when its tasks stop.
  if (isNodeLost(node) && !isDrained(node)) return false;
  // A container that has not started cannot start without an engine.
  return !(stateOf(old) < TaskState.RUNNING && node && lacksEngine(old, node));
}

/** Explains a wait that has no time limit: only the old task's node, or the operator, can say that it has ended. */
function waitsForEnd(old: Task, context: ClusterContext): TaskStep {
  const node = context.node(old.nodeId);
  if (!node) return waitsFor(old);
  const name = node.description?.hostname || node.id;
  const isDown = node.status?.state === NodeState.DOWN;
  if (!isDown && !lacksEngine(old, node)) return waitsFor(old);
  const why = isDown ? "is down" : "has lost its engine";
  const text = `${why}: if that host is permanently down, run "tsctl node rm --force ${name}"`;
  return { kind: "held", hold: { kind: "lost-predecessor", taskId: old.id, node: name, text } };
}

function waitsFor(old: Task): TaskStep {
  return { kind: "held", hold: { kind: "predecessor", taskId: old.id } };
}

function waits(task: Task, wakeAtMs: number | undefined, context: ClusterContext, step: TaskStep): Outcome {
  const isExplained = stateOf(task) !== TaskState.READY || task.status?.message === writeReport({ step }).message;
  const isShort = wakeAtMs !== undefined && wakeAtMs - context.nowMs < MIN_EXPLAINED_MS;
  if (isExplained || isShort) return { steps: [], wakeAtMs };
  return { steps: [[{ kind: "explain", taskId: task.id, step }]], wakeAtMs };
}
