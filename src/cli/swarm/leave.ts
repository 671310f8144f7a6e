import { LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import { firstFew } from "../../model/text/format.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";

const MAX_NAMED = 10;

/** Implements `tsctl leave`. */
export const leave: Action = async (invocation) => {
  const { settings, flags, terminal } = invocation;
  const node = await invocation.connectNode();
  const { nodeId } = await node.call(LocalNodeService.info, {});
  const request = { force: flags.force === true };
  const { leftVolumes } = await node.call(LocalNodeService.leave, request, settings.longTimeoutMs);
  if (settings.format === "json") printJson(invocation, { nodeId });
  else terminal.write("Node left the swarm.\n");
  if (leftVolumes?.names.length) printWarnings(terminal, [volumesWarning(leftVolumes.names)]);
};

function volumesWarning(names: readonly string[]): string {
  const shown = names.map((name) => directoryOf(name) ?? name);
  return `the data of these volumes stays on this host: ${firstFew(shown, MAX_NAMED)}; a service that is pinned to one of these volumes cannot start on another node; to use the data again, join the cluster again, and follow the advice of "tsctl why"`;
}

/** Defines `tsctl leave` and its flags. */
export const LEAVE_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("-f, --force", "Force a manager to leave, even if the swarm depends on it");
  },
  run: leave,
};
