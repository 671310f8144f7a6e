/** Compiles the actions that look up a map. Each has an anonymous one, which goes with its rule. The module is pure. */
import { ipToBytes } from "../../native-bindings/address-text.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import type { Expression } from "../../native-bindings/nftables/expression.js";
import type { SetDefinition, SetElement } from "../../native-bindings/nftables/objects.js";
import { ADDRESS_OFFSETS, hostBytes, macBytes, REGISTER, SOURCE_MAC } from "./nftables-match.js";
import type { PacketAction, RuleFamily } from "./rules.js";

/** The name of a rule's map in its `lookup`, until the kernel replaces %d by a number. */
export const MAP_NAME = "__map%d";

export interface RuleMap extends Pick<SetDefinition, "keyType" | "keyLength" | "dataType" | "dataLength" | "userdata"> {
  readonly elements: readonly SetElement[];
}

export type MapAction = Extract<PacketAction, { kind: "dnat-slots" | "connection-mark-by-mac" }>;

const LOOKUP: Expression = { kind: "lookup", set: MAP_NAME, source: REGISTER, destination: REGISTER };
const ADDRESSES = {
  ip: { dataType: nft.KEY_TYPE_IPV4_ADDRESS, dataLength: 4 },
  ip6: { dataType: nft.KEY_TYPE_IPV6_ADDRESS, dataLength: 16 },
} as const;

export function compileMapAction(action: MapAction, family: RuleFamily): { expressions: Expression[]; map: RuleMap } {
  if (action.kind === "connection-mark-by-mac") {
    const elements = Object.entries(action.marks).map(([mac, mark]) => ({
      key: macBytes(mac),
      value: hostBytes(mark, 4),
    }));
    const types = { keyType: nft.KEY_TYPE_ETHER_ADDRESS, keyLength: 6, dataType: nft.KEY_TYPE_MARK, dataLength: 4 };
    return {
      expressions: [...SOURCE_MAC, LOOKUP, { kind: "ct", key: "mark", source: REGISTER }],
      map: { ...types, userdata: nft.HOST_ENDIAN_VALUE, elements },
    };
  }
  const { slots, hashSeed: seed } = action;
  const modulus = slots.length;
  const length = ADDRESSES[family].dataLength;
  const slot: Expression[] =
    seed === undefined
      ? [{ kind: "numgen", mode: "increment", modulus, offset: 0, destination: REGISTER }]
      : [
          { kind: "payload", base: "network", offset: ADDRESS_OFFSETS[family].source, length, destination: REGISTER },
          { kind: "hash", source: REGISTER, destination: REGISTER, length, modulus, seed },
        ];
  const elements = slots.flatMap((address, at) =>
    address ? { key: hostBytes(at, 4), value: ipToBytes(address) } : [],
  );
  return {
    expressions: [...slot, LOOKUP, { kind: "nat", type: "destination", family, address: REGISTER }],
    map: { keyType: nft.KEY_TYPE_INTEGER, keyLength: 4, ...ADDRESSES[family], userdata: nft.HOST_ENDIAN_KEY, elements },
  };
}

/** Describes the elements of a map, whatever their order. */
export function describeMap(elements: readonly SetElement[]): string {
  const hex = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString("hex");
  const texts = elements.map(({ key, value }) => `${hex(key)} : ${hex(value)}`);
  return `{ ${texts.sort().join(", ")} }`;
}
