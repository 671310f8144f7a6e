/** Pure functions that select the tasks that need not be kept any longer. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasCompletedForGood } from "../../model/stacks/runs-once.js";
import { keepsVolumes } from "../../model/volumes/replica-volumes.js";
import { containerHolder } from "../task-rules/own-container.js";
import { isOver, isWanted, stateOf } from "../task-rules/task-life.js";
import { lastStartedTask, volumeDonor } from "../task-rules/task-succession.js";
import { restartRules, restarts } from "./restart.js";
import { isOpen, newestTask, type Slot } from "./slot.js";
import { hasFailedIn, isMadeBy, isOnTrialIn } from "./task-marks.js";

const NONE: readonly string[] = [];

/**
 * Selects the tasks of a slot that are to be deleted.
 * @param historyLimit how many tasks a slot keeps, including the current one; a negative limit keeps all
 * @param update the update that is in progress; the tasks that it counts are kept
 * @returns the ids of the tasks to delete
 */
export function reapableTasks(slot: Slot, historyLimit: number, update: string | undefined): readonly string[] {
  const { tasks } = slot;
  if (tasks.length === 1 && tasks[0]!.desiredState < TaskState.REMOVE) return NONE;
  const removed = tasks.filter((task) => isOver(task) && task.desiredState === TaskState.REMOVE).map(({ id }) => id);
  const all = [...removed, ...surplusHistory(slot, historyLimit, update)];
  const holder = all.length > 0 && isOpen(slot) ? containerHolder(tasks) : undefined;
  return holder ? all.filter((id) => id !== holder.id) : all;
}

function surplusHistory(slot: Slot, historyLimit: number, update: string | undefined): readonly string[] {
  const newest = newestTask(slot)!;
  const { maxAttempts } = restartRules(newest.spec);
  // Restart attempts are counted from the task history, so a limit on attempts decides how much history is kept.
  const limit = maxAttempts > 0 ? maxAttempts + 1 : historyLimit;
  // The newest task stays, because it shows that the slot was served. While it waits to start, its predecessor stays too.
  const least = newest.desiredState === TaskState.READY ? 2 : 1;
  if (limit < 0 || slot.tasks.length <= Math.max(limit, least)) return NONE;
  // Tasks that were moved, or that lost their nodes, may lie between those that count.
  const attempts = maxAttempts > 0 ? restarts(slot, newest).slice(-maxAttempts) : [];
  const counted = new Set(attempts.map(({ ended }) => ended));
  // Its container is all that holds the anonymous volumes until the next task has started.
  const donor = keepsVolumes(newest) ? lastStartedTask(slot.tasks) : volumeDonor(slot.tasks);
  // It keeps a rollback from running its version again, however often the next one fails.
  const finished = slot.tasks.findLast((task) => task !== newest && hasCompletedForGood(task));
  return slot.tasks
    .slice(0, slot.tasks.length - Math.max(limit, least))
    .filter((task) => isOver(task) && isPast(task) && task.desiredState !== TaskState.REMOVE && !counted.has(task))
    .filter((task) => update === undefined || !(isMadeBy(task, update) || hasFailedIn(task, update)))
    .filter((task) => task !== donor && task !== finished && !isOnTrialIn(task, update) && !completesSlot(task, newest))
    .map(({ id }) => id);
}

/** Whether the task is the proof that its slot of the job's current run is complete. Without it, the slot would run again. */
function completesSlot(task: Task, newest: Task): boolean {
  const isOfThisRun = task.jobIteration !== undefined && task.jobIteration.index === newest.jobIteration?.index;
  return isOfThisRun && stateOf(task) === TaskState.COMPLETE && stateOf(newest) !== TaskState.COMPLETE;
}

/** Whether the task is history. The finished tasks of a job are as well, because they are not replaced. */
function isPast(task: Task): boolean {
  return !isWanted(task) || task.jobIteration !== undefined;
}

/** Whether the task is orphaned and can be deleted: it belongs to no service, it is over, and its node no longer needs it. */
export function isOrphaned(task: Task): boolean {
  const isForgotten = task.desiredState >= TaskState.SHUTDOWN || stateOf(task) === TaskState.ORPHANED;
  return task.serviceId === "" && isOver(task) && isForgotten;
}
