/**
 * Keeps a node on the interface of its VPN, such as Tailscale's, while that interface is missing: after a boot, and while the VPN restarts. Otherwise the node
 * would take another address, which the other nodes may not reach, and send its overlay traffic unencrypted. Pure.
 */
import { isIPv4 } from "node:net";
import { scopeOf } from "../../model/network/address.js";
import type { HostInterface } from "./interfaces.js";

/** The interface of a VPN as the node has last seen it, with the address that the node uses. */
export interface VpnInterface {
  readonly name: string;
  readonly address: string;
  readonly mtu: number;
}

/** The kinds of links that VPNs create. TAP devices have the kind "tun" too. */
const VPN_KINDS: readonly string[] = ["tun", "wireguard"];

/** Returns the VPN interface that has the first of these addresses that is on one. */
export function vpnWith(interfaces: readonly HostInterface[], addresses: readonly string[]): VpnInterface | undefined {
  for (const address of addresses) {
    const link = interfaces.find((one) => VPN_KINDS.includes(one.kind) && one.addresses.includes(address));
    if (link) return { name: link.name, address, mtu: link.mtu };
  }
  return undefined;
}

/** Returns the address that the node has on its VPN now, which may be a new one; undefined while it has none. */
export function vpnAddress(interfaces: readonly HostInterface[], { name, address }: VpnInterface): string | undefined {
  if (interfaces.some(({ addresses }) => addresses.includes(address))) return address;
  const others = interfaces.find((one) => one.name === name)?.addresses;
  return others?.find((one) => isIPv4(one) === isIPv4(address) && scopeOf(one) === "global");
}

/** Returns the interfaces, with that of the VPN as it was last seen if it is missing or has no address. */
export function withVpn(interfaces: readonly HostInterface[], vpn: VpnInterface | undefined): readonly HostInterface[] {
  if (!vpn || vpnAddress(interfaces, vpn) !== undefined) return interfaces;
  const { name, address, mtu } = vpn;
  const others = interfaces.filter((one) => one.name !== name);
  return [...others, { name, kind: "tun", isUp: true, mtu, addresses: [address] }];
}

export function describeMissingVpn({ name, address }: VpnInterface): string {
  return `the VPN interface ${name} with the address ${address} is missing, so this node cannot reach the other nodes; start the VPN, or start tswarmd with another --advertise-addr`;
}
