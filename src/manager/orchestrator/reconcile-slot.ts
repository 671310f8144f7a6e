/** Keeps one slot occupied: replaces tasks that ended, starts tasks that wait, and stops surplus ones. The functions are pure. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { seriesLabels } from "../../model/failure-series.js";
import { preStopRequest } from "../../model/hooks/early-pre-stop.js";
import { EVICTED_LABEL, NOT_RESTARTED_LABEL } from "../../model/labels/task-label.js";
import { hasSucceeded } from "../../model/stacks/runs-once.js";
import { plainStep } from "../../model/status/task-report.js";
import { isJobDone } from "../../model/task-states.js";
import { hasEnded, isOver, isWanted, stateOf } from "../task-rules/task-life.js";
import {
  isRebalanced,
  LEAVING_SINCE,
  leavingSinceMs,
  MOVE_FAILED,
  movedReason,
  predecessorId,
  startsAfter,
  successorLabels,
} from "../task-rules/task-succession.js";
import { type Action, desire, type Labels, NOTHING, type Outcome } from "./action.js";
import {
  isPrepared,
  isServing,
  isUnprepared,
  lostPredecessor,
  needsAddressOf,
  patienceEndsMs,
  stopsFirst,
} from "./handover.js";
import { isUp, nodeCondition, silentPortCount } from "./node-condition.js";
import { awaitPreStop, requestPreStop } from "./pre-stop-gate.js";
import {
  mayRestart,
  RESTART_NO,
  startDueMs,
  startWhenDue,
  wasInterrupted,
  whyNoAttempts,
  whyNoRestart,
} from "./restart.js";
import { type ClusterContext, createdMs, isExclusive, isSerial, newestTask, type Slot, wantedTasks } from "./slot.js";
import { excusedIn, failedIn, isMadeBy, madeBy } from "./task-marks.js";
import type { UpdateSettings } from "./update-settings.js";

/** What must be known of a service to keep its slots occupied. */
export interface SlotRules {
  readonly service?: Service;
  /** Whether a task is what the service asks for now. */
  isClean(task: Task): boolean;
  /** The update that is in progress, if there is one. */
  readonly update: string | undefined;
  readonly settings: UpdateSettings;
  /** What the end of a task means for this update; undefined for nothing. */
  meaningOfEnd(slot: Slot, task: Task): "failed" | "excused" | undefined;
}

/**
 * Reconciles one slot.
 * @returns the steps that keep the slot occupied; none for a slot that its restart policy leaves as it is
 */
export function reconcileSlot(slot: Slot, rules: SlotRules, context: ClusterContext): Outcome {
  const wanted = wantedTasks(slot);
  const current = wanted.at(-1);
  // A task that was told to stop may complete all the same. Its slot then counts as complete, so its replacement must not run.
  const done =
    wanted.find(isJobDone) ?? slot.tasks.find((task) => isJobDone(task) && task.desiredState < TaskState.REMOVE);
  if (done) return oneStep(wanted.filter((task) => task !== done).map(stop));
  if (!current) return revive(slot, rules, context);
  // A node that was away must not make its task hand over to a successor that has been given up since.
  const asked = wanted.find((task) => (preStopRequest(task) ?? current.id) !== current.id);
  const own =
    wanted.length === 1
      ? reconcileCurrentTask(slot, current, rules, context)
      : reconcileSeveral(slot, wanted.slice(0, -1), current, rules, context);
  const outcome = asked ? after([requestPreStop(asked, undefined)], own) : own;
  const staying = wanted.find((task) => leavingSinceMs(task) !== undefined && isUp(task, context));
  return staying ? after([markLeaving(staying, undefined)], outcome) : outcome;
}

/** Handles a slot in which older tasks are still meant to run beside the current one. */
function reconcileSeveral(
  slot: Slot,
  older: readonly Task[],
  current: Task,
  rules: SlotRules,
  context: ClusterContext,
): Outcome {
  const serves = (task: Task) => isServing(slot, task, rules.settings.order, context);
  // Older tasks that have ended or have to leave their node at once no longer count; those on silent nodes may come back.
  const isCurrentLost = stateOf(current) === TaskState.RUNNING && nodeCondition(current, context) === "unreachable";
  // Of several tasks on silent nodes, the newest stays.
  const alive = older.filter((task) => {
    const condition = nodeCondition(task, context);
    return (
      !hasEnded(task) && (condition === "suitable" || serves(task) || (condition === "unreachable" && !isCurrentLost))
    );
  });
  const shutdowns = older.filter((task) => !alive.includes(task)).map(stop);
  const handOver = () => oneStep([...shutdowns, ...alive.flatMap((task) => stopFor(task, current, rules, context))]);
  const silentPorts = (task: Task) => silentPortCount(task, context);
  const isBehind = alive.some((task) => serves(task) && silentPorts(task) < silentPorts(current));
  if (hasSucceeded(current) || (isUp(current, context) && !isBehind)) return handOver();
  // The old task is up, and its replacement is not needed or is out of date itself, as after a rollback or when a node has come back.
  const good = alive.findLast((task) => isUp(task, context) && (rules.isClean(task) || !rules.isClean(current)));
  if (good && !isRebalanced(current)) {
    return oneStep([...shutdowns, ...alive.filter((task) => task !== good).map(stop), stop(current)]);
  }
  if (serves(current) && !isBehind) return handOver();
  const old = alive.findLast(serves);
  if (old) return after(shutdowns, reconcileHandover(slot, old, current, rules, context));
  // The replacement waits for the old task to end, so one that is back but is not to stay has to stop.
  if (current.desiredState === TaskState.READY && isSerial(slot, context)) {
    shutdowns.push(...alive.filter((task) => nodeCondition(task, context) === "suitable").map(stop));
  }
  const silent = alive.findLast((task) => stateOf(task) === TaskState.RUNNING);
  return after(shutdowns, reconcileCurrentTask(slot, current, rules, context, silent));
}

/** Handles a task that serves while its successor gets ready. An update has its own deadline; the others have theirs here. */
function reconcileHandover(slot: Slot, old: Task, next: Task, rules: SlotRules, context: ClusterContext): Outcome {
  const proceed = () => advanceSuccessor(slot, old, next, rules, context);
  if (!isUp(old, context)) {
    // The slot goes to another node in the version that has been serving, not in the one that has failed.
    if (keepsVersion(old, rules, context) && rules.isClean(next) && isUnprepared(next)) {
      return oneStep([stop(next), successor(slot, old, rules, context)]);
    }
    const sinceMs = leavingSinceMs(old);
    if (sinceMs === undefined) return oneStep([markLeaving(old, context.nowMs)]);
    const endsMs = patienceEndsMs(old, next, sinceMs, rules.settings);
    return context.nowMs < endsMs ? wakingBy(endsMs, proceed()) : oneStep([stop(old)]);
  }
  if (!isRebalanced(next)) return proceed();
  const endsMs = patienceEndsMs(old, next, Math.floor(createdMs(next)), rules.settings);
  const hasFailed = hasEnded(next) || nodeCondition(next, context) !== "suitable" || context.nowMs >= endsMs;
  return hasFailed
    ? oneStep([desire(next.id, TaskState.SHUTDOWN, { [MOVE_FAILED]: "true" })])
    : wakingBy(endsMs, proceed());
}

function advanceSuccessor(slot: Slot, old: Task, next: Task, rules: SlotRules, context: ClusterContext): Outcome {
  const isAlive = !hasEnded(next) && nodeCondition(next, context) === "suitable";
  const waitsForOld =
    next.desiredState === TaskState.READY && (startsAfter(next) !== undefined || isSerial(slot, context));
  if (!isAlive || !waitsForOld) return reconcileCurrentTask(slot, next, rules, context, old);
  if (context.nowMs < startDueMs(slot, next, context)) return startWhenDue(slot, next, context);
  // A task without the label cannot count on the old one's resources, and may get no node before that has stopped.
  const isDue = isPrepared(next, context) || startsAfter(next) === undefined;
  // Rebalancing is not worth stopping a task whose successor may find no node.
  const isInTheWay = needsAddressOf(old, next) && !isRebalanced(next);
  return isDue || isInTheWay ? oneStep(stopFor(old, next, rules, context)) : NOTHING;
}

/** Handles a slot without a task that is meant to run: the task was taken away, or the restart policy has given the slot up. */
function revive(slot: Slot, rules: SlotRules, context: ClusterContext): Outcome {
  const newest = newestTask(slot);
  if (!newest || newest.desiredState >= TaskState.REMOVE || !mayRestart(slot, newest, rules.service)) return NOTHING;
  return oneStep([replacementOf(slot, newest, TaskState.READY, rules, context)]);
}

/**
 * Handles the newest task that is meant to run.
 * @param old the task that runs on until this one, or what replaces it, is ready
 */
function reconcileCurrentTask(
  slot: Slot,
  current: Task,
  rules: SlotRules,
  context: ClusterContext,
  old?: Task,
): Outcome {
  const isOldServing = old !== undefined && nodeCondition(old, context) !== "unreachable";
  const lost = isOldServing ? undefined : lostPredecessor(slot, current, context);
  // The new version has failed and does not even get ready, so the slot returns to the one that has been serving.
  if (lost && keepsVersion(lost, rules, context) && rules.isClean(current) && mayRestart(slot, lost)) {
    return oneStep([stop(current), replacementOf(slot, lost, TaskState.READY, rules, context)]);
  }
  const follows = () => {
    const id = old?.id ?? lost?.id;
    return id === undefined ? {} : successorLabels(id, stopsFirst(slot, rules.settings.order, context));
  };
  if (hasEnded(current)) {
    // A task that failed before its own start was due has not waited out its delay. Its replacement is created only then; otherwise its
    // successors would follow each other at once.
    if (current.desiredState === TaskState.READY) {
      const dueMs = startDueMs(slot, current, context);
      if (context.nowMs < dueMs) return { steps: [], wakeAtMs: dueMs };
    }
    return replaceEnded(slot, current, rules, context, follows());
  }
  const condition = nodeCondition(current, context);
  if (condition === "suitable") {
    return current.desiredState === TaskState.READY ? startWhenDue(slot, current, context) : NOTHING;
  }
  // A task that may still run on a silent node stays wanted, so that it is not killed if the node comes back before another one runs.
  if (condition === "unreachable" && stateOf(current) === TaskState.RUNNING) {
    return mayRestart(slot, current) ? oneStep([substitute(slot, current, rules, context)]) : NOTHING;
  }
  if (!mayRestart(slot, current)) return oneStep([stop(current)]);
  // A task that was leaving already has had its successors, and they were given up.
  if (isServing(slot, current, rules.settings.order, context) && leavingSinceMs(current) === undefined) {
    return oneStep([markLeaving(current, context.nowMs), successor(slot, current, rules, context)]);
  }
  const labels = { ...follows(), ...replacementLabels(current, rules) };
  return oneStep([stop(current), replacementOf(slot, current, TaskState.READY, rules, context, labels)]);
}

/** Replaces a task on a silent node. There is nothing to wait for, unless another task of the slot is still stopping, or the slot is exclusive. */
function substitute(slot: Slot, lost: Task, rules: SlotRules, context: ClusterContext): Action {
  const isFree = !isExclusive(slot, context) && slot.tasks.every((task) => task === lost || isOver(task));
  const goal = lost.jobIteration ? TaskState.COMPLETE : TaskState.RUNNING;
  return replacementOf(slot, lost, isFree ? goal : TaskState.READY, rules, context, replacementLabels(lost, rules));
}

/** Creates the task that takes over from one that has to leave its node. */
function successor(slot: Slot, old: Task, rules: SlotRules, context: ClusterContext): Action {
  const waits = stopsFirst(slot, rules.settings.order, context);
  const labels = { ...successorLabels(old.id, waits), ...replacementLabels(old, rules) };
  return replacementOf(slot, old, waits ? TaskState.READY : TaskState.RUNNING, rules, context, labels);
}

/** Replaces a task that has ended, if its restart policy allows. @param labels for its replacement */
function replaceEnded(slot: Slot, current: Task, rules: SlotRules, context: ClusterContext, labels: Labels): Outcome {
  const { update } = rules;
  const end = update === undefined ? undefined : rules.meaningOfEnd(slot, current);
  const mark = end && (end === "failed" ? failedIn : excusedIn)(update!);
  const stopped = desire(current.id, TaskState.SHUTDOWN, mark);
  const reason = whyNoRestart(slot, current, rules.service);
  if (reason === undefined) {
    const inherited = wasInterrupted(current) ? replacementLabels(current, rules) : undefined;
    const isSameVersion = rules.isClean(current) || keepsVersion(current, rules, context);
    const series = isSameVersion ? seriesLabels(current, slot.tasks, context.nowMs) : undefined;
    return oneStep([
      stopped,
      replacementOf(slot, current, TaskState.READY, rules, context, { ...labels, ...inherited, ...series }),
    ]);
  }
  const isUsedUp = reason === whyNoAttempts(slot, current);
  if (stateOf(current) === TaskState.COMPLETE && !isUsedUp) return oneStep([stopped]);
  // The message is lost when the node reports the task's status again; the label stays.
  const marks = isUsedUp || reason === RESTART_NO ? { ...mark, [NOT_RESTARTED_LABEL]: reason } : mark;
  return oneStep([desire(current.id, TaskState.SHUTDOWN, marks, { kind: "not-restarted", reason })]);
}

/** The labels of a replacement. When a task that the update created has lost its node or was ended from outside, its replacement counts as the update's task instead. */
function replacementLabels(task: Task, { update }: SlotRules): Labels | undefined {
  return update !== undefined && isMadeBy(task, update) ? madeBy(update) : undefined;
}

/** Whether the task is replaced by one of its own version, because the update that would replace it is paused. */
function keepsVersion(task: Task, rules: SlotRules, context: ClusterContext): boolean {
  return rules.settings.isPaused === true && !rules.isClean(task) && !context.isObsolete?.(task);
}

/** Whether a task that has to leave its node keeps its version, because the update has yet to reach its slot. */
function awaitsTurn(task: Task, rules: SlotRules, context: ClusterContext): boolean {
  const isUpdating = rules.service?.updateStatus?.state === UpdateState.UPDATING;
  return isUpdating && stateOf(task) === TaskState.RUNNING && !rules.isClean(task) && !context.isObsolete?.(task);
}

type DesiredAtFirst = TaskState.READY | TaskState.RUNNING | TaskState.COMPLETE;

/** Creates a task in the place of another one, outside of an update. */
export function replacementOf(
  slot: Slot,
  task: Task,
  desiredState: DesiredAtFirst,
  rules: SlotRules,
  context: ClusterContext,
  labels?: Labels,
): Action {
  const action = replacement(slot, desiredState, labels);
  const isLike = keepsVersion(task, rules, context) || awaitsTurn(task, rules, context);
  return isLike ? ({ ...action, like: task } as Action) : action;
}

export function replacement(
  slot: Pick<Slot, "number" | "nodeId">,
  desiredState: DesiredAtFirst,
  labels?: Labels,
): Action {
  const hasLabels = labels !== undefined && Object.keys(labels).length > 0;
  return { kind: "create", slot: slot.number, nodeId: slot.nodeId, desiredState, ...(hasLabels ? { labels } : {}) };
}

/** Notes since when a task has had to leave its node. @param sinceMs undefined when it may stay after all */
function markLeaving({ id }: Task, sinceMs: number | undefined): Action {
  return {
    kind: "label",
    taskId: id,
    name: LEAVING_SINCE,
    value: sinceMs === undefined ? undefined : new Date(sinceMs).toISOString(),
  };
}

/** Stops a task whose successor takes over, unless it has to hand over first. */
function stopFor(old: Task, next: Task, rules: SlotRules, context: ClusterContext): readonly Action[] {
  const instead = rules.service && !rules.isClean(old) && awaitPreStop(rules.service, old, next, context);
  if (instead) return instead;
  if (!isRebalanced(next) || predecessorId(next) !== old.id) return [stop(old)];
  const reason = movedReason(next.nodeId);
  return [desire(old.id, TaskState.SHUTDOWN, { [EVICTED_LABEL]: reason }, plainStep(reason))];
}

function after(step: readonly Action[], outcome: Outcome): Outcome {
  return step.length > 0 ? { ...outcome, steps: [step, ...outcome.steps] } : outcome;
}

function wakingBy(atMs: number, outcome: Outcome): Outcome {
  return { ...outcome, wakeAtMs: Math.min(atMs, outcome.wakeAtMs ?? atMs) };
}

/** Stops all tasks of the slot and then deletes them. */
export function removeSlot({ tasks }: Pick<Slot, "tasks">): Outcome {
  const kept = tasks.filter((task) => task.desiredState < TaskState.REMOVE);
  return kept.length > 0 ? oneStep(kept.map(({ id }) => ({ kind: "remove", taskId: id }))) : NOTHING;
}

/** Stops all tasks of the slot but keeps them in its history. */
export function stopSlot({ tasks }: Pick<Slot, "tasks">): Outcome {
  return oneStep(tasks.filter(isWanted).map(stop));
}

export function stop(task: Task): Action {
  return desire(task.id, TaskState.SHUTDOWN);
}

function oneStep(step: readonly Action[]): Outcome {
  return step.length > 0 ? { steps: [step] } : NOTHING;
}
