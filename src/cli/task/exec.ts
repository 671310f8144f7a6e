/** Implements `tsctl exec TASK COMMAND…`. */
import { TASK_ACCESS } from "../../api/access-services.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { fullName } from "../up/short-name.js";
import { addCommandFlags, followCommand, readCommand } from "./remote-command.js";
import { findAnyTask } from "./running.js";

export { readStdioMode } from "./remote-command.js";

const execInTask: Action = async (invocation) => {
  const command = readCommand(invocation, "tsctl exec TASK COMMAND [ARG…]");
  const connection = await invocation.connect();
  const argument = await fullName(invocation, invocation.args[0] ?? "");
  const { id: taskId, nodeId } = await findAnyTask(connection, argument, invocation.terminal.writeError);
  const call = await connection.exchange(TASK_ACCESS.exec);
  return await followCommand(call, nodeId, { ...command, taskId }, invocation.terminal);
};

/** Defines `tsctl exec` and its flags. */
export const EXEC_COMMAND: CommandDefinition = {
  configure: addCommandFlags,
  helpText: `
TASK is an ID, an ID prefix, SERVICE.SLOT, or a SERVICE, which stands for any of its running tasks. Flags must come before TASK. Piped input is forwarded to the command; use </dev/null to prevent that.

The exit status is that of the command: 126 if it cannot be executed, 127 if it is not found, 128+N if signal N killed it.

Examples:
  tsctl exec web.1 bash
  tsctl exec -u root web.1 cat /etc/hosts
  tar c . | tsctl exec web.1 tar x -C /tmp`,
  run: execInTask,
};
