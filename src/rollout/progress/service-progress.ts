/** Determines the progress of a stack's service, and whether its dependents may start. The module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RestartPolicy_RestartCondition as Restart, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { isComposeServer } from "../../model/stacks/runs-once.js";
import { isUnfinished } from "../../model/updates/last-converged.js";
import { readWorkload } from "../../model/workload.js";
import { progressOf } from "../../operations/convergence/assess-completed.js";
import type { Progress, ServiceView, SlotProgress } from "../../operations/convergence/view.js";
import type { Dependency } from "../stack.js";

export { progressOf };

/** Whether a job or a one-time command has done all its work. A server that has exited has not. */
export function isFinished(view: ServiceView): boolean {
  const { completed = 0, wanted = 0 } = progressOf(view);
  return completed > 0 && completed >= wanted && !isScheduled(view.service) && !isComposeServer(view.service.spec);
}

/** Whether a drain or a lost node has ended a service that is never restarted. Its tasks report no failure then. */
export function wasStopped({ service, tasks, upToDate }: ServiceView, progress: Progress): boolean {
  if (service.spec?.task?.restart?.condition !== Restart.NONE || isUnfinished(service)) return false;
  if (progress.converged || progress.completed || progress.slots.length > 0) return false;
  return tasks.some(({ id, desiredState }) => upToDate.has(id) && desiredState === TaskState.SHUTDOWN);
}

/** Returns whether a service meets a `depends_on` condition. */
export function isConditionMet(condition: Dependency["condition"], service: Service, progress: Progress): boolean {
  const { wanted, running, completed = 0, surplus = 0, slots } = progress;
  if (wanted === undefined) return false;
  if (condition === "completed") return completed >= wanted;
  // A task with a health check runs only once it is healthy. Before that, it starts.
  const hasCheck = (readWorkload(service.spec?.task).settings.healthcheck?.test.length ?? 0) > 0;
  const isCompose = hasComposeMeaning(service.spec?.annotations?.labels);
  const starting = slots.filter(
    (slot) => slot.state === TaskState.STARTING && (isCompose ? slot.hasProcess : hasCheck),
  );
  const begun = condition === "started" ? running + starting.length : running;
  return begun + completed + surplus >= wanted;
}

/** Whether the pre-start steps of a service's present version have passed. Until then that version gets no task. */
export function hasPassedSteps({ tasks, upToDate }: ServiceView, { step, converged }: Progress): boolean {
  return step === undefined && (converged || tasks.some(({ id }) => upToDate.has(id)));
}

/** Whether a service is on its way, so that waiting for it ends. One that no node suits may stay pending for ever. */
export function isStarting(progress: Progress): boolean {
  return !progress.converged && whyPending(progress) === undefined;
}

/** Returns why a service has tasks that cannot start, while it has none that is on its way; otherwise undefined. */
export function whyPending({ slots, wanted, stopping, step, completed }: Progress): string | undefined {
  if (stopping > 0 || step !== undefined) return undefined;
  if (wanted === undefined) return "it has no task on any node";
  // A job's running task ends, and may make room for the next.
  const settled = completed === undefined ? TaskState.RUNNING : TaskState.COMPLETE;
  const open = slots.filter(({ state }) => state !== undefined && state < settled);
  return open.every(isHeld) ? open[0]?.reason : undefined;
}

/** Whether the cluster has said why it does not start the slot's task. */
function isHeld({ state = TaskState.NEW, reason, reasonKind }: SlotProgress): boolean {
  return reasonKind ? reasonKind === "hold" : state <= TaskState.PENDING && reason !== "";
}
