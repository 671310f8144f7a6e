/** Computes what encrypted networks need of IPsec on this node, as a pure function of its networks, the rows and the keys. */
import { isIPv4 } from "node:net";
import type { IpsecKey, IpsecPeer, IpsecWanted } from "../../../../ipsec/wanted.js";
import type { NetworkFacts } from "../network-facts.js";
import type { RowTable } from "../rows/row-table.js";
import type { Announcements, NetworkKey, NetworkKeyRing } from "./network-key-ring.js";

export interface IpsecState {
  readonly nodeId: string;
  readonly vxlanPort: number;
  readonly tunnelAddress?: string;
  readonly networks: ReadonlyMap<string, NetworkFacts>;
  readonly ring: NetworkKeyRing;
}

/** Returns the newest key that each peer on an encrypted network has announced. */
export function keyAnnouncements({ networks, nodeId: self }: IpsecState, rows: RowTable): Announcements {
  const announcements = new Map<string, number>();
  for (const { nodeId, networkKey } of endpoints(networks, rows)) {
    if (nodeId === self) continue;
    // While a node announces a new key, some of its rows still have the one before.
    announcements.set(nodeId, Math.max(networkKey, announcements.get(nodeId) ?? 0));
  }
  return announcements;
}

export function ipsecWanted(state: IpsecState, rows: RowTable): IpsecWanted {
  const { tunnelAddress = "", vxlanPort } = state;
  return {
    localAddress: tunnelAddress,
    vxlanPort,
    vnis: encryptedNetworks(state.networks).map(({ vni }) => vni),
    peers: isIPv4(tunnelAddress) ? peers(state, rows) : [],
  };
}

function peers({ nodeId: self, networks, ring, tunnelAddress }: IpsecState, rows: RowTable): readonly IpsecPeer[] {
  const receiveKeys = ring.keys.map(ipsecKey);
  const byAddress = new Map<string, IpsecPeer>();
  for (const { nodeId, tunnelAddress: address } of endpoints(networks, rows)) {
    if (nodeId === self || address === tunnelAddress || !isIPv4(address) || byAddress.has(address)) continue;
    const sendKey = receiveKeys[ring.keys.findIndex(({ lamportTime }) => lamportTime === ring.sending.get(nodeId))];
    if (sendKey) byAddress.set(address, { address, sendKey, receiveKeys });
  }
  return [...byAddress.values()];
}

function* endpoints(networks: ReadonlyMap<string, NetworkFacts>, rows: RowTable) {
  for (const { id } of encryptedNetworks(networks)) yield* rows.endpointsOf(id).values();
}

function encryptedNetworks(networks: ReadonlyMap<string, NetworkFacts>): readonly NetworkFacts[] {
  return [...networks.values()].filter(({ encryption }) => encryption === "ipsec");
}

function ipsecKey({ lamportTime, key }: NetworkKey): IpsecKey {
  return { tag: lamportTime % 2 ** 32, key };
}
