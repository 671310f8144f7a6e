/** Says which task has the container in which a project's replica starts again. The functions are pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { compareTimes } from "../../api/time.js";
import { GIVEN_UP_LABEL } from "../../model/labels/task-label.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { isRunningWanted } from "../../model/task-states.js";

/** Whether the task is a replica of `tsctl up`. Each run of a job has a new container. */
export function isProjectReplica(task: Task): boolean {
  return task.serviceId !== "" && task.jobIteration === undefined && hasComposeMeaning(task.serviceAnnotations?.labels);
}

/** Empty until the task has started. */
export function containerIdOf({ status }: Task): string {
  return status?.runtimeStatus?.value.containerId ?? "";
}

/** Finds the task in whose container the slot's replica has run last. It has to stay in the store, or its node removes that container. */
export function containerHolder(slot: readonly Task[]): Task | undefined {
  let last: Task | undefined;
  for (const task of slot) {
    if (!isProjectReplica(task) || containerIdOf(task) === "" || task.annotations?.labels[GIVEN_UP_LABEL]) continue;
    if (!last || !isOlder(task, last)) last = task;
  }
  return last;
}

/** Whether a task that is stopped now has never taken over, because an older task of its slot runs on. */
export function isGivenUp(task: Task, slot: readonly Task[]): boolean {
  const others = slot.filter((one) => containerIdOf(one) !== containerIdOf(task));
  return others.some((one) => one.id !== task.id && isRunningWanted(one) && isOlder(one, task));
}

function isOlder(task: Task, other: Task): boolean {
  return compareTimes(task.meta?.createdAt, other.meta?.createdAt) < 0;
}
