/** Small questions about a task that its report answers. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasFailed } from "../task-states.js";
import type { Failure } from "./task-failure.js";
import { type PortNote, readReport, usableReport, withoutReadiness } from "./task-report.js";

type Reported = Pick<Task, "status">;

/** The messages without a report, Docker's or stored ones, that say no more than the state of a task without a node. */
const ROUTINE: ReadonlySet<string> = new Set(["", "created", "started", "waits for a node"]);
/** Matches the ids of tasks, containers and endpoints. */
const IDS = /\b(?:[0-9a-z]{25}|[0-9a-f]{12,})\b/g;

export function taskFailure({ status }: Reported): Failure | undefined {
  return readReport(status).failure;
}

/** Whether the task ended because of something that happened to its container, its engine or its host. */
export function endedFromOutside(task: Reported): boolean {
  return hasFailed(task) && taskFailure(task)?.reason === "outside";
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

/** Whether a task has an error that says more than why it gets no traffic. */
export function hasFault({ status }: Reported): boolean {
  return Boolean(status?.err) && withoutReadiness(readReport(status)).failure !== undefined;
}

/** Returns a text that is the same for attempts that fail for the same reason. */
export function failureKey({ status }: Reported): string {
  return (status?.err ?? "").replace(IDS, "");
}

/** Returns undefined unless the task runs, and has silent ports. */
export function portNoteOf({ status }: Reported): PortNote | undefined {
  return status?.state === TaskState.RUNNING ? readReport(status).ports : undefined;
}

/** Returns undefined unless the task runs, and its engine has warned. */
export function engineWarningOf({ status }: Reported): string | undefined {
  return status?.state === TaskState.RUNNING ? readReport(status).engineWarning : undefined;
}

export function conflictNoteOf({ status }: Reported): string | undefined {
  return readReport(status).conflicts;
}

/** Returns the message of a task without a node; empty if it is one that every task has. */
export function remarkOf({ status }: Reported): string {
  const step = status && usableReport(status)?.step;
  return !status || (step ? step.kind === "plain" : ROUTINE.has(status.message)) ? "" : status.message;
}

/** Returns the message of a task that does not run yet if it tells how far a pull is, or how long a restart waits. */
export function progressNoteOf({ status }: Reported): string {
  const { kind } = readReport(status).step;
  return (kind === "progress" || kind === "restart-delay") && status!.state < TaskState.RUNNING ? status!.message : "";
}
