/** Implements `tsctl volume pin`, which chooses the copy that tasks use, and `volume release`, which unpins one. */
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { findNode } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printChanged } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { volumeArgument } from "./volume-argument.js";

/** Implements `tsctl volume pin VOLUME`. */
const pinVolume: Action = async (invocation) => {
  const name = volumeArgument(invocation);
  const wanted = new FlagReader(invocation.flags).value("--node", nonEmpty);
  if (wanted === undefined) {
    throw new UsageError(
      `--node is required; name the node that has the right data in volume ${name}; to list the volumes on each node, run "tsctl volume ls"`,
    );
  }
  const connection = await invocation.connect();
  const request = { name, nodeId: (await findNode(connection, wanted)).id };
  const call = connection.call(VolumePinsService.pin, request, invocation.settings.longTimeoutMs);
  printWarnings(invocation.terminal, (await call).warnings);
  printChanged(invocation, [{ id: name, name }], "name");
};

/** Defines `tsctl volume pin` and its flags. */
export const VOLUME_PIN_COMMAND: CommandDefinition = {
  configure(command) {
    command.option("--node <node>", "Node whose copy to use");
  },
  helpText: `
Volumes are pinned automatically. Use this command to choose among several copies with the same name. No data is copied or deleted.

Example:
  tsctl volume ls --filter name=shop_data
  tsctl volume pin shop_data --node host2`,
  run: pinVolume,
};

/** Implements `tsctl volume release VOLUME`. */
const unpinVolume: Action = async (invocation) => {
  const name = volumeArgument(invocation);
  const connection = await invocation.connect();
  const call = connection.call(VolumePinsService.release, { name }, invocation.settings.longTimeoutMs);
  printWarnings(invocation.terminal, (await call).warnings);
  printChanged(invocation, [{ id: name, name }], "name");
};

/** Defines `tsctl volume release`. */
export const VOLUME_RELEASE_COMMAND: CommandDefinition = {
  helpText: `
Use this command when a volume's node is lost. No copy is deleted: if the node comes back, "tsctl volume pin" switches back to its data.

Example:
  tsctl volume release shop_data`,
  run: unpinVolume,
};
