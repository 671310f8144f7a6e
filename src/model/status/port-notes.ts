/**
 * The note by which a node reports that nothing listens on a published port of a running task. It is part of the task's status message, which managers
 * of every release keep, so its words must not change.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";

/** Each list has ports of the task, such as "80/tcp". */
export interface PortNote {
  /** The targets of published ports on which no program can be reached. */
  readonly silent: readonly string[];
  /** The ports on which programs of the task can be reached. */
  readonly listening: readonly string[];
  /** The silent ports that a program has bound at a loopback address. */
  readonly loopback: readonly string[];
}

/** Ends the name of a silent port on which programs listen over IPv4 only: "80/tcp6". */
export const IPV6_MARK = "6";

/** The limit on the ports of each list, which keeps the status small for a service that publishes a range. */
const MAX_PORTS = 8;
const BEGINNING = "; nothing listens on ";
const LIST = String.raw`(\d+/\w+(?:, \d+/\w+)*)`;
const NOTE = new RegExp(`${BEGINNING}${LIST}(?:; listens on ${LIST})?(?:; only on loopback: ${LIST})?$`);

/** Writes what follows the message: "; nothing listens on 80/tcp; listens on 8080/tcp". */
export function portNoteText({ silent, listening, loopback }: PortNote): string {
  const part = (words: string, ports: readonly string[]) =>
    ports.length > 0 ? words + ports.slice(0, MAX_PORTS).join(", ") : "";
  return part(BEGINNING, silent) + part("; listens on ", listening) + part("; only on loopback: ", loopback);
}

export function withoutPortNote(message: string): string {
  return message.replace(NOTE, "");
}

/** Reads the note of a running task; undefined when it has none. */
export function portNoteOf({ status }: Pick<Task, "status">): PortNote | undefined {
  const found = status?.state === TaskState.RUNNING ? NOTE.exec(status.message) : null;
  if (!found) return undefined;
  const list = (text: string | undefined) => text?.split(", ") ?? [];
  return { silent: list(found[1]), listening: list(found[2]), loopback: list(found[3]) };
}
