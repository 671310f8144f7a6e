import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import type { CommandDefinition } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { forEachArgument } from "../inspect.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { findVolume, NoSuchVolumeError, nodesToAsk } from "./find-volumes.js";

/** Implements `tsctl volume rm VOLUME…`. */
const removeVolumes: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const node = flags.value("--node", nonEmpty);
  const connection = await invocation.connect();
  const nodes = await nodesToAsk(connection, node);
  const removed: { id: string; name: string }[] = [];
  const failed = await forEachArgument(invocation, async (name) => {
    try {
      const { nodeId } = await findVolume(connection, nodes, name, "remove");
      await connection.call(VolumeAccessService.remove, { nodeId, name });
    } catch (error) {
      // As in docker, --force accepts that the volume does not exist.
      if (!(error instanceof NoSuchVolumeError) || !flags.isSet("--force")) throw error;
    }
    removed.push({ id: name, name });
  });
  printChanged(invocation, removed, "name");
  return failed ? ExitCode.failure : ExitCode.success;
};

/** Defines `tsctl volume rm` and its flags. */
export const VOLUME_RM_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--node <node>", "the node that has them, where several have volumes of these names")
      .option("-f, --force", "do not fail for those that are not there");
  },
  run: removeVolumes,
};
