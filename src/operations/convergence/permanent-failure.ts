/**
 * Detects services that will not converge, so that a client can stop waiting. The functions are pure, and count only what the cluster has decided or
 * has reported several times.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { writeAdvice } from "../../model/status/refusal.js";
import { whyNotRestarted } from "../../model/status/task-facts.js";
import { taskRefusal } from "../../model/status/task-report.js";
import { createdMs, taskName } from "../objects.js";
import { type ServiceView, slotKey } from "./view.js";

/** How many rejections with the same error make a slot count as failed. One or two may be transient; each further one delays the report. */
const MAX_REJECTIONS = 3;

/**
 * Looks for a task that asks for a privilege which no node allows. Only an operator can change that, whereas an engine
 * may come back.
 * @returns the scheduler's advice
 */
export function missingPrivilege({ tasks, upToDate }: Pick<ServiceView, "tasks" | "upToDate">): string | undefined {
  return tasks
    .filter(
      ({ id, status, desiredState }) =>
        upToDate.has(id) && status?.state === TaskState.PENDING && desiredState <= TaskState.RUNNING,
    )
    .map(({ status }) => taskRefusal(status).advice)
    .flatMap((advice) => (advice?.kind === "not-allowed" ? writeAdvice(advice) : []))[0];
}

/** Looks for a slot that cannot run. @returns why a slot will not run, or not complete; undefined while it may */
export function permanentFailure({ tasks, upToDate }: Pick<ServiceView, "tasks" | "upToDate">): string | undefined {
  const current = tasks.filter(({ id, desiredState }) => upToDate.has(id) && desiredState < TaskState.REMOVE);
  for (const inSlot of Map.groupBy(current, slotKey).values()) {
    const reason = reasonOf(inSlot.sort((a, b) => createdMs(b) - createdMs(a)));
    if (reason !== undefined) return reason;
  }
  return undefined;
}

/** Returns the reason for one slot. @param tasks the tasks of the slot, the newest first */
function reasonOf(tasks: readonly Task[]): string | undefined {
  const [newest] = tasks;
  const { state = TaskState.NEW, message = "", err = "" } = newest?.status ?? {};
  if (!newest) return undefined;
  if (whyNotRestarted(newest) !== undefined) {
    const how = err || (state === TaskState.COMPLETE ? "exit status 0" : "no error message");
    return `task ${taskName(newest)} ended (${how}) and is ${message}`;
  }
  // A task of a job is meant to complete.
  if (state === TaskState.COMPLETE && newest.desiredState > TaskState.COMPLETE && !newest.jobIteration) {
    return `task ${taskName(newest)} has completed and is not restarted; use mode replicated-job for tasks that run to completion`;
  }
  const advice = state === TaskState.PENDING ? taskRefusal(newest.status).advice : undefined;
  // No node of the cluster, busy or not, could ever run the task.
  if (advice?.kind === "no-runtime" || advice?.kind === "not-allowed") return err;
  const rejected = tasks.filter(({ status }) => status?.state === TaskState.REJECTED).slice(0, MAX_REJECTIONS);
  const [first] = rejected;
  const isPersistent =
    rejected.length === MAX_REJECTIONS && rejected.every(({ status }) => status?.err === first!.status?.err);
  if (!isPersistent || tasks.some(({ status }) => status?.state === TaskState.RUNNING)) return undefined;
  return `task ${taskName(first!)} was rejected ${MAX_REJECTIONS} times: ${first!.status!.err}; the cluster keeps retrying`;
}
