import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { readPlatform } from "../../model/text/platform.js";
import { dockerPlatform } from "../../operations/image/node-platforms.js";
import type { CommandDefinition } from "../command-maker.js";
import { ExitCode, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import { forEachArgument } from "../inspect.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { parseImageFlag } from "../service/spec/image.js";
import { parseClusterName } from "./cluster-name.js";
import { pushImage } from "./push-images.js";

/** Implements `tsctl image push IMAGE…`. */
const pushImages: Action = async (invocation) => {
  const { args, terminal, settings } = invocation;
  const platform = new FlagReader(invocation.flags).value("--platform", parsePlatform);
  for (const text of args) parseClusterName(text);
  const connection = await invocation.connect();
  const { nodes } = await connection.call(ControlService.listNodes, { filters: undefined });
  const pushed: object[] = [];
  const failed = await forEachArgument(invocation, async (text) => {
    const name = parseClusterName(text);
    const request = { source: parseImageFlag(text, "IMAGE"), names: [name], platform };
    const { image, sentBytes } = await pushImage(invocation, connection, nodes, request);
    const { digest, holderIds, wantedCopies } = image;
    pushed.push({ name, digest, sentBytes, copies: holderIds.length, wantedCopies });
    if (settings.format !== "json") terminal.write(`${name}@${digest}\n`);
  });
  if (settings.format === "json") printJson(invocation, pushed);
  return failed ? ExitCode.failure : ExitCode.success;
};

function parsePlatform(text: string, flag: string): string {
  const platform = readPlatform(text);
  if (!platform) throw new UsageError(`${flag}: "${text}" is not a platform; use OS/ARCHITECTURE such as linux/amd64`);
  return dockerPlatform(platform);
}

/** Defines `tsctl image push` and its flags. */
export const IMAGE_PUSH_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--platform <platform>", "Platform to push from a multi-platform image (default: the nodes' platform)")
      .option("-q, --quiet", "Suppress progress output");
  },
  helpText: `
Examples:
  docker build -t app:1 .
  tsctl image push app:1
  tsctl service create --name app --image app:1`,
  run: pushImages,
};
