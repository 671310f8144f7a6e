/** Words a failed call of a task's controller for the node's log. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { withPlainEnds } from "../../model/status/failure-reasons.js";
import type { ControllerCall } from "./task-step.js";

type Kind = "fatal" | "temporary";

const NOT_STARTED = { fatal: "cannot start", temporary: "cannot start yet, and tswarmd tries again" };
const OUTCOMES: Readonly<Record<ControllerCall, Readonly<Record<Kind, string>>>> = {
  prepare: NOT_STARTED,
  start: NOT_STARTED,
  wait: { fatal: "has failed", temporary: "cannot be monitored at the moment, and tswarmd tries again" },
  shutdown: { fatal: "could not be stopped", temporary: "could not be stopped yet, and tswarmd tries again" },
};

export function failureLine(task: Task, call: ControllerCall, kind: Kind, error: string): string {
  const label = taskLabel(task);
  const cause = error.startsWith(`${label}: `) ? error.slice(`${label}: `.length) : error;
  const shown = withPlainEnds(withoutValues(cause, task.spec, task.serviceAnnotations?.name));
  const mayBeReplaced = call === "wait" && kind === "fatal" && task.serviceId !== "";
  const outcome = `${OUTCOMES[call][kind]}${mayBeReplaced ? ", and is replaced if its restart policy allows" : ""}`;
  return `task ${label}${label === task.id ? "" : ` (ID ${task.id})`} ${outcome}: ${shown}`;
}
