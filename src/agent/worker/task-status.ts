/** Builds the status message of a task. Pure. */

import type { PortStatus, TaskStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { readReport, withoutReadiness, writeReport } from "../../model/status/task-report.js";
import type { StartedTask, TaskExit } from "../runtime/contract.js";
import type { StepStatus } from "./task-step.js";

/** What is known about the task's process so far. */
export interface TaskRuntimeStatus extends StartedTask {
  readonly exitCode: number;
}

export function stepStatus(status: TaskStatus | undefined): StepStatus {
  return { state: status?.state ?? TaskState.NEW, message: status?.message ?? "", err: status?.err ?? "" };
}

export function taskStatus(
  step: StepStatus,
  before: TaskStatus | undefined,
  facts: TaskRuntimeStatus | undefined,
  portStatus: PortStatus | undefined,
  nowMs: number,
): TaskStatus {
  // Lists show the time as that for which the task has been running, which its ports and its readiness do not change.
  const faultIn = (status: TaskStatus | StepStatus | undefined) =>
    writeReport(withoutReadiness(readReport(status))).err;
  const isSameError = faultIn(before) === faultIn(step);
  const isOnlyNote = step.state === TaskState.RUNNING && before?.state === step.state && isSameError;
  const now = { seconds: Math.floor(nowMs / 1000), nanos: Math.round((nowMs % 1000) * 1e6) };
  return {
    timestamp: isOnlyNote ? before.timestamp : now,
    state: step.state,
    message: step.message,
    err: step.err,
    runtimeStatus: facts
      ? {
          $case: "container",
          value: { containerId: facts.containerId ?? "", pid: facts.pid, exitCode: facts.exitCode },
        }
      : before?.runtimeStatus,
    portStatus: portStatus ?? before?.portStatus,
    appliedBy: before?.appliedBy ?? "",
    appliedAt: before?.appliedAt,
  };
}

export function taskRuntimeStatus(status: TaskStatus | undefined): TaskRuntimeStatus | undefined {
  const runtime = status?.runtimeStatus;
  if (!runtime) return undefined;
  const { containerId, pid, exitCode } = runtime.value;
  return { ...(containerId && { containerId }), pid, exitCode };
}

/** Returns SwarmKit's words for a task that failed, with the reason where there is one; undefined for exit code 0. */
export function exitError(exit: TaskExit): string | undefined {
  if (exit.code === 0) return undefined;
  return writeReport({ failure: { kind: "exit", exitStatus: exit.code, detail: exit.message } }).err;
}
