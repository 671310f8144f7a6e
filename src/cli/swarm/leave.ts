import { LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";

/** Implements `tsctl leave`. */
export const leave: Action = async (invocation) => {
  const { settings, flags, terminal } = invocation;
  const node = await invocation.connectNode();
  const { nodeId } = await node.call(LocalNodeService.info, {});
  await node.call(LocalNodeService.leave, { force: flags.force === true }, settings.longTimeoutMs);
  if (settings.format === "json") printJson(invocation, { nodeId });
  else terminal.write("Node left the swarm.\n");
};

/** Defines `tsctl leave` and its flags. */
export const LEAVE_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("-f, --force", "Force a manager to leave, even if the swarm depends on it");
  },
  run: leave,
};
