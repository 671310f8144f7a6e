/**
 * The labels that link a task to the one that serves until it is ready to take over. The orchestrator and the scheduler both read them, and they
 * survive a change of leader.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { compareTimes } from "../../api/time.js";
import { isWanted } from "./task-life.js";

/** Holds the id of the predecessor, which stops before this task starts. */
const STARTS_AFTER = "tswarm.starts-after";
/** Holds the id of the predecessor, which stops when this task runs. */
const STARTS_BESIDE = "tswarm.starts-beside";
/** Holds the time since which a running task has had to leave its node. */
export const LEAVING_SINCE = "tswarm.leaving-since";
/** Holds the node that rebalancing moves the task's slot away from. */
export const MOVED_FROM = "tswarm.moved-from";
/** Marks a task that rebalancing created and gave up, so that its predecessor stayed. */
export const MOVE_FAILED = "tswarm.move-failed";
/** Marks a task that was stopped for an operation on a volume, and whose anonymous volumes pass to its replacement on the same node. */
export const PASSES_VOLUMES = "tswarm.passes-volumes";

export function successorLabels(predecessorId: string, stopsFirst: boolean): Readonly<Record<string, string>> {
  return { [stopsFirst ? STARTS_AFTER : STARTS_BESIDE]: predecessorId };
}

/** The task that was running when this one was created to replace it. */
export function predecessorId(task: Task): string | undefined {
  return startsAfter(task) ?? task.annotations?.labels[STARTS_BESIDE];
}

/** The task that stops before this one starts, and on whose resources this one may therefore count. */
export function startsAfter(task: Task): string | undefined {
  return task.annotations?.labels[STARTS_AFTER];
}

/** Since when the task has had to leave its node, in ms since 1970; undefined when it may stay. */
export function leavingSinceMs(task: Task): number | undefined {
  const since = task.annotations?.labels[LEAVING_SINCE];
  return since === undefined ? undefined : Date.parse(since);
}

/** Whether the task is meant to run where it is, and not only until its successor is ready. */
export function isStaying(task: Task): boolean {
  return isWanted(task) && task.annotations?.labels[LEAVING_SINCE] === undefined;
}

/** Finds the task whose anonymous volumes the slot's next task gets: the last one that has started, if it passes them on. */
export function volumeDonor(slot: readonly Task[]): Task | undefined {
  const last = lastStartedTask(slot);
  return last?.annotations?.labels[PASSES_VOLUMES] === undefined ? undefined : last;
}

export function lastStartedTask(slot: readonly Task[]): Task | undefined {
  let last: Task | undefined;
  for (const task of slot) {
    if (task.status?.runtimeStatus && (!last || compareTimes(task.meta?.createdAt, last.meta?.createdAt) >= 0))
      last = task;
  }
  return last;
}

export function isRebalanced(task: Task): boolean {
  return task.annotations?.labels[MOVED_FROM] !== undefined;
}

/** Why a task was stopped by a move, in words that are shown to people. */
export function movedReason(toNodeId: string): string {
  return `moved to rebalance the service: node ${toNodeId} has fewer of its tasks`;
}
