import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { findNode, nodeName } from "../../client/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { removeAction } from "../remove.js";

/** Implements `tsctl node rm NODE…`. */
export const removeNodes = removeAction(async (connection, argument, flags) => {
  const node = await findNode(connection, argument);
  await connection.call(ControlService.removeNode, { nodeId: node.id, force: flags.force === true });
  return { id: node.id, name: nodeName(node) };
});

/** Defines `tsctl node rm` and its flags. */
export const NODE_RM_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("-f, --force", "also nodes that are not down, and managers that cannot be demoted any more");
  },
  run: removeNodes,
};
