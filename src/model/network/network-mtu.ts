/**
 * Decides the MTU of overlay networks, in bytes: the path between hosts, the smallest path among a network's nodes, and what encapsulation leaves of it.
 * The module is pure.
 */

import { BEET_OVERHEAD_BYTES } from "../../../ipsec/overhead.js";
import { IPV6_MTU_MIN } from "../../../overlay/ipv6.js";
import { overlayMtu, VXLAN_OVERHEAD_IPV4_BYTES, VXLAN_OVERHEAD_IPV6_BYTES } from "../../../overlay/mtu.js";
import { tunnelMtu } from "../../../wireguard/wanted.js";
import type { Encryption } from "../encryption/network-encryption.js";
import { MIN_PATH_MTU, MTU_OPTION } from "./mtu-settings.js";

export { MTU_OPTION };

export interface MtuSettings {
  /** The value of {@link MTU_OPTION}. */
  readonly mtuOption?: number | undefined;
  readonly encryption?: Encryption | undefined;
}

/** Returns the MTU from a host to its peers. @param learned the kernel's MTU for each peer that it has a route to */
export function hostPathMtu(linkMtu: number, learned: readonly number[]): number {
  return learned.length === 0 ? linkMtu : Math.max(Math.min(...learned), Math.min(linkMtu, MIN_PATH_MTU));
}

/** Converts a host's path MTU to the one of an IPv4 path with the same room, which the functions below take and nodes report. */
export function ipv4PathMtu({ address, mtu }: { readonly address: string; readonly mtu: number }): number {
  return address.includes(":") ? mtu - (VXLAN_OVERHEAD_IPV6_BYTES - VXLAN_OVERHEAD_IPV4_BYTES) : mtu;
}

/** Returns what a path leaves for a network's packets. @param tunnelAddress any address of the tunnels' family */
export function networkMtu({ mtuOption, encryption }: MtuSettings, pathMtu: number, tunnelAddress = ""): number {
  const mtu = mtuOption ? ipv4PathMtu({ address: tunnelAddress, mtu: mtuOption }) : pathMtu;
  if (encryption === "ipsec") return overlayMtu({ family: 4, mtu: mtu - BEET_OVERHEAD_BYTES }, { encrypted: true });
  if (encryption !== "wireguard") return overlayMtu({ family: 4, mtu });
  // The datagrams inside of WireGuard have an IP header of their own, of the same family.
  return overlayMtu({ family: 4, mtu: ipv4PathMtu({ address: tunnelAddress, mtu: tunnelMtu(mtu) }) });
}

/**
 * Returns the MTU of a network's links. All its nodes use the smallest path MTU among them. Otherwise one node would silently drop what another one sends,
 * and what the kernel learns about the path to one task would apply to the whole service that the task belongs to.
 * @param reported the path MTUs of the other nodes
 */
export function linkMtu(
  network: MtuSettings,
  own: number,
  reported: Iterable<number>,
  hasIpv6: boolean,
  tunnelAddress = "",
): number {
  let smallest = own;
  // A node whose tunnels use IPv6 reports less than its path has.
  const least = ipv4PathMtu({ address: "::", mtu: MIN_PATH_MTU });
  for (const mtu of reported) if (mtu >= least && mtu < smallest) smallest = mtu;
  return Math.max(networkMtu(network, smallest, tunnelAddress), hasIpv6 ? IPV6_MTU_MIN : 0);
}

/** Returns the smallest path MTU on which a network can carry IPv6. */
export function leastMtuOfIpv6(encryption: Encryption | undefined): number {
  let mtu = IPV6_MTU_MIN;
  while (networkMtu({ encryption }, mtu) < IPV6_MTU_MIN) mtu++;
  return mtu;
}
