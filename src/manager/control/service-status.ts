/** The service status says how many tasks of a service run, and how many should, for lists of services. */

import type { ListServiceStatusesResponse_ServiceStatus as ServiceStatus } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { hasFinished, mayFinish } from "../../model/stacks/runs-once.js";
import { isJobDone } from "../../model/task-states.js";
import { countsAsRunning } from "../../model/updates/awaited-checks.js";
import type { StoreReader } from "../../store/tables.js";
import { iterationOf } from "../orchestrator/new-task.js";
import { isOpen, newestTask } from "../orchestrator/slot.js";
import { SlotTable } from "../orchestrator/slot-table.js";
import { isWanted, stateOf } from "../task-rules/task-life.js";

/** Counts the tasks of a service; all counts are zero when the service does not exist. */
export function serviceStatus(serviceId: string, read: StoreReader): ServiceStatus {
  const service = read.get("service", serviceId);
  if (!service) return { serviceId, desiredTasks: 0, runningTasks: 0, completedTasks: 0 };
  if (isScheduled(service)) return scheduledStatus(service, read);
  const iteration = iterationOf(service);
  const tasks = read.find("task", "service", serviceId).filter((task) => isCounted(task, iteration));
  return {
    serviceId,
    desiredTasks: desiredTasks(service, tasks, read),
    runningTasks: tasks.filter((task) => countsAsRunning(task) && isReachable(task, read)).length,
    completedTasks: iteration === undefined ? finishedSlots(service, read) : tasks.filter(isJobDone).length,
  };
}

/** Counts the slots that have done their work, and so lack no task. */
export function finishedSlots({ id, spec }: Pick<Service, "id" | "spec">, read: StoreReader): number {
  if (!mayFinish(spec)) return 0;
  const table = new SlotTable(spec?.mode?.$case === "global");
  for (const task of read.find("task", "service", id)) table.put(task);
  return [...table.slots()].filter((slot) => isOpen(slot) && hasFinished(newestTask(slot)!)).length;
}

/** A scheduled job wants only the tasks of its runs that are under way, and so lacks none between them. */
function scheduledStatus({ id: serviceId, jobStatus }: Service, read: StoreReader): ServiceStatus {
  const tasks = read.find("task", "service", serviceId);
  const live = tasks.filter((task) => isWanted(task) && stateOf(task) <= TaskState.RUNNING);
  const newest = tasks.filter(({ jobIteration }) => jobIteration?.index === jobStatus?.jobIteration?.index);
  return {
    serviceId,
    desiredTasks: live.length,
    runningTasks: live.filter((task) => stateOf(task) === TaskState.RUNNING && isReachable(task, read)).length,
    completedTasks: newest.filter(isJobDone).length,
  };
}

/** Returns whether a task counts; for a job only those of the present run do. */
function isCounted(task: Task, iteration: number | undefined): boolean {
  if (iteration === undefined) return isWanted(task);
  return (task.jobIteration?.index ?? 0) === iteration && (isWanted(task) || isJobDone(task));
}

/**
 * Returns how many tasks should run. For a replicated job that is how many may run at once; for a global job, how many nodes have not completed it
 * yet.
 */
function desiredTasks({ spec }: Service, tasks: readonly Task[], read: StoreReader): number {
  const mode = spec?.mode;
  switch (mode?.$case) {
    case "replicated":
      return mode.value.replicas;
    case "replicatedJob":
      return mode.value.maxConcurrent || mode.value.totalCompletions;
    default:
      // The service cannot run on a node that is down or removed.
      return new Set(tasks.filter((task) => !isJobDone(task) && isReachable(task, read)).map(({ nodeId }) => nodeId))
        .size;
  }
}

/** Returns whether the task's node is up. A task on a node that is down ran when the node was last heard of; nothing more is known. */
function isReachable({ nodeId }: Task, read: StoreReader): boolean {
  const node = read.get("node", nodeId);
  return node !== undefined && node.status?.state !== NodeState.DOWN;
}
