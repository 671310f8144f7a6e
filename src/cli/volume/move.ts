import { type VolumeMove, VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { unlessFailed } from "../../operations/failure.js";
import { findNode, nodeName } from "../../operations/objects.js";
import { movedText, untilCleanedUp } from "../../operations/volumes/follow-move.js";
import { leftByMove } from "../../operations/volumes/left-data-warnings.js";
import { addBudgetFlag, applyBudgetFlag } from "../budget-flag.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { warnOfVolumeStop } from "../member-warnings.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { tell } from "./follow-operation.js";
import { volumeArgument } from "./volume-argument.js";
import { moveCommands, moveText, waitForMove } from "./wait-for-move.js";

/** Implements `tsctl volume move VOLUME`. */
const moveVolume: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const name = volumeArgument(invocation);
  const target = flags.value("--to", nonEmpty);
  if (flags.isSet("--cancel")) {
    flags.refuse(["--to", "--ignore-budget"], "cannot be combined with --cancel");
    return cancelMove(invocation, name);
  }
  if (target === undefined)
    throw new UsageError(`--to is required; to name the new node, run "tsctl volume move ${name} --to NODE"`);
  const connection = await invocation.connect();
  const node = await findNode(connection, target);
  await warnOfVolumeStop(invocation, connection, name, node.id);
  const request = { name, toNodeId: node.id };
  const { move } = await connection.call(VolumePinsService.startMove, request, invocation.settings.longTimeoutMs);
  await applyBudgetFlag(invocation, connection, { $case: "volume", value: name });
  if (move) printWarnings(invocation.terminal, (await unlessFailed(leftByMove(connection, move))) ?? []);
  if (!move) {
    tell(invocation, `volume ${name} is already on node ${nodeName(node)}`);
    printVolumes(invocation, [{ name, oldCopyName: "" }], nodeName(node));
  } else if (flags.isSet("--detach")) {
    tell(invocation, `${moveText(move)}; ${moveCommands(move)}`);
    printVolumes(invocation, move.volumes, move.toNodeName);
  } else {
    printVolumes(invocation, (await waitForMove(invocation, connection, move)).volumes, move.toNodeName);
  }
  return undefined;
};

async function cancelMove(invocation: Invocation, name: string): Promise<undefined> {
  const connection = await invocation.connect();
  const { move } = await connection.call(VolumePinsService.cancelMove, { name });
  if (!move) throw new CommandError(`volume ${name} is not being moved`);
  if (invocation.flags.detach !== true) {
    const { terminal, settings } = invocation;
    const signal = new AbortController().signal;
    await untilCleanedUp(connection, move, { now: terminal.now, signal, waitTimeoutMs: settings.waitTimeoutMs });
  }
  tell(invocation, `the move of ${movedText(move)} was cancelled; the data stays on node ${move.fromNodeName}`);
  printVolumes(
    invocation,
    move.volumes.map((volume) => ({ ...volume, oldCopyName: "" })),
    move.fromNodeName,
  );
  return undefined;
}

function printVolumes(
  invocation: Invocation,
  volumes: readonly Pick<VolumeMove["volumes"][number], "name" | "oldCopyName">[],
  node: string,
): void {
  if (invocation.settings.format === "json") {
    printJson(
      invocation,
      volumes.map(({ name, oldCopyName }) => ({ id: name, name, node, oldCopy: oldCopyName })),
    );
  } else invocation.terminal.write(volumes.map(({ name }) => `${name}\n`).join(""));
}

/** Defines `tsctl volume move` and its flags. */
export const VOLUME_MOVE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--to <node>", "Destination node")
      .option("--cancel", "Cancel the move in progress and keep the volume on its current node")
      .option("-d, --detach", "Exit immediately instead of waiting for the move to finish")
      .option("-q, --quiet", "Suppress progress output");
    addBudgetFlag(command);
  },
  helpText: `
The volume is copied while its services run. Then they stop, the remaining changes are copied, and they start on the new node. Volumes that share a task move together. The old node keeps its copy for a day, under another name.

Examples:
  tsctl volume move shop_data --to host2
  tsctl volume move shop_data --cancel`,
  run: moveVolume,
};
