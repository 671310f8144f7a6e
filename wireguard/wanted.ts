/** Describes the node's one WireGuard device: its name, its namespace, its MTU, and its wanted state as plain data. */
import type { KeyPair } from "./key-pair.js";

/** Another node to which packets go through the device. */
export interface TunnelPeer {
  /** The peer's public key in Base64. */
  readonly publicKey: string;
  /** Address of the peer's tunnels (IPv4). The device of the peer has it as well, and the peer's host is reached by it. */
  readonly address: string;
}

export interface TunnelWanted {
  readonly keys: KeyPair;
  /** Address of this node's tunnels, as other nodes know it (IPv4). */
  readonly localAddress: string;
  /** The UDP port of the host on which all nodes exchange encrypted packets. */
  readonly port: number;
  /** Size of the largest packet that enters the device; see {@link tunnelMtu}. */
  readonly mtu: number;
  readonly peers: readonly TunnelPeer[];
}
