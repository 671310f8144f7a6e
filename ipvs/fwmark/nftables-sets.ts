/**
 * Keeps the sets, and the rules that use them, in a table of nf_tables. No iptables rule is needed then.
 *
 * ```
 * table ip tswarm-mangle {
 *   map virtual-marks     { type ipv4_addr : mark }                    10.0.1.2 : 0x100
 *   map virtual-udp-marks { type ipv4_addr : mark }                    10.0.1.2 : 0x5f5e200
 *   map published-marks   { type inet_proto . inet_service : mark }    tcp . 8080 : 0x100
 *
 *   chain call   { type filter hook output priority mangle - 1;     meta mark set ip daddr map @virtual-marks
 *                                                                   meta l4proto udp meta mark set ip daddr map @virtual-udp-marks }
 *   chain arrive { type filter hook prerouting priority mangle - 1; the same rules, each after iifname != { "eth*", "ov*" }
 *                                                                   fib daddr type local
 *                                                                   meta mark set meta l4proto . th dport map @published-marks }
 * }
 * ```
 *
 * Each chain begins with `tcp flags & syn == 0 accept`, because IPVS finds a known connection without a mark. Every
 * datagram is marked, since IPVS may have forgotten its flow.
 *
 * The sets and chains that refuse packets are those of the nf_tables driver: see nftables/layout.ts.
 */
import { NftBatch } from "../../native-bindings/nftables/batch.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { type Expression, slot } from "../../native-bindings/nftables/expression.js";
import type { Hook, SetDefinition, SetElement, TableId } from "../../native-bindings/nftables/objects.js";
import type { Family } from "../family.js";
import { PROTOCOL_NUMBERS } from "../frontends.js";
import { chainsIntact, keyText, rulesByChain, sameSet } from "../nftables/kernel-table.js";
import {
  ACCEPT_LATER_SEGMENTS,
  destinationAddressOf,
  FROM_BEHIND,
  keyTypeOf,
  LOCAL_PORT,
  littleEndian,
  protocolIs,
  refusingChains,
  type StaticChain,
} from "../nftables/layout.js";
import { commitBatch, encodeKey } from "../nftables/transaction.js";
import { frontendsOfSets, MARK_SETS, type MarkSet, NO_SETS, type SetChange, type SetStore } from "./mark-sets.js";

/** Just before the mangle table. The sandboxes that an earlier agent has left have their chains at this priority too. */
const PRIORITY = nft.PRIORITY_MANGLE - 1;
/** IPVS takes these packets only after the input hook's filters. */
const MARKED_FROM_BEHIND: readonly Expression[] = [
  ...FROM_BEHIND,
  { kind: "cmp", source: slot(0), operator: "neq", value: Buffer.from("lo\0") },
  { kind: "meta", key: "mark", destination: slot(0) },
  { kind: "cmp", source: slot(0), operator: "neq", value: littleEndian(0) },
];

export const NFTABLES_SETS: SetStore = {
  read({ nft: socket }, family) {
    const table = tableOf(family);
    if (!socket.tables(family).some((found) => found.table === table.table)) return NO_SETS;
    const found = new Map(socket.sets(table).map((set) => [set.name, set]));
    const sets = setsOf(family);
    if (found.size !== sets.length || !sets.every((set) => sameSet(set, found.get(set.name)))) {
      return { ...NO_SETS, exists: true };
    }
    const chains = socket.chains(family).filter((chain) => chain.table === table.table);
    const plainChains = chainsOf(family);
    const rules = rulesByChain(socket.rules(table));
    const intact = chains.length === plainChains.length && chainsIntact({ plainChains }, chains, rules);
    const read = ({ name }: MarkSet) => new Map(socket.elements({ ...table, name }).map((one) => entryOf(one, family)));
    return { exists: true, intact, frontends: frontendsOfSets(family, read) };
  },

  write(kernel, change) {
    commitBatch(kernel.nft, batchOf(change), "ipvs");
  },
};

function batchOf({ family, action, entries }: SetChange): NftBatch {
  const table = tableOf(family);
  const batch = new NftBatch();
  // Adding the table first lets its deletion succeed whether it exists or not.
  if (action !== "update") batch.addTable(table).deleteTable(table);
  if (action === "rebuild") {
    batch.addTable(table);
    for (const set of setsOf(family)) batch.addSet(set);
    for (const { chain, rules } of chainsOf(family)) {
      batch.addChain(chain);
      for (const expressions of rules) batch.addRule({ ...table, chain: chain.name, expressions });
    }
  }
  for (const { set, deleted, added } of entries) {
    const target = { ...table, name: set.name };
    if (deleted.length > 0)
      batch.deleteElements(
        target,
        deleted.map((key) => elementOf(key)),
      );
    const elements = [...added].map(([key, mark]) => elementOf(key, set.hasMarks ? mark : undefined));
    if (elements.length > 0) batch.addElements(target, elements);
  }
  return batch;
}

function elementOf(key: string, mark?: number): SetElement {
  const bytes = encodeKey(key, Buffer.alloc(4), Buffer.alloc(8), Buffer.alloc(16));
  return mark === undefined ? { key: bytes } : { key: bytes, value: littleEndian(mark) };
}

function entryOf({ key, value }: SetElement, family: Family): [string, number] {
  return [keyText(key, family), value?.length === 4 ? Buffer.from(value).readUInt32LE() : 0];
}

function tableOf(family: Family): TableId {
  return { family, table: "tswarm-mangle" };
}

function setsOf(family: Family): SetDefinition[] {
  const map = { flags: nft.NFT_SET_MAP, dataType: nft.KEY_TYPE_MARK, dataLength: 4, userdata: nft.HOST_ENDIAN_VALUE };
  return MARK_SETS[family].map(({ name, key, hasMarks }, index) => ({
    ...tableOf(family),
    name,
    id: index + 1,
    ...keyTypeOf(key, family),
    ...(hasMarks ? map : { flags: 0 }),
  }));
}

/** The chains, each after those that it jumps to. */
function chainsOf(family: Family): StaticChain[] {
  const table = tableOf(family);
  const chain = (name: string, hook: Hook, ...rules: StaticChain["rules"]): StaticChain => ({
    chain: { ...table, name, base: { type: "filter", hook, priority: PRIORITY } },
    rules: [ACCEPT_LATER_SEGMENTS, ...rules],
  });
  const address = destinationAddressOf(family);
  const udp = protocolIs("eq", PROTOCOL_NUMBERS.udp);
  const marking = [
    [address, ...markBy("virtual-marks")],
    [...udp, address, ...markBy("virtual-udp-marks")],
  ];
  const passing = marking.map((rule) => [...FROM_BEHIND, ...rule]);
  return [
    ...refusingChains(table, family, [MARKED_FROM_BEHIND]),
    chain("call", "output", ...marking),
    chain("arrive", "prerouting", ...passing, [...LOCAL_PORT, ...markBy("published-marks")]),
  ];
}

function markBy(set: MarkSet["name"]): Expression[] {
  return [
    { kind: "lookup", set, source: slot(0), destination: slot(0) },
    { kind: "meta", key: "mark", source: slot(0) },
  ];
}
