/**
 * What a node's checks say of a running task. The note is part of the task's status message, before those of the engine and on its ports. Managers of every release keep
 * the message, so its words must not change.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type CheckedTask, whenUnhealthy } from "./readiness-checks.js";

export type Readiness =
  /** The task has no primary check, and gets traffic. */
  | "ready"
  /** It passes its primary check, and gets traffic. */
  | "primary"
  /** It is healthy, but does not pass its primary check, and gets no traffic. */
  | "standby"
  /** It fails its health check, but is left running. {@link whenUnhealthy} says whether it gets traffic. */
  | "unhealthy";

const NOTE = /; (primary|standby|unhealthy)(?=;|$)/;

export function readinessNote(readiness: Readiness): string {
  return readiness === "ready" ? "" : `; ${readiness}`;
}

export function withoutReadinessNote(message: string): string {
  return message.replace(NOTE, "");
}

/** Returns a message with this note in place of the one that it has. */
export function withReadinessNote(message: string, readiness: Readiness): string {
  return withoutReadinessNote(message).replace(/(?=;|$)/, readinessNote(readiness));
}

/** Begins the error of a standby whose primary check gives no answer. */
export const PRIMARY_FAULT = "task: the primary check ";

/** The error of a standby that passes its check. To earlier releases it is one more fault of that check. */
export const SUPERSEDED = `${PRIMARY_FAULT}passes, but another task has taken its place`;

export function isSuperseded(task: Pick<Task, "status">): boolean {
  return readinessOf(task) === "standby" && task.status?.err === SUPERSEDED;
}

const UNHEALTHY = "task: unhealthy: ";

/** Says how the health check has failed; undefined for a task that is not unhealthy. */
export function illnessOf({ status }: Pick<Task, "status">): string | undefined {
  return status?.err.startsWith(UNHEALTHY) ? status.err.slice(UNHEALTHY.length) : undefined;
}

/** Whether the error of a running task only says why it gets no traffic. */
export function isReadinessError(err: string): boolean {
  return err.startsWith(UNHEALTHY) || err.startsWith(PRIMARY_FAULT);
}

export function withoutReadinessError(err: string): string {
  return isReadinessError(err) ? "" : err;
}

/** Returns undefined for a task that does not run. */
export function readinessOf({ status }: Pick<Task, "status">): Readiness | undefined {
  if (status?.state !== TaskState.RUNNING) return undefined;
  return (NOTE.exec(status.message)?.[1] as Readiness | undefined) ?? "ready";
}

/** Returns the readiness that the load balancers know. */
export function balancedAs(task: Pick<Task, "status"> & CheckedTask): Readiness | undefined {
  const readiness = readinessOf(task);
  return readiness === "unhealthy" && whenUnhealthy(task) === "report" ? "ready" : readiness;
}

export function runsWithTraffic(task: Pick<Task, "status"> & CheckedTask): boolean {
  const readiness = balancedAs(task);
  return readiness === "ready" || readiness === "primary";
}
