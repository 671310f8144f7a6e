import { NetworkKeysService } from "../../api/generated/tswarm/v1/keys.js";
import { timestampMs, utcText } from "../../api/time.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";

/** Implements `tsctl cluster rotate-network-keys`. */
const rotateNetworkKeys: Action = async (invocation) => {
  const connection = await invocation.connect();
  const { rotatedAt } = await connection.call(NetworkKeysService.rotate, {});
  const time = utcText(timestampMs(rotatedAt));
  if (invocation.settings.format === "json") printJson(invocation, { rotatedAt: time });
  else invocation.terminal.write("Network keys rotated. Nodes switch to the new key within seconds.\n");
};

/** Defines `tsctl cluster rotate-network-keys`. */
export const CLUSTER_ROTATE_NETWORK_KEYS_COMMAND: CommandDefinition = { run: rotateNetworkKeys };
