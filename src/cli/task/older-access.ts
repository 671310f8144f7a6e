import { refusalOf } from "../../model/status/sentence-facts.js";
import { hasStatus } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import { CommandError } from "../failure.js";

/** Rewords the answer of a node or a manager that does not know a call of TaskAccess, and returns other errors as they are. */
export function explainOlder(error: unknown, command: string, taskName: string): unknown {
  if (!hasStatus(error, Status.UNIMPLEMENTED) || !/Task(Access|Capture)/.test(error.message)) return error;
  const who = refusalOf(error, "node-lacks-call") ? `the node of ${taskName} runs` : "a manager runs Docker or";
  return new CommandError(`${who} an older tswarm without ${command}; upgrade it`);
}
