import type { CommandDefinition } from "../command-maker.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { inspectEach } from "../inspect.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { renderSections } from "../render/sections.js";
import { timestampText } from "../render/time-ago.js";
import { labelLines } from "../render/words.js";
import { findVolume, type LocatedVolume, nodesToAsk, volumeJson } from "./find-volumes.js";

/** Implements `tsctl volume inspect VOLUME…`. */
const inspectVolumes: Action = async (invocation) => {
  const node = new FlagReader(invocation.flags).value("--node", nonEmpty);
  const connection = await invocation.connect();
  const nodes = await nodesToAsk(connection, node);
  return inspectEach<LocatedVolume>(invocation, {
    find: (argument) => findVolume(connection, nodes, argument, "show"),
    toJson: volumeJson,
    shape: ({ name, driver, mountpoint, labels, options, createdAt }) => ({
      Name: name,
      Driver: driver,
      Mountpoint: mountpoint,
      Scope: "local",
      CreatedAt: timestampText(createdAt),
      Labels: new Map(Object.entries(labels)),
      Options: new Map(Object.entries(options)),
    }),
    describe: async (volume) => describe(volume),
  });
};

/** Defines `tsctl volume inspect` and its flags. */
export const VOLUME_INSPECT_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command).option("--node <node>", "the node that has them, where several have volumes of these names");
  },
  run: inspectVolumes,
};

function describe(volume: LocatedVolume): string {
  return renderSections([
    ["Name", volume.name],
    ["Node", volume.node],
    ["Driver", volume.driver],
    ["Mountpoint", volume.mountpoint],
    ["Created", timestampText(volume.createdAt)],
    ["Used by", volume.users],
    ["Labels", labelLines(volume.labels)],
    ["Driver options", labelLines(volume.options)],
  ]);
}
