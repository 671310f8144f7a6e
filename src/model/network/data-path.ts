import type { Encryption } from "../encryption/network-encryption.js";

/** The UDP port of the overlays in a cluster that has chosen no other: the one that IANA has assigned to VXLAN. */
export const DEFAULT_DATA_PATH_PORT = 4789;

/**
 * Returns the UDP port of WireGuard, one below that of VXLAN, so that nodes need not tell each other. Those above have a meaning of their own for some
 * network cards: VXLAN-GPE and RoCE.
 */
export function wireguardPort(vxlanPort: number): number {
  return vxlanPort - 1;
}

/** Names the packets that a firewall has to allow for a kind of encryption. */
export function encryptedPackets(kind: Encryption, vxlanPort: number): string {
  return kind === "ipsec" ? "IP protocol 50 (ESP)" : `UDP port ${wireguardPort(vxlanPort)}`;
}

/** The packets of other nodes that arrive at a node besides VXLAN in the clear. */
export interface EncryptedTraffic {
  /** Whether IPsec encrypts VXLAN (IP protocol 50). */
  readonly esp: boolean;
  /** The UDP port of WireGuard; absent where it encrypts nothing. */
  readonly wireguardPort?: number;
}

/** Returns the encrypted traffic that a node has to accept. @param encryptions what the node's networks are encrypted with */
export function encryptedTraffic(encryptions: ReadonlySet<Encryption>, vxlanPort: number): EncryptedTraffic {
  return {
    esp: encryptions.has("ipsec"),
    ...(encryptions.has("wireguard") && { wireguardPort: wireguardPort(vxlanPort) }),
  };
}
