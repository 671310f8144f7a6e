/**
 * The note by which a node passes on what its engine said when it created the container of a running task, mostly that it has discarded a setting.
 * It is part of the task's status message, which managers of every release keep, so its words must not change.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { withoutPortNote } from "./port-notes.js";

const BEGINNING = "; Docker warns: ";
/** The limit keeps the status small. */
const MAX_LENGTH = 600;

/** Adds the note to a message that has no note on ports yet. */
export function withEngineWarning(message: string, warning: string): string {
  return message.includes(BEGINNING) ? message : message + BEGINNING + warning.slice(0, MAX_LENGTH);
}

/** Reads the note of a running task; undefined when it has none. */
export function engineWarningOf({ status }: Pick<Task, "status">): string | undefined {
  return status?.state === TaskState.RUNNING ? withoutPortNote(status.message).split(BEGINNING)[1] : undefined;
}
