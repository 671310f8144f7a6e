import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type Encryption, encryptionOf } from "../../model/encryption/network-encryption.js";
import { predefinedNetwork } from "../../model/network/node-local-networks.js";

const VNI_OPTION = "com.docker.network.driver.overlay.vxlanid_list";

/** Returns the VXLAN network identifiers that the allocator chose. */
export function networkVnis(network: Network): number[] {
  const list = network.driverState?.options[VNI_OPTION] ?? network.spec?.driverConfig?.options[VNI_OPTION] ?? "";
  return list
    .split(",")
    .filter((text) => /^\d+$/.test(text))
    .map(Number);
}

/** Returns the allocated subnets; before the allocation, the requested ones. */
export function networkSubnets(network: Network): string[] {
  const configs = network.ipam?.configs.length ? network.ipam.configs : (network.spec?.ipam?.configs ?? []);
  return configs.map(({ subnet }) => subnet).filter((subnet) => subnet !== "");
}

export function networkEncryption(network: Network): Encryption | undefined {
  return encryptionOf(network.spec?.driverConfig?.options);
}

/** Lists the special properties of a network: predefined, ingress, internal, attachable, encrypted, ipv6. */
export function networkTraits(network: Network): string[] {
  const spec = network.spec;
  const traits: string[] = [];
  if (predefinedNetwork(network)) traits.push("predefined");
  if (spec?.ingress) traits.push("ingress");
  if (spec?.internal) traits.push("internal");
  if (spec?.attachable) traits.push("attachable");
  const encryption = networkEncryption(network);
  if (encryption) traits.push(encryption === "ipsec" ? "encrypted" : `encrypted by ${encryption}`);
  if (spec?.ipv6Enabled) traits.push("ipv6");
  return traits;
}
