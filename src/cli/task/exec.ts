/** Implements `tsctl exec TASK COMMAND…`. */

import { TASK_ACCESS } from "../../api/access-services.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import type { CommandDefinition } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { parseWhole } from "../values/amount.js";
import { addCommandFlags, followCommand, readCommand } from "./remote-command.js";
import { findAnyTask } from "./running.js";

export { readStdioMode } from "./remote-command.js";

const execInTask: Action = async (given) => {
  const invocation = asCompose(given);
  const flags = new FlagReader(invocation.flags);
  if (flags.has("--image"))
    flags.refuse(
      ["--detach"],
      "the container that --image starts cannot run in the background, because it ends when tsctl exits; leave out --detach or --image",
    );
  if (flags.has("--image")) return (await import("./toolbox.js")).runToolbox(invocation);
  if (flags.isSet("--with-registry-auth")) throw new UsageError("--with-registry-auth needs --image");
  const command = readCommand(invocation, "tsctl exec TASK COMMAND [ARG…]");
  const connection = await invocation.connect();
  const argument = invocation.args[0] ?? "";
  const task = await findAnyTask(connection, argument, invocation.terminal.writeError);
  const { id: taskId, nodeId } = task;
  if (flags.isSet("--detach")) {
    await connection.call(TASK_ACCESS.execDetached, { nodeId, begin: { ...command, taskId } });
    return undefined;
  }
  if (invocation.terminal.isScreen) await tellOfEdits(invocation, task);
  const call = await connection.exchange(TASK_ACCESS.exec);
  return await followCommand(call, nodeId, { ...command, taskId }, invocation.terminal);
};

/** Compose's `--index 2 web` is `web.2`, and its --no-TTY is --no-tty. @throws UsageError */
function asCompose({ args, flags, ...invocation }: Invocation): Invocation {
  const index = new FlagReader(flags).value("--index", (text, flag) => parseWhole(text, flag, 1));
  return {
    ...invocation,
    args: index ? args.with(0, `${args[0]}.${index}`) : args,
    flags: flags.TTY === false ? { ...flags, tty: false } : flags,
  };
}

/** Under Compose, a command such as `nginx -s reload` would read the edited files. */
async function tellOfEdits(invocation: Invocation, { serviceAnnotations, spec }: Task): Promise<void> {
  const { name = "", labels = {} } = serviceAnnotations ?? {};
  if (!hasComposeMeaning(labels)) return;
  const { tellOfEditedFiles } = await import("../up/edited-files.js");
  await tellOfEditedFiles({ ...invocation, flags: {} }, labels[STACK_LABEL] ?? "", new Map([[name, spec]]));
}

/** Defines `tsctl exec` and its flags. */
export const EXEC_COMMAND: CommandDefinition = {
  configure(command) {
    addCommandFlags(command)
      .option("--no-TTY", "The same as --no-tty")
      .option("-d, --detach", "Run the command in the background, and drop its output")
      .option("--index <replica>", "Use this replica of the service, as SERVICE.SLOT does")
      .option(
        "--image <image>",
        "Run the command in a debug container of this image, which shares the task's network and processes",
      )
      .option("--with-registry-auth", "Send the credentials from docker login for --image to the node");
  },
  helpText: `
TASK is an ID, an ID prefix, SERVICE.SLOT, or a SERVICE, which stands for any of its running tasks. Flags must come before TASK. Piped input is forwarded to the command; use </dev/null to prevent that.

With --image, the task needs no shell or tools. The user, the working directory and the default COMMAND are then the image's, and the task's files are in /proc/1/root.

The exit status is that of the command: 126 if it cannot be executed, 127 if it is not found, 128+N if signal N killed it.

Examples:
  tsctl exec web.1 bash
  tsctl exec -u root web.1 cat /etc/hosts
  tsctl exec --image nicolaka/netshoot web.1
  tar c . | tsctl exec web.1 tar x -C /tmp`,
  run: execInTask,
};
