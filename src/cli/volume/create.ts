import { type NodeVolume, VolumeAccessService } from "../../api/generated/tswarm/v1/volumes.js";
import { labelWarnings } from "../../model/labels/label-faults.js";
import { findNode, nodeName, SELF } from "../../operations/objects.js";
import { listPins } from "../../operations/volumes/pins.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { labelLines } from "../render/words.js";
import { parseLabels } from "../values/pair.js";
import { volumeName } from "./volume-argument.js";

/** Implements `tsctl volume create [NAME]`. */
const createVolume: Action = async (invocation) => {
  const { args, terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const name = args.length === 0 ? "" : volumeName(args[0]!, "NAME");
  const draft = {
    name,
    driver: flags.value("--driver", nonEmpty) ?? "",
    options: parseLabels(flags.texts("--opt"), "--opt"),
    labels: parseLabels(flags.texts("--label"), "--label"),
  };
  const wanted = flags.value("--node", nonEmpty);
  const connection = await invocation.connect();
  const node = await findNode(connection, wanted ?? SELF);
  const pin = name === "" ? undefined : (await listPins(connection)).pins.find((one) => one.name === name);
  const { volume } = await connection.call(VolumeAccessService.create, { nodeId: node.id, ...draft });
  const { name: made } = volume as NodeVolume;
  printWarnings(terminal, missingSettings(draft, volume as NodeVolume, nodeName(node)));
  printWarnings(terminal, labelWarnings("volume", draft.labels));
  if (pin?.nodeId && pin.nodeId !== node.id) {
    printWarnings(terminal, [
      `volume ${name} now exists on node ${nodeName(node)}, but tasks will not use it there; a volume of the same name is already pinned to node ${pin.nodeName}, and tasks use only that one; to move the data to ${nodeName(node)}, use "tsctl volume move"; to make tasks use the volume on ${nodeName(node)} without moving the data, use "tsctl volume pin"`,
    ]);
  }
  if (settings.format === "json") printJson(invocation, [{ id: made, name: made, node: nodeName(node) }]);
  else {
    terminal.write(`${made}\n`);
    if (wanted === undefined)
      terminal.writeError(`the volume is on node ${visible(nodeName(node))}; use --node to choose another node\n`);
  }
};

/** Says what a volume that existed already does not have of the requested options and labels. */
function missingSettings(
  wanted: Pick<NodeVolume, "options" | "labels">,
  volume: NodeVolume,
  node: string,
): readonly string[] {
  return (["options", "labels"] as const).flatMap((kind) => {
    const present = labelLines(volume[kind]);
    const unmet = labelLines(wanted[kind]).filter((line) => !present.includes(line));
    // Only the keys are shown, because options may hold passwords.
    const keys = unmet.map((line) => `"${line.split("=", 1)[0]}"`).join(", ");
    return unmet.length === 0
      ? []
      : `volume ${volume.name} already exists on node ${node}; the ${kind} of an existing volume cannot be changed, so these ${kind} were ignored: ${keys}`;
  });
}

/** Defines `tsctl volume create` and its flags. */
export const VOLUME_CREATE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--node <node>", "Node to create the volume on (default: the manager's node)")
      .option("-d, --driver <driver>", "Volume driver (default: local)")
      .option("-o, --opt <key=value>", "Set a driver option (repeatable)", repeated)
      .option("-l, --label <key=value>", "Set a label (repeatable)", repeated);
  },
  helpText: `
Services create the volumes that they mount automatically. A service with one replica then stays on that node, or is scheduled to the node that already has the volume.

Examples:
  tsctl volume create --node host2 data
  tsctl volume create -o type=nfs -o o=addr=10.0.0.9,rw -o device=:/srv/data shared`,
  run: createVolume,
};
