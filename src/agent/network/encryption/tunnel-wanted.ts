/** Computes the WireGuard device that the node's networks need, as a pure function of their links and the rows. */
import { isIP, isIPv6 } from "node:net";
import { IPV6_MTU_MIN } from "../../../../overlay/ipv6.js";
import { VXLAN_OVERHEAD_IPV4_BYTES, VXLAN_OVERHEAD_IPV6_BYTES } from "../../../../overlay/mtu.js";
import type { NodeWanted, OverlayNetwork } from "../../../../overlay/wanted.js";
import type { TunnelPeer, TunnelWanted } from "../../../../wireguard/index.js";
import { wireguardPort } from "../../../model/network/data-path.js";
import type { Endpoint } from "../../cluster-view.js";
import type { RowTable } from "../rows/row-table.js";

/** The device without its keys, which only the kernel gets. */
export type TunnelNeeds = Omit<TunnelWanted, "keys">;

export interface TunnelSettings {
  readonly nodeId: string;
  readonly tunnelAddress?: string;
  readonly vxlanPort: number;
}

/**
 * Whether the network's VXLAN packets go through the WireGuard device. Networks that IPsec encrypts have an underlay namespace too, but also a separate
 * sending device.
 */
export function usesWireguard({ underlay, sender }: OverlayNetwork): boolean {
  return underlay !== undefined && !sender;
}

/**
 * Computes the wanted address, port, MTU and peers of the WireGuard device.
 * @returns undefined when no network of the node needs the device
 */
export function tunnelNeeds(
  { networks }: NodeWanted,
  rows: RowTable,
  { nodeId, tunnelAddress = "", vxlanPort }: TunnelSettings,
): TunnelNeeds | undefined {
  const encrypted = networks.filter(usesWireguard);
  if (encrypted.length === 0) return undefined;
  const endpoints = encrypted
    .flatMap(({ id }) => [...rows.endpointsOf(id).values()])
    .filter((endpoint) => endpoint.nodeId !== nodeId && endpoint.tunnelAddress !== tunnelAddress)
    .filter((endpoint) => isIP(endpoint.tunnelAddress) === isIP(tunnelAddress));
  const largest = Math.max(...encrypted.map(({ mtu }) => mtu));
  return {
    localAddress: tunnelAddress,
    port: wireguardPort(vxlanPort),
    // The kernel turns IPv6 off on a smaller link. The networks' own MTUs still keep packets within the path's.
    mtu: isIPv6(tunnelAddress)
      ? Math.max(largest + VXLAN_OVERHEAD_IPV6_BYTES, IPV6_MTU_MIN)
      : largest + VXLAN_OVERHEAD_IPV4_BYTES,
    peers: peersOf(endpoints),
  };
}

/** The size of a Curve25519 public key: WG_KEY_LEN of include/uapi/linux/wireguard.h. */
const KEY_BYTES = 32;

/**
 * Returns one peer for each address and for each key: the one that the latest row has. A node's rows name different keys while it announces a new one, and a
 * node that has joined anew may still have rows of its earlier membership.
 */
function peersOf(endpoints: readonly Endpoint[]): readonly TunnelPeer[] {
  const byAddress = new Map<string, TunnelPeer>();
  const keys = new Set<string>();
  for (const { tunnelAddress: address, wireguardKey } of endpoints.toSorted((a, b) => b.revision - a.revision)) {
    if (wireguardKey.length !== KEY_BYTES || byAddress.has(address)) continue;
    const publicKey = Buffer.from(wireguardKey).toString("base64");
    if (keys.has(publicKey)) continue;
    keys.add(publicKey);
    byAddress.set(address, { publicKey, address });
  }
  return [...byAddress.values()].sort((a, b) => (a.address < b.address ? -1 : 1));
}
