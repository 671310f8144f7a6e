/** Small questions about a task that its report answers. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Failure } from "./task-failure.js";
import { readReport } from "./task-report.js";

type Reported = Pick<Task, "status">;

export function taskFailure({ status }: Reported): Failure | undefined {
  return readReport(status).failure;
}

/** Whether the task ended because of something that happened to its container, its engine or its host. */
export function endedFromOutside(task: Reported): boolean {
  const state = task.status?.state;
  return (state === TaskState.FAILED || state === TaskState.REJECTED) && taskFailure(task)?.reason === "outside";
}

export function isOutOfMemory(task: Reported): boolean {
  const reason = taskFailure(task)?.reason;
  return reason === "out-of-memory" || reason === "probably-out-of-memory";
}

/** Returns undefined unless the task's slot was given up. */
export function whyNotRestarted({ status }: Reported): string | undefined {
  const { step } = readReport(status);
  return step.kind === "not-restarted" ? step.reason : undefined;
}
