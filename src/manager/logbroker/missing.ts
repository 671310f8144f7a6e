/** These functions describe which logs could not be retrieved. The module is pure. */
import { status } from "@grpc/grpc-js";
import { StatusError } from "../../api/status-error.js";

/** Only a few tasks are named, so that the message stays one readable line. */
const MAX_NAMED = 5;

/** Returns a text such as "logs of web.1, web.2 and 3 more tasks are missing". */
export function missingText(node: string, reason: string, tasks: readonly string[]): string {
  if (tasks.length === 0) return `node ${node} ${reason}`;
  const named = tasks.slice(0, MAX_NAMED).join(", ");
  const more = tasks.length - MAX_NAMED;
  return `node ${node} ${reason}: logs of ${named}${more > 0 ? ` and ${more} more task${more > 1 ? "s" : ""}` : ""} are missing`;
}

/** Returns the reason why a task without a node has no logs. */
export function unplacedText(name: string, id: string): string {
  return `task ${name === id ? id : `${name} (${id})`} has not been scheduled`;
}

/** Returns the status with which an incomplete stream ends: SwarmKit's words and code, as its clients show them. */
export function incomplete(reasons: readonly string[]): StatusError | undefined {
  if (reasons.length === 0) return undefined;
  return new StatusError(
    status.UNKNOWN,
    `warning: incomplete log stream. some logs could not be retrieved for the following reasons: ${reasons.join(", ")}`,
  );
}
