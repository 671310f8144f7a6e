/** The note in a running task's status message by which its node names conflicts. Its words must not change. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";

const BEGINNING = "; kept the application's version of ";
const MAX_PATHS = 3;
const MAX_PATH_LENGTH = 120;

/** Adds the note to a message that has no other note yet. */
export function withConflictNote(message: string, paths: readonly string[] = []): string {
  if (paths.length === 0 || message.includes(BEGINNING)) return message;
  const named = paths.slice(0, MAX_PATHS).map((path) => path.slice(-MAX_PATH_LENGTH).replace(/[;\p{C}]/gu, "?"));
  const rest = paths.length > MAX_PATHS ? ` and ${paths.length - MAX_PATHS} more` : "";
  return message + BEGINNING + named.join(", ") + rest;
}

/** Returns the paths that the note names, as text; undefined when there is none. */
export function conflictNoteOf({ status }: Pick<Task, "status">): string | undefined {
  return status?.message.split(BEGINNING)[1]?.split(";")[0];
}
