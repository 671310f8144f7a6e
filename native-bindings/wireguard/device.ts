/** WireGuard devices and their peers as plain data. Keys are written as wg(8) writes them: 32 bytes in Base64. */

/** Where a peer's UDP packets go, and come from. */
export interface WireguardEndpoint {
  readonly address: string;
  readonly port: number;
}

export interface WireguardPeer {
  readonly publicKey: string;
  /** The peer's endpoint; absent when none was configured and no packet has arrived from the peer. */
  readonly endpoint?: WireguardEndpoint;
  /** The persistent keepalive interval in seconds, which keeps the state of firewalls and NAT on the path alive; 0 turns it off. */
  readonly keepaliveSeconds: number;
  /** Prefixes such as "192.0.2.1/32": packets to them go to this peer, and packets from them are accepted from no other one. */
  readonly allowedAddresses: readonly string[];
}

/** A peer as the kernel reports it. Its pre-shared key is not read. */
export interface WireguardPeerReport extends WireguardPeer {
  /** Wall-clock time of the last handshake in milliseconds since 1970; 0 when there was none. */
  readonly lastHandshakeMs: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
}

/** A device as the kernel reports it. Its private key is never read, so that it cannot be shown by mistake. */
export interface WireguardDevice {
  readonly linkIndex: number;
  readonly name: string;
  /** The device's public key; absent while it has no private key. */
  readonly publicKey?: string;
  /** UDP port of the device, which it uses while it is up. */
  readonly listenPort: number;
  /** Mark of the encrypted packets; 0 for none. */
  readonly mark: number;
  readonly peers: readonly WireguardPeerReport[];
}

/** What to do with one peer: create or change it, or remove it. */
export type WireguardPeerChange = WireguardPeer | { readonly publicKey: string; readonly remove: true };

/** The properties of a device to change; those that are absent stay. */
export interface WireguardChange {
  /** The 32 bytes of the private key. Sessions with all peers begin anew when it changes. */
  readonly privateKey?: Uint8Array;
  readonly listenPort?: number;
  readonly mark?: number;
  /** Whether peers that are not in {@link peers} are removed. */
  readonly replacePeers?: boolean;
  readonly peers?: readonly WireguardPeerChange[];
}
