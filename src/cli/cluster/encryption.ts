/** Says what a new default encryption does not cover: existing networks, and nodes that lack it. */
import type { EncryptionDefault } from "../../model/encryption/default-encryption.js";
import { encryptionOf } from "../../model/encryption/network-encryption.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { nameList } from "../../operations/name-list.js";
import { listNetworks, listNodes, networkName } from "../../operations/objects.js";
import type { Invocation } from "../invocation.js";
import { encryptionGap } from "../network/encryption-gap.js";
import { printWarnings } from "../render/warnings.js";

/** @param isNew whether the cluster was just created with the setting */
export async function reportEncryption(
  invocation: Invocation,
  setting: EncryptionDefault,
  isNew: boolean,
): Promise<void> {
  if (setting === "none" || setting === "pending") return;
  const connection = await invocation.connect();
  const [nodes, networks] = await Promise.all([listNodes(connection), listNetworks(connection)]);
  const clear = networks
    .filter((network) => nodeLocalDriver(network) === undefined && !encryptionOf(network.spec?.driverConfig?.options))
    .map(networkName);
  const gap = encryptionGap(setting, isNew, nodes, isNew ? "the ingress network" : "new networks");
  printWarnings(invocation.terminal, [
    ...(gap ? [gap] : []),
    ...(clear.length > 0
      ? [`existing networks stay unencrypted until you remove them and create them again: ${nameList(clear)}`]
      : []),
  ]);
}
