/** The properties of a network that the data plane needs, read from the cluster's network object. */

import { isIpv6 } from "../../../overlay/ipv6.js";
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type IPAMConfig, IPAMConfig_AddressFamily } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Encryption, encryptionOf } from "../../model/encryption/network-encryption.js";
import { canonicalPrefix, withPrefixLength } from "../../model/network/address.js";
import { MTU_OPTION } from "../../model/network/network-mtu.js";
import { TaskError } from "../runtime/contract.js";

export interface NetworkFacts {
  readonly id: string;
  readonly name: string;
  /** The VXLAN id, 4096…16777215. */
  readonly vni: number;
  /** The IPv4 subnet, such as "10.0.1.0/24". */
  readonly subnet: string;
  /** The IPv4 gateway, such as "10.0.1.1/24". */
  readonly gatewayPrefix: string;
  /** The IPv6 subnet, such as "fd00:1::/64"; present together with its gateway, on a network of both families. */
  readonly subnet6?: string;
  /** The IPv6 gateway, such as "fd00:1::1/64". */
  readonly gatewayPrefix6?: string;
  /** The driver option `com.docker.network.driver.mtu`, in bytes; when undefined, the MTU follows from the underlay. */
  readonly mtuOption?: number;
  readonly internal: boolean;
  readonly ingress: boolean;
  /** What encrypts the network's packets between nodes; undefined when nothing does. */
  readonly encryption?: Encryption;
}

const VNI_OPTION = "com.docker.network.driver.overlay.vxlanid_list";

/** Reads a network object. @throws TaskError (retry) for a network that the allocator has not finished */
export function readNetwork(network: Network): NetworkFacts {
  const name = network.spec?.annotations?.name ?? network.id;
  const configs = network.ipam?.configs ?? [];
  const config = configs.find((candidate) => !isOfIpv6(candidate));
  const ingress = network.spec?.ingress ?? false;
  // The IPv6 addresses of the ingress network follow from its IPv4 ones.
  const wantsSix = !ingress && (network.spec?.ipv6Enabled ?? false);
  const six = wantsSix ? configs.find(isOfIpv6) : undefined;
  const vni = Number(network.driverState?.options[VNI_OPTION]?.split(",")[0] ?? Number.NaN);
  if (!config?.subnet || !config.gateway || !Number.isInteger(vni)) {
    throw new TaskError(
      `network ${name} is not ready, because the managers have not yet assigned its subnet or VXLAN ID; tasks on this network cannot start until then`,
      false,
    );
  }
  if (wantsSix && !(six?.subnet && six.gateway)) {
    throw new TaskError(`network ${name} has no IPv6 subnet yet`, false);
  }
  const encryption = encryptionOf(network.spec?.driverConfig?.options);
  const mtu = network.driverState?.options[MTU_OPTION] ?? network.spec?.driverConfig?.options[MTU_OPTION];
  return {
    id: network.id,
    name,
    vni,
    subnet: config.subnet,
    gatewayPrefix: withPrefixLength(config.gateway, config.subnet),
    ...(six && {
      subnet6: canonicalPrefix(six.subnet),
      gatewayPrefix6: canonicalPrefix(withPrefixLength(six.gateway, six.subnet)),
    }),
    ...(mtu === undefined ? {} : { mtuOption: Number(mtu) }),
    internal: network.spec?.internal ?? false,
    ingress,
    ...(encryption && { encryption }),
  };
}

function isOfIpv6({ family, subnet }: IPAMConfig): boolean {
  return family === IPAMConfig_AddressFamily.IPV6 || isIpv6(subnet);
}

/** Returns what networks are encrypted with, each once. */
export function encryptionsOf(networks: Iterable<NetworkFacts>): ReadonlySet<Encryption> {
  return new Set([...networks].flatMap(({ encryption }) => encryption ?? []));
}

/** Returns why the node cannot encrypt a network; undefined when it can, or need not. */
export function encryptionBlocker(
  { encryption }: Pick<NetworkFacts, "encryption">,
  node: {
    readonly encryption: readonly Encryption[];
    readonly encryptionProblems: Partial<Record<Encryption, string>>;
  },
): string | undefined {
  if (!encryption || node.encryption.includes(encryption)) return undefined;
  return node.encryptionProblems[encryption] ?? encryption;
}
