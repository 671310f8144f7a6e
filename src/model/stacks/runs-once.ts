/** Tells services that run to completion from servers, so that no rollback runs an old schema migration again. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { RestartPolicy_RestartCondition as Restart, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { compareTimes } from "../../api/time.js";
import { HTTP_HOST_LABEL } from "../ingress/http-routes.js";
import { hasSchedule } from "../schedules/labels.js";
import { isJob } from "../service-spec.js";
import { hasEnded, isComplete, stateOf } from "../task-states.js";
import { hasComposeMeaning } from "./compose-meaning.js";

type Version = Partial<Pick<ServiceSpec, "annotations" | "task" | "endpoint">>;

function hasClients({ annotations, endpoint }: Version): boolean {
  return Boolean(endpoint?.ports.length) || annotations?.labels[HTTP_HOST_LABEL] !== undefined;
}

/** Under Compose, servers and one-time commands may both lack `restart`. Only a port or a route tells them apart. */
export function isComposeServer(spec: Version = {}): boolean {
  return hasComposeMeaning(spec.annotations?.labels) && hasClients(spec);
}

/** Whether an exit with 0 is a success of the service's update: nothing restarts the task, and no client misses it. */
export function mayComplete(spec: Version = {}): boolean {
  return (spec.task?.restart?.condition ?? Restart.ANY) !== Restart.ANY && !hasClients(spec);
}

/** Whether the service has done its work when it exits with 0, as under Compose. */
export function mayFinish(spec: Version = {}): boolean {
  return mayComplete(spec) && hasComposeMeaning(spec.annotations?.labels);
}

/** See {@link mayComplete}. A program that was told to stop is never COMPLETE, whatever its exit status. */
export function hasSucceeded(task: Task): boolean {
  if (!isComplete(task) || task.jobIteration) return false;
  return mayComplete({ annotations: task.serviceAnnotations, task: task.spec, endpoint: task.endpoint?.spec });
}

/** See {@link mayFinish}. */
export function hasFinished(task: Task): boolean {
  return hasSucceeded(task) && hasComposeMeaning(task.serviceAnnotations?.labels);
}

/** Whether an earlier version of a service has run to its end, so that a return to it would repeat its work. */
export function wouldRunAgain(
  { spec, specVersion }: Pick<Service, "spec" | "specVersion">,
  tasks: readonly Task[],
): boolean {
  // A version that replaces no task has those of the one before.
  const upTo = (index: number) => tasks.filter((task) => versionOf(task) <= index);
  const own = upTo(specVersion?.index ?? 0);
  // If the history has lost the version's tasks, the oldest version that is left shows what kind of service this is.
  const [oldest = 0, next] = [...new Set(tasks.map(versionOf))].sort((a, b) => a - b);
  const known = own.length === 0 && next !== undefined ? upTo(oldest) : own;
  return !hasClients(spec!) && !hasSchedule(spec!) && hasRunToEnd(spec!, known);
}

function versionOf({ specVersion }: Task): number {
  return specVersion?.index ?? 0;
}

/** Whether a task has completed, and is not restarted for that. */
export function hasCompletedForGood(task: Task): boolean {
  return (
    isComplete(task) &&
    (task.jobIteration !== undefined || (task.spec?.restart?.condition ?? Restart.ANY) !== Restart.ANY)
  );
}

/**
 * Whether a write would run the service to its end. Restarts on failure prove nothing, since servers have them too.
 * @param isAwaited whether others wait for it to complete
 * @param tasks those that the caller knows, for a service whose client has told no dependencies
 */
export function runsToCompletion(spec: ServiceSpec, isAwaited: boolean, tasks: readonly Task[] = []): boolean {
  const isOneShot = (spec.task?.restart?.condition === Restart.NONE || mayFinish(spec)) && tasks.some(isComplete);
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
