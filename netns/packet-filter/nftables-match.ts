/**
 * Compiles the match of a rule to nf_tables expressions, which end the rule's evaluation unless all conditions hold. All
 * functions are pure.
 */
import { endianness } from "node:os";
import { ipToBytes } from "../../native-bindings/address-text.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { type Expression, type MetaKey, slot } from "../../native-bindings/nftables/expression.js";
import { maskOf, parsePrefix } from "./address-prefix.js";
import { type PortRun, portRuns } from "./port-runs.js";
import { type ConnectionMatch, NEIGHBOUR_DISCOVERY_TYPES, type PacketMatch, type TransportProtocol } from "./rules.js";

/** The register that every match and action uses; no value is kept from one step to the next. */
export const REGISTER = 1;
export const ALL_BITS = 0xffff_ffff;
/** Name of a rule's anonymous port set in its `lookup`, until the kernel replaces %d by a number. */
const PORT_SET_NAME = "__set%d";
const PROTOCOL_NUMBERS: Readonly<Record<TransportProtocol, number>> = {
  tcp: nft.IPPROTO_TCP,
  udp: nft.IPPROTO_UDP,
  sctp: nft.IPPROTO_SCTP,
};
const STATE_BITS = {
  new: nft.CT_STATE_NEW,
  established: nft.CT_STATE_ESTABLISHED,
  related: nft.CT_STATE_RELATED,
  invalid: nft.CT_STATE_INVALID,
} as const;
/** Offsets of the addresses in the headers of IPv4 (RFC 791) and IPv6 (RFC 8200). */
export const ADDRESS_OFFSETS = { ip: { source: 12, destination: 16 }, ip6: { source: 8, destination: 24 } } as const;
/** A connection's original direction: IP_CT_DIR_ORIGINAL of include/uapi/linux/netfilter/nf_conntrack_tuple_common.h. */
export const ORIGINAL = 0;
const REPLY = 1;
/** The flags of a TCP segment (RFC 9293). */
const TCP_FLAGS = { syn: 0x02, reset: 0x04 } as const;
const CONNECTION_KEYS = {
  ip: { source: "sourceIp", destination: "destinationIp" },
  ip6: { source: "sourceIp6", destination: "destinationIp6" },
} as const;
/** The hardware type of Ethernet in include/uapi/linux/if_arp.h. */
const ARPHRD_ETHER = 1;

/**
 * The anonymous set that the rule's only lookup reads, with protocol and port together as the key. The kernel would store a set
 * of ports alone as a bitmap, which takes time linear in its size for every element: 20 ms for 2,000.
 */
export interface PortSet {
  readonly protocol: number;
  /** The ports in ascending order. */
  readonly ports: readonly number[];
}

/** From this length on, a run of ports gets a rule of its own. A set would have to be written and read port by port. */
const MIN_RUN_PORTS = 64;

/** Compiles a match to alternatives, of which no packet meets two: one for each long run of ports, and one for the rest. */
export function compileMatches(match: PacketMatch, family: "ip" | "ip6"): CompiledMatch[] {
  const runs = portRuns(match.sourcePorts ?? match.destinationPorts ?? []);
  const isLong = ([first, last]: PortRun) => last - first + 1 >= MIN_RUN_PORTS;
  if (!runs.some(isLong)) return [compileMatch(match, family)];
  const ranges = runs.filter(isLong).map(([first, last]) => {
    const range = [loadPort(portOffset(match)), compare("gte", portBytes(first)), compare("lte", portBytes(last))];
    return { expressions: conditions(match, family, range) };
  });
  const rest = runs
    .filter((run) => !isLong(run))
    .flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, offset) => first + offset));
  return rest.length > 0 ? [compileMatch(match, family, rest), ...ranges] : ranges;
}

interface CompiledMatch {
  readonly expressions: Expression[];
  readonly portSet?: PortSet;
}

function compileMatch(
  match: PacketMatch,
  family: "ip" | "ip6" = "ip",
  listed = match.sourcePorts ?? match.destinationPorts,
): CompiledMatch {
  const ports = [...new Set(listed)].sort((a, b) => a - b);
  const offset = portOffset(match);
  if (ports.length <= 1) {
    const port = ports.flatMap((one) => [loadPort(offset), compare("eq", portBytes(one))]);
    return { expressions: conditions(match, family, port) };
  }
  const expressions = conditions(match, family, [
    { kind: "meta", key: "l4proto", destination: slot(0) },
    { kind: "payload", base: "transport", offset, length: 2, destination: slot(1) },
    { kind: "lookup", set: PORT_SET_NAME, source: slot(0) },
  ]);
  return { expressions, portSet: { protocol: PROTOCOL_NUMBERS[match.protocol!], ports } };
}

function portOffset({ sourcePorts }: PacketMatch): number {
  return sourcePorts ? 0 : 2;
}

/** Returns the conditions with the cheapest first: a link's name has to be copied, and a local address looked up. */
function conditions(match: PacketMatch, family: "ip" | "ip6", ports: readonly Expression[]): Expression[] {
  return [
    ...matchAddress(family, "source", match.source, "eq"),
    ...matchAddress(family, "destination", match.destination, "eq"),
    ...(match.mark ? matchMark("meta", match.mark.value, match.mark.mask ?? ALL_BITS) : []),
    ...(match.connectionMark ? matchMark("ct", match.connectionMark.value, match.connectionMark.mask ?? ALL_BITS) : []),
    ...matchState(match.connectionState),
    ...(match.isAssured ? matchBits("status", nft.CT_STATUS_ASSURED) : []),
    ...(match.isTranslated ? matchBits("status", nft.CT_STATUS_DST_NAT) : []),
    ...matchOriginalDestination(family, match.originalDestination),
    ...(match.protocol ? matchProtocol(match.protocol) : []),
    ...matchIcmp6(match.icmp6),
    ...(match.lacksSyn ? matchSyn(false) : []),
    ...(match.hasSyn ? matchSyn(true) : []),
    ...(match.isReset ? matchFlag("reset", true) : []),
    ...matchConnection(family, match),
    ...(match.sourcePort === undefined ? [] : [loadPort(0), compare("eq", portBytes(match.sourcePort))]),
    ...ports,
    ...matchAddress(family, "source", match.notSource, "neq"),
    ...matchAddress(family, "destination", match.notDestination, "neq"),
    ...matchInterface("iifname", match.inInterface, "eq"),
    ...matchInterface("iifname", match.notInInterface, "neq"),
    ...matchInterface("oifname", match.outInterface, "eq"),
    ...matchInterface("oifname", match.notOutInterface, "neq"),
    ...matchMac(match.sourceMac),
    ...matchLocal(nft.NFTA_FIB_F_SADDR, match.sourceLocal),
    ...matchLocal(nft.NFTA_FIB_F_DADDR, match.destinationLocal),
    ...matchSets(family, match.connection),
  ];
}

function matchConnection(family: "ip" | "ip6", { connection = {}, protocol }: PacketMatch): Expression[] {
  const { isReply, notMark, ports, leadsTo } = connection;
  const steps: Expression[] = [];
  if (notMark !== undefined) {
    steps.push({ kind: "ct", key: "mark", destination: REGISTER }, compare("neq", hostBytes(notMark, 4)));
  }
  if (isReply !== undefined) {
    steps.push({ kind: "ct", key: "direction", destination: REGISTER }, compare("eq", Buffer.of(Number(isReply))));
  }
  if (ports) {
    const [first, last] = [portBytes(ports[0]), portBytes(ports[1])];
    // nft(8) lists a rule that resets without the packet's protocol, and could not read the port back without this one.
    steps.push(
      { kind: "ct", key: "protocol", destination: REGISTER },
      compare("eq", Buffer.of(PROTOCOL_NUMBERS[protocol!])),
    );
    steps.push({ kind: "ct", key: "destinationPort", direction: ORIGINAL, destination: REGISTER });
    steps.push(...(first.equals(last) ? [compare("eq", first)] : [compare("gte", first), compare("lte", last)]));
  }
  const prefix = leadsTo === undefined ? undefined : parsePrefix(leadsTo, family);
  if (prefix) {
    steps.push({ kind: "ct", key: CONNECTION_KEYS[family].source, direction: REPLY, destination: REGISTER });
    steps.push(bitwise(maskOf(prefix), Buffer.alloc(prefix.address.length)), compare("eq", prefix.address));
  }
  return steps;
}

function matchSets(family: "ip" | "ip6", { callerNotIn, destinationIn }: ConnectionMatch = {}): Expression[] {
  const lookUp = (side: "source" | "destination", set: string): Expression[] => [
    { kind: "ct", key: CONNECTION_KEYS[family][side], direction: ORIGINAL, destination: REGISTER },
    { kind: "lookup", set, source: REGISTER, ...(side === "source" && { invert: true }) },
  ];
  return [
    ...(callerNotIn ? lookUp("source", callerNotIn.name) : []),
    ...(destinationIn ? lookUp("destination", destinationIn.name) : []),
  ];
}

/** Tests the flag SYN of a packet that is known to be TCP. */
export function matchSyn(isSet: boolean): Expression[] {
  return matchFlag("syn", isSet);
}

function matchFlag(flag: keyof typeof TCP_FLAGS, isSet: boolean): Expression[] {
  return [
    { kind: "payload", base: "transport", offset: 13, length: 1, destination: REGISTER },
    bitwise(Buffer.of(TCP_FLAGS[flag]), Buffer.alloc(1)),
    compare(isSet ? "neq" : "eq", Buffer.alloc(1)),
  ];
}

function matchInterface(key: MetaKey, name: string | undefined, operator: "eq" | "neq"): Expression[] {
  if (name === undefined) return [];
  const bytes = name.endsWith("*") ? Buffer.from(name.slice(0, -1)) : Buffer.concat([Buffer.from(name)], 16);
  return [{ kind: "meta", key, destination: REGISTER }, compare(operator, bytes)];
}

/** Loads the source MAC address of an Ethernet frame. */
export const SOURCE_MAC: readonly Expression[] = [
  { kind: "meta", key: "iiftype", destination: REGISTER },
  compare("eq", hostBytes(ARPHRD_ETHER, 2)),
  { kind: "payload", base: "link", offset: 6, length: 6, destination: REGISTER },
];

export function macBytes(mac: string): Buffer {
  return Buffer.from(mac.replaceAll(":", ""), "hex");
}

function matchMac(mac: string | undefined): Expression[] {
  return mac === undefined ? [] : [...SOURCE_MAC, compare("eq", macBytes(mac))];
}

function matchAddress(
  family: "ip" | "ip6",
  side: "source" | "destination",
  text: string | undefined,
  operator: "eq" | "neq",
): Expression[] {
  const prefix = text === undefined ? undefined : parsePrefix(text, family);
  if (!prefix || prefix.length === 0) return [];
  const { address, length } = prefix;
  const offset = ADDRESS_OFFSETS[family][side];
  const wholeBytes = length % 8 === 0 ? length / 8 : address.length;
  const load: Expression = { kind: "payload", base: "network", offset, length: wholeBytes, destination: REGISTER };
  if (length % 8 === 0) return [load, compare(operator, address.subarray(0, wholeBytes))];
  return [load, bitwise(maskOf(prefix), Buffer.alloc(address.length)), compare(operator, address)];
}

function matchOriginalDestination(family: "ip" | "ip6", address: string | undefined): Expression[] {
  if (address === undefined) return [];
  const key = CONNECTION_KEYS[family].destination;
  return [{ kind: "ct", key, direction: ORIGINAL, destination: REGISTER }, compare("eq", ipToBytes(address))];
}

function matchIcmp6(icmp6: PacketMatch["icmp6"]): Expression[] {
  if (icmp6 === undefined) return [];
  const any: Expression[] = [
    { kind: "meta", key: "l4proto", destination: REGISTER },
    compare("eq", Buffer.from([nft.IPPROTO_ICMPV6])),
  ];
  if (icmp6 === "any") return any;
  const [first, last] = NEIGHBOUR_DISCOVERY_TYPES;
  return [
    ...any,
    { kind: "payload", base: "transport", offset: 0, length: 1, destination: REGISTER },
    compare("gte", Buffer.from([first])),
    compare("lte", Buffer.from([last])),
  ];
}

function matchLocal(flags: number, wanted: boolean | undefined): Expression[] {
  if (wanted === undefined) return [];
  return [
    { kind: "fib", result: "type", flags, destination: REGISTER },
    compare(wanted ? "eq" : "neq", hostBytes(nft.RTN_LOCAL, 4)),
  ];
}

export function matchMark(kind: "meta" | "ct", value: number, mask: number): Expression[] {
  const load: Expression = { kind, key: "mark", destination: REGISTER };
  if (mask === ALL_BITS) return [load, compare("eq", hostBytes(value, 4))];
  return [load, bitwise(hostBytes(mask, 4), Buffer.alloc(4)), compare("eq", hostBytes(value, 4))];
}

function matchState(states: PacketMatch["connectionState"]): Expression[] {
  if (!states) return [];
  const bits = states.reduce((sum, state) => sum | STATE_BITS[state], 0);
  return matchBits("state", bits);
}

function matchBits(key: "state" | "status", bits: number): Expression[] {
  return [
    { kind: "ct", key, destination: REGISTER },
    bitwise(hostBytes(bits, 4), Buffer.alloc(4)),
    compare("neq", Buffer.alloc(4)),
  ];
}

export function matchProtocol(protocol: TransportProtocol): Expression[] {
  return [
    { kind: "meta", key: "l4proto", destination: REGISTER },
    compare("eq", Buffer.from([PROTOCOL_NUMBERS[protocol]])),
  ];
}

function loadPort(offset: number): Expression {
  return { kind: "payload", base: "transport", offset, length: 2, destination: REGISTER };
}

function compare(operator: "eq" | "neq" | "gte" | "lte", value: Uint8Array): Expression {
  return { kind: "cmp", source: REGISTER, operator, value };
}

export function bitwise(mask: Uint8Array, xor: Uint8Array): Expression {
  return { kind: "bitwise", source: REGISTER, destination: REGISTER, length: mask.length, mask, xor };
}

/** Encodes the key of an element, with each part padded to 4 bytes. */
export function portKey(protocol: number, port: number): Buffer {
  return Buffer.from([protocol, 0, 0, 0, port >> 8, port & 0xff, 0, 0]);
}

export function portBytes(port: number): Buffer {
  return Buffer.from([port >> 8, port & 0xff]);
}

/** Encodes a number for a register that the kernel reads in the machine's byte order. */
export function hostBytes(value: number, length: 2 | 4): Buffer {
  const bytes = Buffer.alloc(length);
  if (endianness() === "LE") bytes.writeUIntLE(value, 0, length);
  else bytes.writeUIntBE(value, 0, length);
  return bytes;
}
