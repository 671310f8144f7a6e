/** Implements `tsctl exec --image IMAGE TASK [COMMAND…]`. */
import { OneOffTasksService } from "../../api/generated/tswarm/v1/one_off.js";
import { parseImage } from "../../model/images/image-reference.js";
import { registryAuth } from "../../operations/image/credentials.js";
import { taskName } from "../../operations/objects.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { findCredentials, findInCluster } from "../service/find-image.js";
import { parseImageFlag } from "../service/spec/image.js";
import { type OneOffKind, runOneOff } from "./one-off.js";
import { readCommand } from "./remote-command.js";
import { findAnyTask } from "./running.js";

/** @returns the command's exit status */
export async function runToolbox(invocation: Invocation): Promise<number> {
  const { args, terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  const image = flags.value("--image", parseImageFlag)!;
  const command = readCommand(invocation, undefined);
  if (args[1]?.startsWith("-") && args[1] !== "--") throw new UsageError(`${args[1]}: put flags before TASK`);
  const connection = await invocation.connect();
  const target = await findAnyTask(connection, args[0] ?? "", terminal.writeError);
  const stored = await findInCluster(invocation, connection, image, { image }, undefined);
  const needsAuth = !stored && flags.isSet("--with-registry-auth");
  const credentials = needsAuth && (await findCredentials(invocation, parseImage(image)!.domain, true));
  const request = {
    taskId: target.id,
    image: stored?.image ?? image,
    registryAuth: credentials ? registryAuth(credentials) : "",
  };
  const kind: OneOffKind = {
    hold: (done) => connection.stream(OneOffTasksService.holdToolbox, request, done),
    noun: "toolbox",
    failure: `cannot start a toolbox in ${taskName(target)}`,
  };
  return runOneOff(connection, kind, command, terminal);
}
