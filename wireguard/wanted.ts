/** Describes the node's one WireGuard device: its name, its namespace, its MTU, and its wanted state as plain data. */

import { isIPv6 } from "node:net";
import { namespaceName } from "../netns/names.js";
import type { KeyPair } from "./key-pair.js";

/** Another node to which packets go through the device. */
export interface TunnelPeer {
  /** The peer's public key in Base64. */
  readonly publicKey: string;
  /** Address of the peer's tunnels, of the same family as this node's. The peer's device has it as well, and its host is reached by it. */
  readonly address: string;
}

export interface TunnelWanted {
  readonly keys: KeyPair;
  /** Address of this node's tunnels, as other nodes know it. */
  readonly localAddress: string;
  /** The UDP port of the host on which all nodes exchange encrypted packets. */
  readonly port: number;
  /** Size of the largest packet that enters the device; see {@link tunnelMtu}. */
  readonly mtu: number;
  readonly peers: readonly TunnelPeer[];
}

/** The prefix that holds only this address. */
export function hostPrefix(address: string): string {
  return `${address}/${isIPv6(address) ? 128 : 32}`;
}

/** The destination of the default route in the family of an address. */
export function defaultRoute(address: string): string {
  return isIPv6(address) ? "::/0" : "0.0.0.0/0";
}

/** Name of the WireGuard device in its namespace. */
export const DEVICE = "wg0";

/**
 * The name of the namespace that has nothing but loopback and the node's WireGuard device.
 * @throws RangeError for a node id that does not begin with 8 letters or digits
 */
export function tunnelNamespace(nodeId: string): string {
  return namespaceName(nodeId, "wg", "tunnels");
}

/** Bytes that WireGuard adds around a packet: its header and integrity check value 32, UDP 8, outer IPv4 20. */
export const WIREGUARD_OVERHEAD_BYTES = 60;
/** WireGuard pads what it encrypts to multiples of this. */
const PADDING_BYTES = 16;

/**
 * The largest packet that can be sent through WireGuard without being fragmented.
 * @param outer MTU of the path between the hosts; 20 less where that uses IPv6
 */
export function tunnelMtu(outer: number): number {
  const rest = outer - WIREGUARD_OVERHEAD_BYTES;
  return rest - (rest % PADDING_BYTES);
}
