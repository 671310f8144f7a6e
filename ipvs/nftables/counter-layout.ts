/**
 * Defines the tables that count traffic. A NAT chain sees only the first packet of a connection, so these are filter chains, and they take
 * the frontend and the backend from the packet's conntrack entry.
 *
 * ```
 * table ip tswarm-count-virtual {
 *   set connections, requests, responses { type ipv4_addr . ipv4_addr; flags dynamic,timeout; timeout 7m }
 *   chain postrouting { ct status dnat and not confirmed      update @connections { ct original daddr . ct reply saddr counter }
 *                       ct status dnat ct direction original  update @requests    { … counter } }
 *   chain prerouting  { ct status dnat ct direction reply     update @responses   { … counter } }
 * }
 * ```
 *
 * `tswarm-count-published` has all three rules in the forward hook, and its keys are protocol, port and backend. Both tables exist for IPv6 too.
 *
 * Packets create the elements. So a packet costs one hash lookup however many services there are, a change of services writes nothing
 * here, and a reading costs nothing for backends that the namespace has not called. The tables are apart from `tswarm-lb`, which the
 * driver rebuilds if it finds anything else in it.
 */
import { bytesToIp } from "../../native-bindings/address-text.js";
import type { NftBatch } from "../../native-bindings/nftables/batch.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { type Expression, slot } from "../../native-bindings/nftables/expression.js";
import { concatenatedType, type Hook, type TableId } from "../../native-bindings/nftables/objects.js";
import { FAMILIES, type Family, familyOfService } from "../family.js";
import { portKey, portKeyOfNumbers } from "../frontends.js";
import type { TrafficCounts, VirtualService } from "../load-balancer.js";
import { littleEndian } from "./layout.js";

/** An element that no packet has touched for this long is removed. No common period of jobs is near it, whose element would return unnoticed. */
export const ELEMENT_TIMEOUT_MS = 7 * 60_000;
/** How often the kernel looks for such elements; its default is every second. */
const COLLECTION_INTERVAL_MS = 60_000;
/** After the filters, so that what they drop is not counted. */
const PRIORITY = nft.PRIORITY_FILTER + 50;

const ORIGINAL = 0;
const REPLY = 1;

export interface CounterTable {
  readonly id: TableId;
  readonly keyType: number;
  readonly keyLength: number;
  /** Loads the key into the registers from the first on. */
  readonly key: readonly Expression[];
  readonly hooks: { readonly requests: Hook; readonly responses: Hook };
  /** Returns the frontends of a service that this table counts. */
  frontends(service: VirtualService): readonly string[];
  parseKey(key: Uint8Array): { readonly frontend: string; readonly backend: string };
}

const ADDRESSES = {
  ip: { type: nft.KEY_TYPE_IPV4_ADDRESS, bytes: 4, source: "sourceIp", destination: "destinationIp" },
  ip6: { type: nft.KEY_TYPE_IPV6_ADDRESS, bytes: 16, source: "sourceIp6", destination: "destinationIp6" },
} as const;

function virtualTable(family: Family): CounterTable {
  const { type, bytes, source, destination } = ADDRESSES[family];
  return {
    id: { family, table: "tswarm-count-virtual" },
    keyType: concatenatedType(type, type),
    keyLength: 2 * bytes,
    key: [
      { kind: "ct", key: destination, direction: ORIGINAL, destination: slot(0) },
      { kind: "ct", key: source, direction: REPLY, destination: slot(bytes / 4) },
    ],
    // These hooks also see the clients that a task forwards. A task that calls itself sends each packet through both, so each counts one direction.
    hooks: { requests: "postrouting", responses: "prerouting" },
    frontends: (service) => (service.virtual && familyOfService(service) === family ? [service.virtual.address] : []),
    parseKey: (key) => ({ frontend: bytesToIp(key.subarray(0, bytes)), backend: bytesToIp(key.subarray(bytes)) }),
  };
}

function publishedTable(family: Family): CounterTable {
  const { type, bytes, source } = ADDRESSES[family];
  return {
    id: { family, table: "tswarm-count-published" },
    keyType: concatenatedType(nft.KEY_TYPE_INET_PROTOCOL, nft.KEY_TYPE_INET_SERVICE, type),
    keyLength: 8 + bytes,
    key: [
      { kind: "meta", key: "l4proto", destination: slot(0) },
      { kind: "ct", key: "destinationPort", direction: ORIGINAL, destination: slot(1) },
      { kind: "ct", key: source, direction: REPLY, destination: slot(2) },
    ],
    hooks: { requests: "forward", responses: "forward" },
    frontends: (service) => (familyOfService(service) === family ? service.published.map(portKey) : []),
    parseKey: (key) => ({
      frontend: portKeyOfNumbers(key[0]!, (key[4]! << 8) | key[5]!),
      backend: bytesToIp(key.subarray(8)),
    }),
  };
}

export const COUNTER_TABLES: readonly CounterTable[] = [...FAMILIES.map(virtualTable), ...FAMILIES.map(publishedTable)];

export interface CounterSet {
  readonly name: string;
  readonly measure: keyof TrafficCounts;
  readonly unit: "packets" | "bytes";
  readonly hook: keyof CounterTable["hooks"];
  readonly match: readonly Expression[];
}

/** Matches translated connections in which none of the other bits is set. */
function translated(without = 0): Expression[] {
  const mask = littleEndian(nft.CT_STATUS_DST_NAT | without);
  return [
    { kind: "ct", key: "status", destination: slot(0) },
    { kind: "bitwise", source: slot(0), destination: slot(0), length: 4, mask, xor: littleEndian(0) },
    { kind: "cmp", source: slot(0), operator: "eq", value: littleEndian(nft.CT_STATUS_DST_NAT) },
  ];
}

function towards(direction: number): Expression[] {
  return [
    { kind: "ct", key: "direction", destination: slot(0) },
    { kind: "cmp", source: slot(0), operator: "eq", value: Uint8Array.of(direction) },
    ...translated(),
  ];
}

/** The sets of every table, each with one rule. */
export const COUNTER_SETS: readonly CounterSet[] = [
  // Only the first packet is unconfirmed; `ct state new` would also match a repeated SYN, and datagrams until one is answered.
  {
    name: "connections",
    measure: "connections",
    unit: "packets",
    hook: "requests",
    match: translated(nft.CT_STATUS_CONFIRMED),
  },
  { name: "requests", measure: "requestBytes", unit: "bytes", hook: "requests", match: towards(ORIGINAL) },
  { name: "responses", measure: "responseBytes", unit: "bytes", hook: "responses", match: towards(REPLY) },
];

/** Appends the creation of a table. The sets get no size, which the kernel would allocate at once; it limits them to 65,535 elements. */
export function addCounterTable(batch: NftBatch, { id, keyType, keyLength, key, hooks }: CounterTable): void {
  batch.addTable(id, { exclusive: true });
  for (const hook of new Set([hooks.requests, hooks.responses])) {
    batch.addChain({ ...id, name: hook, base: { type: "filter", hook, priority: PRIORITY } });
  }
  const flags = nft.NFT_SET_TIMEOUT | nft.NFT_SET_EVAL;
  const expiry = { timeoutMs: ELEMENT_TIMEOUT_MS, intervalMs: COLLECTION_INTERVAL_MS };
  for (const { name, hook, match } of COUNTER_SETS) {
    const count: Expression = { kind: "dynset", set: name, operation: "update", source: slot(0), counter: true };
    batch.addSet({ ...id, name, flags, keyType, keyLength, expiry });
    batch.addRule({ ...id, chain: hooks[hook], expressions: [...match, ...key, count] });
  }
}
