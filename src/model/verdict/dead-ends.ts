/** The judge's rules for a version that will not converge, whatever time it gets. The module is pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isScheduled } from "../schedules/labels.js";
import { isJob } from "../service-spec.js";
import { isStoppedByUser } from "../stacks/user-stop.js";
import { whyNotRestarted } from "../status/task-facts.js";
import { taskRefusal } from "../status/task-report.js";
import { createdMs, isComplete, isRunning, slotKey, stateOf } from "../task-states.js";
import { isPaused, isUpdating } from "../updates/last-converged.js";
import type { TaskFacts } from "./facts.js";
import { LIMITS } from "./limits.js";
import type { Cause } from "./verdict.js";

/** Counts only what the cluster has decided, or has reported several times. */
export function deadEnd(service: Service, { current, rollbackWanted, completed }: TaskFacts): Cause | undefined {
  // An update takes a task that ends soon for a failure, but nothing is left to be done once all tasks have completed.
  if (isScheduled(service) || isStoppedByUser(service.spec) || completed === "all") return undefined;
  if (!isJob(service.spec)) {
    const state = service.updateStatus?.state;
    if (isPaused(service) || (state === UpdateState.ROLLBACK_COMPLETED && !rollbackWanted))
      return { kind: "update-ended" };
    // Failing tasks are the updater's facts.
    if (isUpdating(service)) return state === UpdateState.UPDATING ? missingPrivilege(current) : undefined;
  }
  const kept = current.filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  for (const inSlot of Map.groupBy(kept, slotKey).values()) {
    const newestFirst = inSlot.sort((a, b) => createdMs(b) - createdMs(a));
    const cause = completed && isComplete(newestFirst[0]!) ? undefined : deadEndOfSlot(newestFirst);
    if (cause) return cause;
  }
  return undefined;
}

/** Only an operator can allow a privilege, whereas an engine may come back. */
function missingPrivilege(tasks: readonly Task[]): Cause | undefined {
  const refused = tasks.find((task) => task.desiredState <= TaskState.RUNNING && adviceOf(task) === "not-allowed");
  return refused && { kind: "not-allowed", taskId: refused.id };
}

/** @param tasks the tasks of the slot, the newest first */
function deadEndOfSlot(tasks: readonly Task[]): Cause | undefined {
  const newest = tasks[0]!;
  const taskId = newest.id;
  if (whyNotRestarted(newest) !== undefined) return { kind: "not-restarted", taskId };
  // A task of a job is meant to complete.
  if (isComplete(newest) && newest.desiredState > TaskState.COMPLETE && !newest.jobIteration)
    return { kind: "exited", taskId };
  const advice = adviceOf(newest);
  if (advice === "no-runtime" || advice === "not-allowed") return { kind: "no-node", taskId };
  const rejected = tasks.filter((task) => stateOf(task) === TaskState.REJECTED).slice(0, LIMITS.rejections);
  if (rejected.length < LIMITS.rejections || tasks.some(isRunning)) return undefined;
  const last = rejected[0]!;
  const hasSameError = rejected.every(({ status }) => status?.err === last.status?.err);
  return hasSameError ? { kind: "rejected", taskId: last.id, count: rejected.length } : undefined;
}

function adviceOf(task: Task): string | undefined {
  return stateOf(task) === TaskState.PENDING ? taskRefusal(task.status).advice?.kind : undefined;
}
