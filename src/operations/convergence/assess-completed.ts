/** Determines the progress of a service that is no job but may run to completion. The module is pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RestartPolicy_RestartCondition as Restart, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { isComposeServer } from "../../model/stacks/runs-once.js";
import { isComplete } from "../../model/task-states.js";
import type { TaskFacts } from "../../model/verdict/facts.js";
import { createdMs, serviceName } from "../objects.js";
import { assess } from "./assess.js";
import { currentTasks, type Progress, type ServiceView, slotKey } from "./view.js";

/**
 * Returns the progress of a service. A task that has completed and is not to be restarted counts as a success, since
 * Compose files run schema migrations that way.
 */
export function progressOf(view: ServiceView): Progress {
  const done = isJob(view.service.spec) || isScheduled(view.service) ? [] : completedSlots(view);
  if (done.length === 0) return assess(view);
  const slots = new Set(done.map(slotKey));
  const tasks = view.tasks.filter((task) => !slots.has(slotKey(task)));
  const rest = assess({ ...view, service: withFewer(view.service, done.length), tasks });
  const wanted = (rest.wanted ?? 0) + done.length;
  const isAllDone = (rest.wanted ?? 0) === 0 && rest.stopping === 0;
  const outcome = isAllDone ? { converged: true } : {};
  const warning = `service ${serviceName(view.service)} has exited with status 0 and is not restarted; the task that exited no longer answers on the service's published port or route; to see why it exited, run "tsctl service logs ${serviceName(view.service)}"`;
  return {
    ...rest,
    completed: done.length,
    wanted,
    ...outcome,
    ...(isComposeServer(view.service.spec) && { warning }),
  };
}

/** Returns what the judge has to know of a service's tasks. */
export function taskFacts(view: ServiceView, { completed, wanted, stopping }: Progress): TaskFacts {
  const facts = { current: currentTasks(view), rollbackWanted: view.rollbackWanted };
  if (!completed || isJob(view.service.spec)) return facts;
  return { ...facts, completed: completed === wanted && stopping === 0 ? "all" : "some" };
}

/** Finds the newest task of each slot that has completed for good. */
function completedSlots({ service, tasks, upToDate }: ServiceView): readonly Task[] {
  const condition = service.spec?.task?.restart?.condition ?? Restart.ANY;
  if (condition === Restart.ANY) return [];
  const newest = new Map<string, Task>();
  for (const task of tasks) {
    const before = newest.get(slotKey(task));
    if (upToDate.has(task.id) && (!before || createdMs(task) > createdMs(before))) newest.set(slotKey(task), task);
  }
  return [...newest.values()].filter((task) => isComplete(task) && task.desiredState < TaskState.REMOVE);
}

/** Returns the service as if the slots that are done were not part of it. */
function withFewer(service: Service, done: number): Service {
  const mode = service.spec?.mode;
  if (!service.spec || mode?.$case !== "replicated") return service;
  const replicas = Math.max(0, mode.value.replicas - done);
  return { ...service, spec: { ...service.spec, mode: { $case: "replicated", value: { replicas } } } };
}
