/** Tells a migration from a server, since no rollback may run an old migration against the present data. */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { RestartPolicy_RestartCondition as Restart, TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import { compareTimes } from "../api/time.js";
import { hasSchedule } from "./schedules/labels.js";
import { isJob } from "./service-spec.js";
import { hasEnded, stateOf } from "./task-states.js";

const isComplete = (task: Task): boolean => stateOf(task) === TaskState.COMPLETE;

/**
 * Whether a write would run the service to its end. Restarts on failure prove nothing, since servers have them too.
 * @param isAwaited whether others wait for it to complete
 * @param tasks those that the caller knows, for a service whose client has told no dependencies
 */
export function isMigration(spec: ServiceSpec, isAwaited: boolean, tasks: readonly Task[] = []): boolean {
  const isOneShot = spec.task?.restart?.condition === Restart.NONE && tasks.some(isComplete);
  return isAwaited || (!hasSchedule(spec) && (isJob(spec) || isOneShot));
}

/** Whether these tasks have finished by themselves, so that a return to them brings back nothing that was serving. */
export function hasRunToEnd(spec: ServiceSpec, tasks: readonly Task[]): boolean {
  if ((spec.task?.restart?.condition ?? Restart.ANY) === Restart.ANY || !tasks.every(hasEnded)) return false;
  // A task that an update has stopped was serving.
  const last = tasks
    .filter((task) => isComplete(task) || stateOf(task) === TaskState.SHUTDOWN)
    .sort((a, b) => compareTimes(b.meta?.createdAt, a.meta?.createdAt))[0];
  return last !== undefined && isComplete(last);
}
