import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { taskName } from "../../model/labels/task-label.js";
import { hasEnded } from "../../model/task-states.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { volumeNeeds } from "../../model/volumes/volume-needs.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nodesToAsk } from "../../operations/nodes/ask-each-node.js";
import { listTasks } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { changeEach } from "../remove.js";
import { printWarnings } from "../render/warnings.js";
import { findVolume, type LocatedVolume, NoSuchVolumeError } from "./find-volumes.js";

/** Implements `tsctl volume rm VOLUME…`. */
const removeVolumes: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const node = flags.value("--node", nonEmpty);
  const isForced = flags.isSet("--force");
  const connection = await invocation.connect();
  const [nodes, pins] = await Promise.all([nodesToAsk(connection, node), listPins(connection)]);
  const whyNeeded = volumeNeeds(pins);
  return changeEach(invocation, async (name) => {
    try {
      const volume = await findVolume(connection, nodes, name, "remove");
      const reason = isForced ? undefined : whyNeeded(name, volume.nodeId);
      if (reason !== undefined) throw await refusal(connection, volume, reason);
      await connection.call(VolumeAccessService.remove, { nodeId: volume.nodeId, name });
      if (directoryOf(name) !== undefined) {
        printWarnings(invocation.terminal, [
          `the files stay in ${directoryOf(name)} on node ${volume.node}; tswarm never deletes a directory or file of a host`,
        ]);
      }
      if (pins.pins.some((pin) => pin.name === name)) await forgetCopy(invocation, connection, volume);
    } catch (error) {
      // As in docker, --force accepts that the volume does not exist.
      if (!(error instanceof NoSuchVolumeError) || !isForced) throw error;
    }
    return { id: name, name };
  });
};

/** A volume that is mounted is refused in the node's words, because --force does not help there. */
async function refusal(connection: Connection, volume: LocatedVolume, reason: string): Promise<CommandError> {
  const { name, node, nodeId, users } = volume;
  const ended = (await listTasks(connection, { nodeIds: [nodeId] })).filter(hasEnded).map(taskName);
  if (users.some((user) => !ended.includes(user)))
    return new CommandError(`remove ${name}: volume is in use - [${users.join(", ")}]`);
  return new CommandError(
    `volume "${name}" was not removed from node ${node}, because ${reason}; ${directoryOf(name) ? "to make tswarm forget the volume anyway, which keeps its files" : `to delete the volume and its data from node ${node} anyway`}, add --force`,
  );
}

async function forgetCopy({ terminal }: Invocation, connection: Connection, volume: LocatedVolume): Promise<void> {
  const { name, nodeId } = volume;
  try {
    await connection.call(VolumePinsService.forgetCopy, { name, nodeId });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    printWarnings(terminal, [
      `volume ${name} was removed, but may still be pinned to its node; ${error.message}; if tasks wait for the removed volume and may start with an empty one, run "tsctl volume release ${name}"`,
    ]);
  }
}

/** Defines `tsctl volume rm` and its flags. */
export const VOLUME_RM_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--node <node>", "Node to remove the volumes from, if several nodes have them")
      .option("-f, --force", "Also remove volumes that a service, a move or a restore needs, and ignore missing ones");
  },
  run: removeVolumes,
};
