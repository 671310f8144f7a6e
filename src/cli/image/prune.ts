import { ImageAccessService } from "../../api/generated/tswarm/v1/images.js";
import { nodesToAsk } from "../../operations/nodes/ask-each-node.js";
import type { CommandDefinition } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printList, printRemarks } from "../render/list.js";
import { printMessage } from "../render/message.js";
import { askNodes } from "./ask-nodes.js";
import { imageList } from "./image-rows.js";

/** How long a node may take without --timeout. It may have hundreds of large images. */
const PRUNE_TIMEOUT_MS = 600_000;

/** Implements `tsctl image prune`. */
const pruneImages: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const node = flags.value("--node", nonEmpty);
  const dryRun = flags.isSet("--dry-run");
  const timeoutMs = dryRun ? undefined : (invocation.settings.waitTimeoutMs ?? PRUNE_TIMEOUT_MS);
  const connection = await invocation.connect();
  const { images, problems } = await askNodes(await nodesToAsk(connection, node), async (nodeId) => {
    const answer = await connection.call(ImageAccessService.prune, { nodeId, dryRun }, timeoutMs);
    return { images: answer.removed, problems: answer.problems };
  });
  if (images.length > 0 || invocation.settings.format === "json") {
    await printList(invocation, imageList(invocation, images, false));
  }
  if (images.length > 0 || problems.length === 0) {
    printRemarks(invocation, [summary(images.length, dryRun)], "tsctl image prune");
  }
  for (const problem of problems) printMessage(invocation.terminal, problem);
  return problems.length > 0 ? ExitCode.failure : ExitCode.success;
};

function summary(count: number, isDryRun: boolean): string {
  if (count === 0) return 'no unused images; to see why each image is kept, run "tsctl image ls"';
  const images = count === 1 ? "1 image" : `${count} images`;
  return isDryRun ? `${images} would be removed` : `removed ${images}`;
}

/** Defines `tsctl image prune` and its flags. */
export const IMAGE_PRUNE_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--dry-run", "List the images without removing them")
      .option("--node <node>", "Only include this node")
      .option("--no-trunc", "Do not truncate digests");
  },
  run: pruneImages,
};
