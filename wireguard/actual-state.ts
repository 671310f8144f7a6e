/** The state of the WireGuard device and its namespace, as read from the kernel. */
import type { WireguardPeerReport } from "../native-bindings/wireguard/index.js";

export interface ActualLink {
  /** The link's kind, "wireguard" unless somebody has put another one in its place. */
  readonly type: string;
  readonly up: boolean;
  readonly mtu: number;
  /** The properties of a WireGuard device; absent for a link of another kind. */
  readonly device?: ActualDevice;
}

export interface ActualDevice {
  /** The device's public key in Base64; "" while it has none. */
  readonly publicKey: string;
  readonly port: number;
  readonly mark: number;
  /** Whether the host's namespace has a UDP socket on the device's port. */
  readonly listensOnHost: boolean;
  readonly peers: readonly WireguardPeerReport[];
}

export interface ActualTunnel {
  /** Wall-clock time of the observation, in milliseconds since 1970. */
  readonly nowMs: number;
  readonly hasNamespace: boolean;
  readonly link?: ActualLink;
  /** The addresses of the device with their prefix lengths. */
  readonly addresses: readonly string[];
  /** Whether everything that has no other route leaves by the device, over IPv4. */
  readonly hasDefaultRoute: boolean;
  /** The same over IPv6. */
  readonly hasDefaultRoute6?: boolean;
}

export const NO_TUNNEL: ActualTunnel = { nowMs: 0, hasNamespace: false, addresses: [], hasDefaultRoute: false };
