import type { Connection } from "../client/connection.js";
import { ExitCode } from "./failure.js";
import { forEachArgument } from "./inspect.js";
import type { Action, Invocation } from "./invocation.js";
import { printChanged } from "./render/list.js";
import type { Terminal } from "./terminal.js";

interface Removed {
  readonly id: string;
  readonly name: string;
}

/**
 * Makes the action of a command that removes each object it is given, and prints those that it has removed.
 * @param remove finds one object by the argument, and removes it
 */
export function removeAction(
  remove: (
    connection: Connection,
    argument: string,
    flags: Invocation["flags"],
    terminal: Terminal,
  ) => Promise<Removed>,
): Action {
  return async (invocation) => {
    const connection = await invocation.connect();
    const removed: Removed[] = [];
    const failed = await forEachArgument(invocation, async (argument) => {
      removed.push(await remove(connection, argument, invocation.flags, invocation.terminal));
    });
    printChanged(invocation, removed, "name");
    return failed ? ExitCode.failure : ExitCode.success;
  };
}
