/**
 * Marks that the updater sets on tasks, so that they are still known after a change of leader: which update created a task, and whether the task
 * failed in the time in which that counts. Everything else follows from states and times.
 */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { isWanted, stateOf } from "../task-rules/task-life.js";
import type { Labels } from "./action.js";

const MADE_BY = "tswarm.update";
const FAILED_IN = "tswarm.update.failed";
/** Holds the update that has excused the task's crash, and waits for the next task of the slot. */
const EXCUSED_IN = "tswarm.update.excused";
/** Holds the update in which the task's slot has to show that it works, before any slot that serves is replaced. */
export const ON_TRIAL_IN = "tswarm.update.trial";
/** Marks a task that brings back an interrupted one. It holds the version whose update waits for it. */
const RESUMES_BEFORE = "tswarm.update.resumes-before";

/** Identifies the service's last update, whether it is over or not, by the time when it started and the version that it brings. */
export function lastUpdate({ updateStatus, specVersion }: Service): string | undefined {
  if (!updateStatus?.startedAt) return undefined;
  return `${new Date(timestampMs(updateStatus.startedAt)).toISOString()} ${specVersion?.index ?? 0}`;
}

/** Identifies the update that is in progress, if there is one. */
export function updateInProgress(service: Service): string | undefined {
  return isUpdating(service) ? lastUpdate(service) : undefined;
}

export function madeBy(update: string): Labels {
  return { [MADE_BY]: update };
}

export function failedIn(update: string): Labels {
  return { [FAILED_IN]: update };
}

export function excusedIn(update: string): Labels {
  return { [EXCUSED_IN]: update };
}

export function isExcusedIn(task: Task, update: string): boolean {
  return task.annotations?.labels[EXCUSED_IN] === update;
}

export function isMadeBy(task: Task, update: string): boolean {
  return task.annotations?.labels[MADE_BY] === update;
}

export function hasFailedIn(task: Task, update: string): boolean {
  return task.annotations?.labels[FAILED_IN] === update;
}

/** Whether any update created the task. The restarts of such a task are counted anew. */
export function isMadeByUpdate(task: Task): boolean {
  return task.annotations?.labels[MADE_BY] !== undefined;
}

export function hasFailedInUpdate(task: Task): boolean {
  return task.annotations?.labels[FAILED_IN] !== undefined;
}

export function isOnTrialIn(task: Task, update: string | undefined): boolean {
  return update !== undefined && task.annotations?.labels[ON_TRIAL_IN] === update;
}

export function resuming({ specVersion }: Service): Labels {
  return { [RESUMES_BEFORE]: String(specVersion?.index ?? 0) };
}

/** Whether the task is on its way to serve again. A later version does not wait for it, since it may be the repair. */
export function isResuming(task: Task, { specVersion }: Service): boolean {
  const isMarked = task.annotations?.labels[RESUMES_BEFORE] === String(specVersion?.index ?? 0);
  return isMarked && isWanted(task) && stateOf(task) < TaskState.RUNNING;
}
