/**
 * Applies nf_tables rules, as the kernel returns them, to a packet. All functions are pure, except that sets are read when a rule
 * needs them.
 */
import * as nft from "../../native-bindings/nftables/constants.js";
import {
  type Expression,
  type ExpressionOf,
  VERDICT_REGISTER,
  type Verdict,
} from "../../native-bindings/nftables/expression.js";
import type { SetElement } from "../../native-bindings/nftables/objects.js";
import { ipv4Bytes } from "../packet-filter/address-prefix.js";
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
/** Numbers of include/uapi/linux/{netfilter,if_ether,if,in}.h and netfilter/nf_conntrack_common.h. */
const NFPROTO_IPV4 = 2;
const ETH_P_IP = 0x0800;
const IPS_DST_NAT = 0x20;
const INTERFACE_NAME_BYTES = 16;
const IPPROTO_ESP = 50;
const PROTOCOLS = { tcp: nft.IPPROTO_TCP, udp: nft.IPPROTO_UDP, esp: IPPROTO_ESP } as const;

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
    if (typeof step === "object") {
      if (step.kind !== "continue") return { applies, verdict: step };
    } else if (step === false) return { applies: false, verdict: CONTINUE };
    else if (step === undefined) applies = undefined;
  }
  return { applies, verdict: CONTINUE };
}

const CONTINUE: Verdict = { kind: "continue" };

/**
 * Evaluates one expression.
 * @returns the verdict, or whether the evaluation of the rule continues
 */
function evaluateExpression(
  expression: Expression,
  registers: Registers,
  packet: ProbePacket,
  context: RulesetContext,
): Verdict | Decidable {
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
    case "notrack":
      return true;
    case "unknown":
      return NON_TERMINAL_EXPRESSIONS.has(expression.name) ? true : undefined;
    default:
      return { kind: "accept" };
  }
}

function lookUp(
  expression: ExpressionOf<"lookup">,
  registers: Registers,
  { set }: RulesetContext,
): Verdict | Decidable {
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
    // Any element may match, and a packet that may pass must not be reported as stopped.
    const mayPass = found?.elements.some(
      ({ verdict }) => verdict && verdict.kind !== "drop" && verdict.kind !== "continue",
    );
    return mayPass ? { kind: "accept" } : undefined;
  }
  return element?.verdict ?? false;
}

/**
 * Finds the element that contains the key. For an interval the kernel returns its first key and, as an element of its own, the
 * key after its last one.
 */
function elementFor(key: Buffer, elements: readonly SetElement[]): SetElement | "unclear" | undefined {
  if (elements.some(({ keyEnd }) => keyEnd)) return "unclear";
  const below = elements
    .filter((element) => element.key && Buffer.compare(element.key, key) <= 0)
    .sort((a, b) => Buffer.compare(b.key!, a.key!) || (a.flags ?? 0) - (b.flags ?? 0));
  const hasIntervals = elements.some(({ flags = 0 }) => flags & nft.NFT_SET_ELEM_INTERVAL_END);
  const [nearest] = below;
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
  const { inInterface, outInterface, protocol } = packet;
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
      return Buffer.from([NFPROTO_IPV4]);
    case "protocol":
      return Buffer.from([ETH_P_IP >> 8, ETH_P_IP & 0xff]);
    case "l4proto":
      return Buffer.from([PROTOCOLS[protocol]]);
    default:
      return undefined;
  }
}

function connectionValue({ key }: ExpressionOf<"ct">, packet: ProbePacket): Uint8Array | undefined {
  if (key === "state") return hostNumber(packet.state === "new" ? nft.CT_STATE_NEW : nft.CT_STATE_ESTABLISHED);
  return key === "status" ? hostNumber(packet.translated ? IPS_DST_NAT : 0) : undefined;
}

/** Returns the known fields of the IPv4 header (RFC 791) and of the ports that follow it. */
function headerBytes({ base, offset, length }: ExpressionOf<"payload">, packet: ProbePacket): Uint8Array | undefined {
  const { source, destination, destinationPort } = packet;
  const is = (wantedBase: string, wantedOffset: number, wantedLength: number) =>
    base === wantedBase && offset === wantedOffset && length === wantedLength;
  if (is("network", 9, 1)) return Buffer.from([PROTOCOLS[packet.protocol]]);
  if (is("network", 12, 4)) return source === undefined ? undefined : ipv4Bytes(source);
  if (is("network", 16, 4)) return destination === undefined ? undefined : ipv4Bytes(destination);
  if (!is("transport", 2, 2) || destinationPort === undefined) return undefined;
  return Buffer.from([destinationPort >> 8, destinationPort & 0xff]);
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
