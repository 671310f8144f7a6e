/** What a task's states mean, to the managers and to their clients alike. */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../api/time.js";

export function stateOf(task: Task): TaskState {
  return task.status?.state ?? TaskState.NEW;
}

/** Returns whether the task should run now or soon; a job's task should run until it is complete. */
export function isWanted(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE;
}

/** Returns whether the task has ended on its node. */
export function hasEnded(task: Task): boolean {
  return stateOf(task) > TaskState.RUNNING;
}

/** Returns whether nothing of the task runs or ever will: it has ended, or was cancelled before a node knew of it. */
export function isOver(task: Task): boolean {
  return hasEnded(task) || (!isWanted(task) && stateOf(task) < TaskState.ASSIGNED);
}

export function isComplete(task: Task): boolean {
  return stateOf(task) === TaskState.COMPLETE;
}

/** Returns whether the task has failed, before or after its start. */
export function hasFailed({ status }: Pick<Task, "status">): boolean {
  return status?.state === TaskState.FAILED || status?.state === TaskState.REJECTED;
}

/** Returns whether the task has ended without having been shut down or orphaned. */
export function hasEndedByItself(task: Task): boolean {
  return isComplete(task) || hasFailed(task);
}

/** Returns when an object was created, in milliseconds since 1970; 0 when unknown. */
export function createdMs({ meta }: Pick<Task, "meta">): number {
  return timestampMs(meta?.createdAt);
}

/** When the task entered its state. A manager's timestamp is preferred, because the clocks of agents may be wrong. */
export function changedMs({ status }: Task): number {
  return timestampMs(status?.appliedAt ?? status?.timestamp);
}

/** The exit status of a task that got SIGKILL, as Docker reports it. */
export const KILLED_STATUS = 137;

export function wasKilled({ status }: Task): boolean {
  return status?.runtimeStatus?.value.exitCode === KILLED_STATUS;
}

export function isRunning(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING;
}

export function isRunningWanted(task: Task): boolean {
  return isWanted(task) && isRunning(task);
}

export function isJobDone(task: Task): boolean {
  return task.jobIteration !== undefined && isComplete(task);
}

/** Returns the key of a task's slot: its number, or in a global service the node. */
export function slotKey({ slot, nodeId }: Task): string {
  return slot > 0 ? String(slot) : nodeId;
}
