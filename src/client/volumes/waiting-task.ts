/** Recognizes tasks that wait for a volume or for their predecessor. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";

const FOR_VOLUME = "volume ";
const FOR_TASK = "waits for task ";

/** Returns the cluster's explanation of why it holds a task back; empty for any other task. */
export function whyHeldBack({ status, desiredState }: Task): string {
  if (!status || status.state > TaskState.READY || desiredState > TaskState.COMPLETE) return "";
  return [status.err, status.message].find(isHeldBackReason) ?? "";
}

/** Tells whether a reason is such an explanation. It ends with the commands that help, so it must not be cut. */
export function isHeldBackReason(reason: string): boolean {
  return reason.startsWith(FOR_VOLUME) || reason.startsWith(FOR_TASK);
}
