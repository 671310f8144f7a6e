/**
 * The words in which a node reports that a task was ended from outside, and not by its program. SwarmKit's task status has no field for that,
 * so managers recognize the words. Agents of all releases use them, which is why they must not change.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";

export const OUTSIDE_ENDS = {
  containerStopped: "somebody stopped its container",
  containerRemoved: "its container is gone: somebody removed it",
  unitStopped: "somebody stopped its unit",
  processGone: "this node has no trace of the task's process",
  engineStopped: "the Docker Engine stopped and ended its containers: its setting live-restore keeps them",
  hostRestarted: "its host was restarted",
  hostShuttingDown: "its host is shutting down",
} as const;

const REASONS: ReadonlySet<string> = new Set(Object.values(OUTSIDE_ENDS));
/** The reason follows the exit status or the task's name. Text that a program has written, as in a health check, never stands there. */
const REASON = /^(?:task: non-zero exit \(\d+\)|\S+): (.+)$/;
/** The reason of a task that was given up while it waited for its engine. */
const NO_ENGINE = /^the Docker Engine at \S+ does not (?:run|answer): /;

/** The reason of a task whose process has ended unseen by its engine. It begins as {@link NO_ENGINE} requires. */
export function unknownExitText(socketPath: string): string {
  return `the Docker Engine at ${socketPath} does not answer: the process has ended, and its exit status is unknown`;
}

/** Whether the task ended because of something that happened to its container, its engine or its host. */
export function endedFromOutside({ status }: Task): boolean {
  if (status?.state !== TaskState.FAILED && status?.state !== TaskState.REJECTED) return false;
  const reason = REASON.exec(status.err)?.[1] ?? "";
  return REASONS.has(reason) || NO_ENGINE.test(reason);
}
