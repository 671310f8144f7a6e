/** Keeps one slot occupied: replaces tasks that ended, starts tasks that wait, and stops surplus ones. The functions are pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasEnded, isOver, isWanted, stateOf } from "../task-life.js";
import { type Action, desire, type Labels, NOTHING, type Outcome } from "./action.js";
import { isUp, nodeCondition } from "./node-condition.js";
import { mayRestart, startDueMs, startWhenDue, whyNoRestart } from "./restart.js";
import { type ClusterContext, isExclusive, newestTask, type Slot, wantedTasks } from "./slot.js";
import { failedIn, isMadeBy, madeBy } from "./task-marks.js";

/** What must be known of a service to keep its slots occupied. */
export interface SlotRules {
  /** Whether a task is what the service asks for now. */
  isClean(task: Task): boolean;
  /** The update that is in progress, if there is one. */
  readonly update: string | undefined;
  /** Whether a task that this update made and that has ended counts as failed. */
  isFailure(slot: Slot, task: Task): boolean;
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
  if (!current) return revive(slot);
  if (wanted.length === 1) return reconcileCurrentTask(slot, current, rules, context);
  const older = wanted.slice(0, -1);
  // Older tasks that have ended or have to leave their node no longer count; those on silent nodes may come back.
  const isCurrentLost = stateOf(current) === TaskState.RUNNING && nodeCondition(current, context) === "unreachable";
  // Of several tasks on silent nodes, the newest stays.
  const alive = older.filter((task) => {
    const condition = nodeCondition(task, context);
    return !hasEnded(task) && (condition === "suitable" || (condition === "unreachable" && !isCurrentLost));
  });
  const shutdowns = older.filter((task) => !alive.includes(task)).map((task) => desire(task.id, TaskState.SHUTDOWN));
  if (isUp(current, context)) return oneStep([...shutdowns, ...alive.map(stop)]);
  // The old task is up again and matches the specification, so its replacement is not needed.
  const good = alive.findLast((task) => isUp(task, context) && rules.isClean(task));
  if (good) return oneStep([...shutdowns, ...alive.filter((task) => task !== good).map(stop), stop(current)]);
  // The replacement waits for the old task to end, so one that is back but is not to stay has to stop.
  if (current.desiredState === TaskState.READY && isExclusive(slot, context)) {
    shutdowns.push(...alive.filter((task) => nodeCondition(task, context) === "suitable").map(stop));
  }
  const outcome = reconcileCurrentTask(slot, current, rules, context);
  return shutdowns.length > 0 ? { ...outcome, steps: [shutdowns, ...outcome.steps] } : outcome;
}

/** Handles a slot without a task that is meant to run: the task was taken away, or the restart policy has given the slot up. */
function revive(slot: Slot): Outcome {
  const newest = newestTask(slot);
  if (!newest || newest.desiredState >= TaskState.REMOVE || !mayRestart(slot, newest)) return NOTHING;
  return { steps: [[replacement(slot, TaskState.READY)]] };
}

function reconcileCurrentTask(slot: Slot, current: Task, rules: SlotRules, context: ClusterContext): Outcome {
  if (hasEnded(current)) {
    // A task that failed before its own start was due has not waited out its delay. Its replacement is created only then; otherwise its
    // successors would follow each other at once.
    if (current.desiredState === TaskState.READY) {
      const dueMs = startDueMs(slot, current, context);
      if (context.nowMs < dueMs) return { steps: [], wakeAtMs: dueMs };
    }
    return replaceEnded(slot, current, rules);
  }
  const condition = nodeCondition(current, context);
  // A task that may still run on a silent node stays wanted, so that it is not killed if the node comes back before another one runs.
  if (condition === "unreachable" && stateOf(current) === TaskState.RUNNING) {
    return mayRestart(slot, current) ? oneStep([substitute(slot, current, rules, context)]) : NOTHING;
  }
  if (condition !== "suitable") {
    const next = mayRestart(slot, current)
      ? [replacement(slot, TaskState.READY, replacementLabels(current, rules))]
      : [];
    return oneStep([stop(current), ...next]);
  }
  return current.desiredState === TaskState.READY ? startWhenDue(slot, current, context) : NOTHING;
}

/** Replaces a task on a silent node. There is nothing to wait for, unless another task of the slot is still stopping, or the slot is exclusive. */
function substitute(slot: Slot, lost: Task, rules: SlotRules, context: ClusterContext): Action {
  const isFree = !isExclusive(slot, context) && slot.tasks.every((task) => task === lost || isOver(task));
  const goal = lost.jobIteration ? TaskState.COMPLETE : TaskState.RUNNING;
  return replacement(slot, isFree ? goal : TaskState.READY, replacementLabels(lost, rules));
}

function replaceEnded(slot: Slot, current: Task, rules: SlotRules): Outcome {
  const { update } = rules;
  const failed = update !== undefined && rules.isFailure(slot, current) ? failedIn(update) : undefined;
  const stopped = desire(current.id, TaskState.SHUTDOWN, failed);
  const reason = whyNoRestart(slot, current);
  if (reason === undefined) {
    const isLost = stateOf(current) === TaskState.ORPHANED;
    return oneStep([
      stopped,
      replacement(slot, TaskState.READY, isLost ? replacementLabels(current, rules) : undefined),
    ]);
  }
  if (stateOf(current) === TaskState.COMPLETE) return oneStep([stopped]);
  return oneStep([{ ...stopped, message: `not restarted: ${reason}` } as Action]);
}

/** The labels of a replacement. When a task that the update created has lost its node, its replacement counts as the update's task instead. */
function replacementLabels(task: Task, { update }: SlotRules): Labels | undefined {
  return update !== undefined && isMadeBy(task, update) ? madeBy(update) : undefined;
}

export function replacement(
  slot: Pick<Slot, "number" | "nodeId">,
  desiredState: TaskState.READY | TaskState.RUNNING | TaskState.COMPLETE,
  labels?: Labels,
): Action {
  return { kind: "create", slot: slot.number, nodeId: slot.nodeId, desiredState, ...(labels ? { labels } : {}) };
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

function isJobDone(task: Task): boolean {
  return task.jobIteration !== undefined && stateOf(task) === TaskState.COMPLETE;
}
