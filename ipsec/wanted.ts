/** The wanted IPsec state of this node's encrypted networks. */
export interface IpsecWanted {
  /** The address of this node's tunnels, as other nodes know it (IPv4). */
  readonly localAddress: string;
  readonly vxlanPort: number;
  /** The VXLAN ids of all encrypted networks of this node, also while no key is known: nothing of them may pass in the clear. */
  readonly vnis: readonly number[];
  readonly peers: readonly IpsecPeer[];
}

/** Another node that has tasks on an encrypted network of this node. */
export interface IpsecPeer {
  readonly address: string;
  readonly sendKey: IpsecKey;
  /** All keys with which the peer may send, `sendKey` among them. */
  readonly receiveKeys: readonly IpsecKey[];
}

export interface IpsecKey {
  /** The low 32 bits of the key's Lamport time, part of the SPI. */
  readonly tag: number;
  /** The AES-128 key, 16 bytes long. */
  readonly key: Uint8Array;
}
