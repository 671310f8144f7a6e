import { type CommandDefinition, repeated } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addListFlags, printList } from "../render/list.js";
import { cutTo, visible } from "../render/table.js";
import { joinLabels } from "../values/pair.js";
import { readVolumeFilters } from "./filter.js";
import { findVolumes, nodesToAsk, volumeJson } from "./find-volumes.js";

/** Implements `tsctl volume ls`. */
const listVolumes: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const fits = readVolumeFilters(flags.texts("--filter"));
  const connection = await invocation.connect();
  const nodes = await nodesToAsk(connection, flags.value("--node", nonEmpty));
  const { volumes, problems } = await findVolumes(connection, nodes);
  await printList(invocation, {
    rows: volumes.filter(fits),
    id: ({ name }) => name,
    columns: [
      { title: "DRIVER", value: ({ driver }) => driver },
      // Volumes without a name from a user have names of 64 characters.
      { title: "VOLUME NAME", value: ({ name }) => name, narrow: ({ name }, cells) => cutTo(name, cells) },
      { title: "NODE", value: ({ node }) => node },
    ],
    fields: {
      Name: ({ name }) => name,
      Scope: () => "local",
      Mountpoint: ({ mountpoint }) => mountpoint,
      Labels: ({ labels }) => joinLabels(labels),
    },
    json: volumeJson,
  });
  for (const text of problems) invocation.terminal.writeError(`tsctl: warning: ${visible(text)}\n`);
  const nobodyAnswered = volumes.length === 0 && nodes.length > 0 && problems.length >= nodes.length;
  return nobodyAnswered ? ExitCode.failure : ExitCode.success;
};

/** Defines `tsctl volume ls` and its flags. */
export const VOLUME_LS_COMMAND: CommandDefinition = {
  configure(command) {
    addListFlags(command)
      .option("--node <node>", "only those of this node")
      .option(
        "-f, --filter <key=value>",
        "only volumes with name=, driver=, label= or dangling=true, which nobody uses (may be repeated; values of name and driver are alternatives)",
        repeated,
      );
  },
  run: listVolumes,
};
