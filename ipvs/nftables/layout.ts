/**
 * Defines the table of one namespace and address family, with everything that it has before the first service is added.
 *
 * ```
 * table ip tswarm-lb {
 *   map virtual-services   { type ipv4_addr : verdict }                     10.0.1.2 : goto service-256
 *   map published-services { type inet_proto . inet_service : verdict }     tcp . 8080 : goto service-256
 *   set virtual-addresses  { type ipv4_addr }                               every virtual address, with or without backends
 *   set refused-ports      { type inet_proto . inet_service }               published, but without backends
 *   map endpoints-0 … 63   { type mark : ipv4_addr }                        slot of a service : backend
 *   chain service-256      { dnat to numgen inc mod 3 offset 65536 map @endpoints-0 }
 *   chain service-257      { dnat to jhash ip saddr mod 256 seed 0x74737761 offset 65536 map @endpoints-1 }
 *
 *   chain call   { type nat hook output priority dstnat;     meta l4proto != icmp ip daddr vmap @virtual-services }
 *   chain pass   { type nat hook prerouting priority dstnat; iifname != { "eth*", "ov*" } meta l4proto != icmp ip daddr vmap @virtual-services }
 *   chain arrive { type nat hook prerouting priority dstnat; fib daddr type local meta l4proto . th dport vmap @published-services }
 *   chain refuse { type filter hook input priority filter;   tcp flags & syn == 0 accept
 *                                                            ip daddr @virtual-addresses goto refuse-now
 *                                                            ct state new meta l4proto . th dport @refused-ports goto refuse-now }
 *   chain refuse-now { meta l4proto icmp return; meta l4proto tcp reject with tcp reset; reject }
 * }
 * ```
 *
 * Every service has a chain with a counter of its own, so round robin is exact for each service, however the calls to many
 * services interleave. With one counter for all services with the same number of backends, alternate calls to two services would
 * go to one backend each; and random numbers miss "8 to 12 of 30" in a third of all cases.
 *
 * The price is small. A rule that looks up a map makes the kernel walk that map and its other rules once, to check for loops.
 * With one map for all services 5,000 of them took 1.3 s to load; with 64 maps it is 0.1 s.
 *
 * IPv6 services are in a table of the same name and form, `ip6 tswarm-lb`. It exists only while there are such services.
 *
 * A virtual address is a local route of the namespace: a packet that no rule translated comes back over `lo` and would reach the
 * task's own listener on 0.0.0.0. The input hook refuses it, and also packets that neighbours send to a virtual address. It
 * is refused there and not in the output hook, because a UDP sender would see a refusal there as EPERM. Echo requests pass: the
 * namespace answers them itself.
 */
import * as nft from "../../native-bindings/nftables/constants.js";
import { type Expression, slot, VERDICT_REGISTER } from "../../native-bindings/nftables/expression.js";
import {
  type Chain,
  concatenatedType,
  type SetDefinition,
  type TableId,
} from "../../native-bindings/nftables/objects.js";
import { matchSyn } from "../../netns/packet-filter/nftables-match.js";
import type { Family } from "../family.js";
import { NEIGHBOUR_LINKS, SHARED_NEIGHBOUR_LINKS } from "../frontends.js";

/** Number of maps that the endpoints of all services are distributed over, which keeps the kernel's loop check of each map short. */
const SHARDS = 64;
const SHARD_BITS = 6;
/** Bits of a 32-bit map key that number the slot: what a 24-bit mark leaves after its low 6 bits have selected the map. */
const SLOT_BITS = 14;

export type StaticSet = "virtual-services" | "published-services" | "virtual-addresses" | "refused-ports";

/** The number of the map that has a service's slots. */
export function shardOf(mark: number): number {
  return mark & (SHARDS - 1);
}

/** The key of a service's slot 0. The low bits of the mark are in the map's name, the others are above the slot's 14 bits. */
export function firstSlotOf(mark: number): number {
  return ((mark >>> SHARD_BITS) << SLOT_BITS) >>> 0;
}

/** The inverse of {@link shardOf} and {@link firstSlotOf}. */
export function slotOfKey(shard: number, key: number): { mark: number; index: number } {
  return { mark: ((key >>> SLOT_BITS) << SHARD_BITS) | shard, index: key & ((1 << SLOT_BITS) - 1) };
}

export function shardName(shard: number): string {
  return `endpoints-${shard}`;
}

export function shardOfName(name: string): number | undefined {
  const shard = name.startsWith("endpoints-") ? Number(name.slice(10)) : Number.NaN;
  return Number.isInteger(shard) && shard >= 0 && shard < SHARDS && shardName(shard) === name ? shard : undefined;
}

export function chainName(mark: number): string {
  return `service-${mark}`;
}

export function markOfChain(name: string): number | undefined {
  const mark = name.startsWith("service-") ? Number(name.slice(8)) : Number.NaN;
  return Number.isInteger(mark) && mark > 0 && mark <= 0xffffff && chainName(mark) === name ? mark : undefined;
}

const PORT_TYPE = concatenatedType(nft.KEY_TYPE_INET_PROTOCOL, nft.KEY_TYPE_INET_SERVICE);

/** The numbers that differ between the address families. */
interface FamilyNumbers {
  readonly addressType: number;
  readonly addressBytes: number;
  /** Offsets of the addresses in the IP header. */
  readonly sourceOffset: number;
  readonly destinationOffset: number;
  readonly icmp: number;
  readonly portUnreachable: number;
}

const NUMBERS: Readonly<Record<Family, FamilyNumbers>> = {
  ip: {
    addressType: nft.KEY_TYPE_IPV4_ADDRESS,
    addressBytes: 4,
    sourceOffset: 12,
    destinationOffset: 16,
    icmp: nft.IPPROTO_ICMP,
    portUnreachable: nft.ICMP_PORT_UNREACH,
  },
  ip6: {
    addressType: nft.KEY_TYPE_IPV6_ADDRESS,
    addressBytes: 16,
    sourceOffset: 8,
    destinationOffset: 24,
    icmp: nft.IPPROTO_ICMPV6,
    portUnreachable: nft.ICMPV6_PORT_UNREACH,
  },
};

/** The table of one address family, with its sets, chains and rules. */
export interface Layout {
  readonly family: Family;
  readonly table: TableId;
  /** The sets that always exist. None has a size, because the kernel then keeps them in hash tables that grow. */
  readonly plainSets: readonly (SetDefinition & { readonly name: StaticSet })[];
  /** The chains that always exist, with their rules. */
  readonly plainChains: readonly StaticChain[];
  shardSet(shard: number): SetDefinition;
  /**
   * The only rule of a service's chain.
   * @param slots the number of slots, at least 1
   * @param isHashed whether the client's address selects the slot, instead of a counter
   */
  serviceRule(mark: number, slots: number, isHashed?: boolean): readonly Expression[];
}

export interface StaticChain {
  readonly chain: Chain;
  readonly rules: readonly (readonly Expression[])[];
}

function makeLayout(family: Family): Layout {
  const table: TableId = { family, table: "tswarm-lb" };
  const { addressType, addressBytes } = NUMBERS[family];
  return {
    family,
    table,
    plainSets: [...addressSets(table, family), ...portSets(table)],
    plainChains: [...refusingChains(table, family), ...virtualChains(table, family), preroutingChain(table)],
    shardSet: (shard) => ({
      ...table,
      name: shardName(shard),
      id: 100 + shard,
      flags: nft.NFT_SET_MAP,
      keyType: nft.KEY_TYPE_MARK,
      keyLength: 4,
      dataType: addressType,
      dataLength: addressBytes,
      userdata: nft.HOST_ENDIAN_KEY,
    }),
    serviceRule: (mark, slots, isHashed = false) => [
      ...(isHashed ? hashedSlot(NUMBERS[family], firstSlotOf(mark), slots) : [countedSlot(firstSlotOf(mark), slots)]),
      { kind: "lookup", set: shardName(shardOf(mark)), source: first, destination: first },
      { kind: "nat", type: "destination", family, address: first },
    ],
  };
}

function countedSlot(offset: number, modulus: number): Expression {
  return { kind: "numgen", mode: "increment", modulus, offset, destination: first };
}

/** Any number would do, but it must never change: all nodes and releases have to send a client to the same backend. */
export const HASH_SEED = 0x74737761;

function hashedSlot(
  { sourceOffset, addressBytes: length }: FamilyNumbers,
  offset: number,
  modulus: number,
): Expression[] {
  return [
    { kind: "payload", base: "network", offset: sourceOffset, length, destination: first },
    { kind: "hash", source: first, destination: first, length, modulus, seed: HASH_SEED, offset },
  ];
}

export function keyTypeOf(key: "address" | "port", family: Family): Pick<SetDefinition, "keyType" | "keyLength"> {
  if (key === "port") return { keyType: PORT_TYPE, keyLength: 8 };
  return { keyType: NUMBERS[family].addressType, keyLength: NUMBERS[family].addressBytes };
}

function addressSets(table: TableId, family: Family): Layout["plainSets"] {
  const key = keyTypeOf("address", family);
  return [
    { ...table, name: "virtual-services", id: 1, flags: nft.NFT_SET_MAP, ...key, ...VERDICTS },
    { ...table, name: "virtual-addresses", id: 2, flags: 0, ...key },
  ];
}

function portSets(table: TableId): Layout["plainSets"] {
  const key = keyTypeOf("port", "ip");
  return [
    { ...table, name: "published-services", id: 3, flags: nft.NFT_SET_MAP, ...key, ...VERDICTS },
    { ...table, name: "refused-ports", id: 4, flags: 0, ...key },
  ];
}

const VERDICTS = { dataType: nft.NFT_DATA_VERDICT, dataLength: 16 };

const first = slot(0);
const second = slot(1);
const PROTOCOL: Expression = { kind: "meta", key: "l4proto", destination: first };
const DESTINATION_PORT: Expression = {
  kind: "payload",
  base: "transport",
  offset: 2,
  length: 2,
  destination: second,
};

export function protocolIs(operator: "eq" | "neq", protocol: number): Expression[] {
  return [PROTOCOL, { kind: "cmp", source: first, operator, value: Uint8Array.of(protocol) }];
}

/** Ends a chain for the TCP segments that open no connection, which are most packets. */
export const ACCEPT_LATER_SEGMENTS: readonly Expression[] = [
  ...protocolIs("eq", nft.IPPROTO_TCP),
  ...matchSyn(false),
  { kind: "verdict", verdict: { kind: "accept" } },
];

const goto = (chain: string): Expression => ({ kind: "verdict", verdict: { kind: "goto", chain } });

/** Loads the packet's destination address into the first register. */
export function destinationAddressOf(family: Family): Expression {
  const { destinationOffset: offset, addressBytes: length } = NUMBERS[family];
  return { kind: "payload", base: "network", offset, length, destination: first };
}

/** Matches a packet for a local address, and loads its protocol and port into the first two registers. */
export const LOCAL_PORT: readonly Expression[] = [
  { kind: "fib", result: "type", flags: nft.NFTA_FIB_F_DADDR, destination: first },
  { kind: "cmp", source: first, operator: "eq", value: littleEndian(nft.RTN_LOCAL) },
  PROTOCOL,
  DESTINATION_PORT,
];

/** Matches a packet that comes from a client behind the namespace; see {@link NEIGHBOUR_LINKS}. */
export const FROM_BEHIND: readonly Expression[] = [
  { kind: "meta", key: "iifname", destination: first },
  { kind: "cmp", source: first, operator: "neq", value: Buffer.from(NEIGHBOUR_LINKS) },
  { kind: "cmp", source: first, operator: "neq", value: Buffer.from(SHARED_NEIGHBOUR_LINKS) },
];

/** The chains that translate virtual addresses: for the namespace's own packets, and for those that it forwards. */
function virtualChains(table: TableId, family: Family): StaticChain[] {
  const priority = nft.PRIORITY_NAT_DESTINATION;
  const translate: readonly Expression[] = [
    ...protocolIs("neq", NUMBERS[family].icmp),
    destinationAddressOf(family),
    { kind: "lookup", set: "virtual-services", source: first, destination: VERDICT_REGISTER },
  ];
  return [
    { chain: { ...table, name: "call", base: { type: "nat", hook: "output", priority } }, rules: [translate] },
    {
      chain: { ...table, name: "pass", base: { type: "nat", hook: "prerouting", priority } },
      rules: [[...FROM_BEHIND, ...translate]],
    },
  ];
}

/**
 * The chains that refuse packets by the table's sets `virtual-addresses` and `refused-ports`.
 * @param spared matches for packets that pass all the same
 */
export function refusingChains(
  table: TableId,
  family: Family,
  spared: readonly (readonly Expression[])[] = [],
): StaticChain[] {
  const { icmp, portUnreachable } = NUMBERS[family];
  return [
    {
      chain: { ...table, name: "refuse-now" },
      rules: [
        ...[protocolIs("eq", icmp), ...spared].map((match): Expression[] => [
          ...match,
          { kind: "verdict", verdict: { kind: "return" } },
        ]),
        [...protocolIs("eq", nft.IPPROTO_TCP), { kind: "reject", type: "tcp-reset" }],
        [{ kind: "reject", type: "icmp", code: portUnreachable }],
      ],
    },
    {
      chain: { ...table, name: "refuse", base: { type: "filter", hook: "input", priority: nft.PRIORITY_FILTER } },
      rules: [
        // No socket has such a connection, so the kernel resets it itself.
        ACCEPT_LATER_SEGMENTS,
        [destinationAddressOf(family), { kind: "lookup", set: "virtual-addresses", source: first }, goto("refuse-now")],
        REFUSED_PORTS,
      ],
    },
  ];
}

const NEW_CONNECTION: readonly Expression[] = [
  { kind: "ct", key: "state", destination: first },
  {
    kind: "bitwise",
    source: first,
    destination: first,
    length: 4,
    mask: littleEndian(nft.CT_STATE_NEW),
    xor: littleEndian(0),
  },
  { kind: "cmp", source: first, operator: "neq", value: littleEndian(0) },
];

/**
 * This rule also keeps connection tracking on, which the kernel does for an address family in a namespace only while some rule needs it.
 * Connections would otherwise break when the last service loses its chain, although their backend is only draining.
 */
const REFUSED_PORTS: readonly Expression[] = [
  ...NEW_CONNECTION,
  PROTOCOL,
  DESTINATION_PORT,
  { kind: "lookup", set: "refused-ports", source: first },
  goto("refuse-now"),
];

function preroutingChain(table: TableId): StaticChain {
  return {
    chain: {
      ...table,
      name: "arrive",
      base: { type: "nat", hook: "prerouting", priority: nft.PRIORITY_NAT_DESTINATION },
    },
    rules: [
      [...LOCAL_PORT, { kind: "lookup", set: "published-services", source: first, destination: VERDICT_REGISTER }],
    ],
  };
}

/**
 * Encodes a number as the kernel has it in a register, in the host's byte order; every platform that this project supports is
 * little endian.
 */
export function littleEndian(number: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(number);
  return bytes;
}

export const LAYOUTS: Readonly<Record<Family, Layout>> = { ip: makeLayout("ip"), ip6: makeLayout("ip6") };
