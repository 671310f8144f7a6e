/** Decides on which networks this node supports IPv6. Pure. */
import { IPV6_MTU_MIN } from "../../../../overlay/ipv6.js";
import { networkMtu } from "../../../model/network/network-mtu.js";
import type { NetworkFacts } from "../network-facts.js";

/** The properties of the node that decide whether it carries IPv6. */
export interface Ipv6Capabilities {
  /** Whether the kernel supports IPv6. */
  readonly hasIpv6: boolean;
  /** The MTU of the link that carries VXLAN, in bytes. */
  readonly underlayMtu: number;
  readonly tunnelAddress?: string | undefined;
}

/** Checks whether the node can carry IPv6. @returns why it cannot on networks with this MTU option; undefined when it can */
export function ipv6Blocker(
  network: Pick<NetworkFacts, "mtuOption" | "encryption">,
  { hasIpv6, underlayMtu, tunnelAddress }: Ipv6Capabilities,
): string | undefined {
  if (!hasIpv6) return "its kernel does not support IPv6";
  // An option that the manager has accepted for IPv6 is enough in either family: the links then get the 1280 bytes that IPv6 needs.
  const mtu = networkMtu(network, underlayMtu, network.mtuOption ? undefined : tunnelAddress);
  if (mtu < IPV6_MTU_MIN)
    return `an MTU of ${mtu} bytes on the overlay is too small for IPv6, which needs ${IPV6_MTU_MIN}`;
  return undefined;
}

/** Returns whether the network has IPv6 and the node carries it. */
export function carriesIpv6(network: NetworkFacts, capabilities: Ipv6Capabilities): boolean {
  return network.gatewayPrefix6 !== undefined && ipv6Blocker(network, capabilities) === undefined;
}

/**
 * Returns what the node reports about itself: it balances virtual IPv6 addresses, or names resolve to the tasks instead, or it
 * has no IPv6 at all.
 */
export function ipv6Support(
  capabilities: Ipv6Capabilities & { readonly balancesIpv6: boolean },
): "balanced" | "unbalanced" | "none" {
  if (ipv6Blocker({}, capabilities) !== undefined) return "none";
  return capabilities.balancesIpv6 ? "balanced" : "unbalanced";
}
