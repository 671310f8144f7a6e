/**
 * Applies nf_tables rules, as the kernel returns them, to a packet. All functions are pure, except that sets are read when a rule
 * needs them.
 */
import { ipToBytes } from "../../native-bindings/address-text.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import {
  type Expression,
  type ExpressionOf,
  VERDICT_REGISTER,
  type Verdict,
} from "../../native-bindings/nftables/expression.js";
import type { SetElement } from "../../native-bindings/nftables/objects.js";
import type { Decidable, ProbePacket, RuleResult } from "./evaluate.js";
import { compares, Registers } from "./nftables-registers.js";

export interface ObservedSet {
  readonly keyLength: number;
  readonly elements: readonly SetElement[];
}

export interface RulesetContext {
  readonly set: (name: string) => ObservedSet | undefined;
  readonly linkIndex: (name: string) => number | undefined;
}

/** Expressions that the kernel has and the codec does not know, but after which the evaluation continues in any case. */
const NON_TERMINAL_EXPRESSIONS: ReadonlySet<string> = new Set([
  "log",
  "last",
  "objref",
  "dynset",
  "dup",
  "flow_offload",
]);
/** Likewise, expressions that decide about the packet in a way that is not known here. */
const DECIDING_EXPRESSIONS: ReadonlySet<string> = new Set(["queue", "target", "synproxy", "fwd"]);
/** Numbers of include/uapi/linux/{netfilter,if_ether,if,in}.h and netfilter/nf_conntrack_common.h. */
const FAMILIES = {
  ip: { number: 2, etherType: 0x0800, protocolAt: 9, sourceAt: 12, destinationAt: 16 },
  ip6: { number: 10, etherType: 0x86dd, protocolAt: 6, sourceAt: 8, destinationAt: 24 },
} as const;
const TCP_FLAGS_AT = 13;
const TCP_SYN = 0x02;
const RTN_UNICAST = 1;
const IPS_DST_NAT = 0x20;
const INTERFACE_NAME_BYTES = 16;
const IPPROTO_ESP = 50;
const PROTOCOLS = { tcp: nft.IPPROTO_TCP, udp: nft.IPPROTO_UDP, sctp: nft.IPPROTO_SCTP, esp: IPPROTO_ESP } as const;

/** Evaluates a rule's expressions in their order. */
export function evaluateExpressions(
  expressions: readonly Expression[],
  packet: ProbePacket,
  context: RulesetContext,
): RuleResult {
  const registers = new Registers();
  let applies: Decidable = true;
  for (const expression of expressions) {
    const step = evaluateExpression(expression, registers, packet, context);
    if (step === "any verdict") return { applies, verdict: undefined };
    if (step === "may drop") return { applies: undefined, verdict: { kind: "drop" } };
    if (typeof step === "object") {
      if (step.kind !== "continue") return { applies, verdict: step };
    } else if (step === false) return { applies: false, verdict: CONTINUE };
    else if (step === undefined) applies = undefined;
  }
  return { applies, verdict: CONTINUE };
}

const CONTINUE: Verdict = { kind: "continue" };

/** The result of one expression: a verdict, or whether the evaluation of the rule continues. */
type Step = Verdict | "any verdict" | "may drop" | Decidable;

function evaluateExpression(
  expression: Expression,
  registers: Registers,
  packet: ProbePacket,
  context: RulesetContext,
): Step {
  switch (expression.kind) {
    case "meta":
    case "ct":
      if (expression.destination !== undefined) {
        const value =
          expression.kind === "meta" ? metaValue(expression, packet, context) : connectionValue(expression, packet);
        registers.load(expression.destination, value);
      }
      return true;
    case "payload":
      registers.load(expression.destination, headerBytes(expression, packet));
      return true;
    case "immediate":
      registers.load(expression.destination, expression.value);
      return true;
    case "fib":
      registers.load(expression.destination, routeValue(expression, packet));
      return true;
    case "byteorder":
    case "rt":
    case "hash":
    case "numgen":
    case "xfrm":
      registers.load(expression.destination, undefined);
      return true;
    case "bitwise": {
      const { source, destination, length, mask, xor } = expression;
      const value = registers.read(source, length);
      registers.load(
        destination,
        value?.map((byte, index) => (byte & mask[index]!) ^ xor[index]!),
      );
      return true;
    }
    case "cmp":
      return compares(
        registers.read(expression.source, expression.value.length),
        expression.operator,
        expression.value,
      );
    case "lookup":
      return lookUp(expression, registers, context);
    case "verdict":
      return expression.verdict;
    case "reject":
      return { kind: "drop" };
    case "counter":
    case "dynset":
    case "exthdr":
    case "notrack":
      return true;
    case "unknown":
      if (DECIDING_EXPRESSIONS.has(expression.name)) return "any verdict";
      if (NON_TERMINAL_EXPRESSIONS.has(expression.name)) return true;
      // It may have loaded any register.
      for (const register of [1, 2, 3, 4]) registers.load(register, undefined);
      return undefined;
    default:
      return { kind: "accept" };
  }
}

function lookUp(expression: ExpressionOf<"lookup">, registers: Registers, { set }: RulesetContext): Step {
  const { destination, source, invert } = expression;
  const found = set(expression.set);
  const key = found && registers.read(source, found.keyLength);
  const element = key && elementFor(key, found.elements);
  if (destination === undefined) {
    if (!key || element === "unclear") return undefined;
    return (element !== undefined) !== (invert ?? false);
  }
  if (destination !== VERDICT_REGISTER) {
    registers.load(destination, typeof element === "object" ? element.value : undefined);
    return element === undefined && key ? false : undefined;
  }
  if (!key || element === "unclear") {
    // Any element may match.
    const mayPass = found?.elements.some(
      ({ verdict }) => verdict && verdict.kind !== "drop" && verdict.kind !== "continue",
    );
    return mayPass ? "any verdict" : "may drop";
  }
  return element?.verdict ?? false;
}

/**
 * Finds the element that contains the key. For an interval the kernel returns its first key and, as an element of its own, the
 * key after its last one.
 */
function elementFor(key: Buffer, elements: readonly SetElement[]): SetElement | "unclear" | undefined {
  if (elements.some(({ keyEnd }) => keyEnd)) return "unclear";
  const isNearer = (a: SetElement, b: SetElement) =>
    (Buffer.compare(a.key!, b.key!) || (b.flags ?? 0) - (a.flags ?? 0)) > 0;
  const nearest = elements
    .filter((element) => element.key && Buffer.compare(element.key, key) <= 0)
    .reduce<SetElement | undefined>((best, one) => (!best || isNearer(one, best) ? one : best), undefined);
  const hasIntervals = elements.some(({ flags = 0 }) => flags & nft.NFT_SET_ELEM_INTERVAL_END);
  const isIn = nearest && (hasIntervals ? !isEnd(nearest) : Buffer.compare(nearest.key!, key) === 0);
  return isIn ? nearest : elements.find(({ flags = 0 }) => flags & nft.NFT_SET_ELEM_CATCHALL);
}

function isEnd({ flags = 0 }: SetElement): boolean {
  return (flags & nft.NFT_SET_ELEM_INTERVAL_END) !== 0;
}

function metaValue(
  { key }: ExpressionOf<"meta">,
  packet: ProbePacket,
  { linkIndex }: RulesetContext,
): Uint8Array | undefined {
  const { inInterface, outInterface, protocol, family = "ip" } = packet;
  const indexOf = (name: string | undefined) => (name === undefined ? undefined : linkIndex(name));
  switch (key) {
    case "iifname":
      return nameBytes(inInterface);
    case "oifname":
      return outInterface === undefined ? undefined : nameBytes(outInterface);
    case "iif":
      return hostNumber(indexOf(inInterface));
    case "oif":
      return hostNumber(indexOf(outInterface));
    case "nfproto":
      return Buffer.from([FAMILIES[family].number]);
    case "protocol":
      return networkShort(FAMILIES[family].etherType);
    case "l4proto":
      return Buffer.from([PROTOCOLS[protocol]]);
    default:
      return undefined;
  }
}

function connectionValue({ key, direction }: ExpressionOf<"ct">, packet: ProbePacket): Uint8Array | undefined {
  const { state, translated, protocol, source } = packet;
  const original = direction === 0 ? packet.original : undefined;
  switch (key) {
    case "state":
      return hostNumber(state === "new" ? nft.CT_STATE_NEW : nft.CT_STATE_ESTABLISHED);
    case "status":
      return hostNumber(translated ? IPS_DST_NAT : 0);
    case "direction":
      return state === "new" ? Buffer.from([0]) : undefined;
    case "protocol":
      return Buffer.from([PROTOCOLS[protocol]]);
    case "destinationPort":
      return networkShort(original?.port);
    case "destinationIp":
    case "destinationIp6":
      return addressBytes(original?.address);
    case "sourceIp":
    case "sourceIp6":
      return original && addressBytes(source);
    default:
      return undefined;
  }
}

/** Answers the two usual questions to the routing table: whether a route leads back to the client, and whether the destination is this host. */
function routeValue({ result, flags }: ExpressionOf<"fib">, packet: ProbePacket): Uint8Array | undefined {
  if (!packet.original) return undefined;
  if (result === "oif" && flags & nft.NFTA_FIB_F_SADDR) return hostNumber(1);
  if (result !== "type" || !(flags & nft.NFTA_FIB_F_DADDR)) return undefined;
  return hostNumber(packet.translated || packet.isForOtherHost ? RTN_UNICAST : nft.RTN_LOCAL);
}

/** Returns a part of a known field of the IP header (RFC 791, RFC 8200) or of the header that follows it. */
function headerBytes({ base, offset, length }: ExpressionOf<"payload">, packet: ProbePacket): Uint8Array | undefined {
  const { protocolAt, sourceAt, destinationAt } = FAMILIES[packet.family ?? "ip"];
  const fields: readonly (readonly [base: string, at: number, value: Buffer | undefined])[] = [
    ["network", protocolAt, Buffer.from([PROTOCOLS[packet.protocol]])],
    ["network", sourceAt, addressBytes(packet.source)],
    ["network", destinationAt, addressBytes(packet.destination)],
    ["transport", 0, networkShort(packet.sourcePort)],
    ["transport", 2, networkShort(packet.destinationPort)],
    ["transport", TCP_FLAGS_AT, packet.state === "new" ? Buffer.from([TCP_SYN]) : undefined],
  ];
  const [, at = 0, value] =
    fields.find(([own, at, value]) => own === base && value && offset >= at && offset + length <= at + value.length) ??
    [];
  return value?.subarray(offset - at, offset - at + length);
}

function addressBytes(address: string | undefined): Buffer | undefined {
  return address === undefined ? undefined : ipToBytes(address);
}

function networkShort(value: number | undefined): Buffer | undefined {
  return value === undefined ? undefined : Buffer.from([value >> 8, value & 0xff]);
}

function nameBytes(name: string): Buffer {
  const bytes = Buffer.alloc(INTERFACE_NAME_BYTES);
  bytes.write(name);
  return bytes;
}

function hostNumber(value: number | undefined): Buffer | undefined {
  if (value === undefined) return undefined;
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}
