/** Compiles packet filter rules to nf_tables expressions. All functions are pure. */

import { ipToBytes } from "../../native-bindings/address-text.js";
import { encodeComment } from "../../native-bindings/nftables/comment.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { type Expression, slot, type Verdict } from "../../native-bindings/nftables/expression.js";
import type { ChainBase } from "../../native-bindings/nftables/objects.js";
import { maskOf, parsePrefix } from "./address-prefix.js";
import { ADDRESS_KEYS, type NamedSet, recordSet } from "./address-set.js";
import { compileMapAction, type MapAction, type RuleMap } from "./nftables-maps.js";
import {
  ADDRESS_OFFSETS,
  ALL_BITS,
  bitwise,
  compileMatches,
  hostBytes,
  matchMark,
  matchProtocol,
  matchSyn,
  ORIGINAL,
  type PortSet,
  portBytes,
  REGISTER,
} from "./nftables-match.js";
import type { PacketAction, PacketRule, PacketRules } from "./rules.js";
import { HOOK_STAGES, type HookStage, hookStageOf } from "./stage.js";

export interface CompiledRule {
  readonly key: string;
  readonly chain: string;
  readonly expressions: readonly Expression[];
  readonly portSet?: PortSet;
  readonly map?: RuleMap;
  /** The named sets that the rule uses. Each is worked out only if it has to be written. */
  readonly sets?: readonly { readonly name: string; definition(): NamedSet }[];
}

export interface CompiledTable {
  readonly family: "ip" | "ip6";
  /** The chains in the order of their creation. Those without a base are regular chains, which other chains jump to. */
  readonly chains: ReadonlyMap<string, ChainBase | undefined>;
  readonly rules: readonly CompiledRule[];
}

const SECOND_REGISTER = 2;
/** Offset of the last two bytes of a frame's source address. For an overlay endpoint they follow from its IP address. */
const MAC_END_OFFSET = 10;
/** The TCP option for the maximum segment size (RFC 9293). */
const MSS_OPTION = 2;

/**
 * Compiles all rules.
 * @param rules validated rules
 * @returns one table for each address family that has rules
 */
export function compileRules(rules: PacketRules): CompiledTable[] {
  return (["ip", "ip6"] as const).flatMap((family) => {
    const ours = rules.filter((rule) => (rule.family ?? "ip") === family);
    return ours.length === 0 ? [] : [compileTable(family, ours)];
  });
}

function compileTable(family: "ip" | "ip6", rules: PacketRules): CompiledTable {
  const inner = innerChainNames();
  const compiled = rules.map((rule) => ({
    place: requireHookStage(rule),
    rules: compileMatches(rule.match, family).flatMap((match) => [...compileRule(rule, match, inner)]),
  }));
  const chains = new Map<string, ChainBase | undefined>();
  for (const place of HOOK_STAGES) {
    if (compiled.some((rule) => rule.place === place)) chains.set(baseChainName(place), baseOf(place));
  }
  const flat = compiled.flatMap((rule) => rule.rules);
  for (const { chain } of flat) if (!chains.has(chain)) chains.set(chain, undefined);
  return { family, chains, rules: flat };
}

function requireHookStage(rule: PacketRule): HookStage {
  const place = hookStageOf(rule);
  if (!place) throw new Error(`rule ${rule.key} was not validated`);
  return place;
}

export function baseChainName(place: HookStage): string {
  return `${place.stage}-${place.hook}`;
}

function baseOf(place: HookStage): ChainBase {
  return { type: place.chainType, hook: place.hook, priority: place.priority, policy: "accept" };
}

function* compileRule(
  rule: PacketRule,
  { expressions, portSet }: Pick<CompiledRule, "expressions" | "portSet">,
  innerChains: Iterator<string, never>,
): Generator<CompiledRule> {
  const { key, match, action, family = "ip" } = rule;
  const chain = baseChainName(requireHookStage(rule));
  const sets = [match.connection?.callerNotIn ?? [], match.connection?.destinationIn ?? []].flat();
  const base = { key, chain, ...(portSet ? { portSet } : {}), ...(sets.length > 0 && { sets }) };
  if (action.kind === "record") {
    const set = recordSet(key, family);
    const steps = record(set.name, action.side, family);
    yield {
      ...base,
      sets: [...sets, { name: set.name, definition: () => set }],
      expressions: [...expressions, ...steps],
    };
    return;
  }
  if (action.kind === "reject") {
    const unreachable: Expression = {
      kind: "reject",
      type: "icmp",
      code: family === "ip6" ? nft.ICMPV6_PORT_UNREACH : nft.ICMP_PORT_UNREACH,
    };
    if (action.byIcmp) {
      yield { ...base, expressions: [...expressions, unreachable] };
    } else if (match.protocol === undefined && !match.icmp6) {
      yield { ...base, expressions: [...expressions, ...matchProtocol("tcp"), TCP_RESET] };
      yield { ...base, expressions: [...expressions, unreachable] };
    } else {
      yield { ...base, expressions: [...expressions, match.protocol === "tcp" ? TCP_RESET : unreachable] };
    }
    return;
  }
  if (action.kind === "restore-mark" && (action.mask ?? ALL_BITS) !== ALL_BITS) {
    const inner = innerChains.next().value;
    yield { ...base, expressions: [...expressions, verdict({ kind: "jump", chain: inner })] };
    yield* restoreBits(key, inner, action.mask!);
    return;
  }
  if (action.kind === "dnat-slots" || action.kind === "connection-mark-by-mac") {
    const mapped = compileMapAction(action, family);
    yield { ...base, map: mapped.map, expressions: [...expressions, ...mapped.expressions] };
    return;
  }
  yield { ...base, expressions: [...expressions, ...compileAction(action, family)] };
}

/** The counter comes first, because a set that is full ends the rule. */
function record(set: string, side: "source" | "destination", family: "ip" | "ip6"): Expression[] {
  const length = ADDRESS_KEYS[family].keyLength;
  return [
    { kind: "counter" },
    { kind: "payload", base: "network", offset: ADDRESS_OFFSETS[family][side], length, destination: slot(0) },
    { kind: "meta", key: "l4proto", destination: slot(length / 4) },
    { kind: "payload", base: "transport", offset: 2, length: 2, destination: slot(length / 4 + 1) },
    { kind: "dynset", set, operation: "update", source: slot(0), counter: true },
  ];
}

/** Yields the names of regular chains: `restore-1`, `restore-2` … */
function* innerChainNames(): Generator<string, never> {
  for (let number = 1; ; number++) yield `restore-${number}`;
}

const TCP_RESET: Expression = { kind: "reject", type: "tcp-reset", code: 0 };

/**
 * Copies the masked bits of the connection's mark one by one, because only new kernels can combine two registers. This is done in
 * a separate chain, so that the half-copied mark is never matched.
 */
function* restoreBits(key: string, chain: string, mask: number): Generator<CompiledRule> {
  yield { key, chain, expressions: setMark("meta", 0, mask) };
  for (let bit = 0; bit < 32; bit++) {
    const value = (1 << bit) >>> 0;
    if ((mask & value) === 0) continue;
    yield { key, chain, expressions: [...matchMark("ct", value, value), ...setMark("meta", value, value)] };
  }
}

function compileAction(
  action: Exclude<PacketAction, { kind: "reject" | "record" } | MapAction>,
  family: "ip" | "ip6",
): Expression[] {
  switch (action.kind) {
    case "zone":
      return [
        { kind: "payload", base: "link", offset: MAC_END_OFFSET, length: 2, destination: REGISTER },
        { kind: "ct", key: "zone", source: REGISTER, direction: ORIGINAL },
      ];
    case "notrack":
      return [{ kind: "notrack" }];
    case "dnat": {
      const to: Expression[] = [{ kind: "immediate", destination: REGISTER, value: ipToBytes(action.address) }];
      const nat = { kind: "nat", type: "destination", family, address: REGISTER } as const;
      if (action.port === undefined) return [...to, nat];
      return [
        ...to,
        { kind: "immediate", destination: SECOND_REGISTER, value: portBytes(action.port) },
        { ...nat, port: SECOND_REGISTER },
      ];
    }
    case "snat":
      return [
        { kind: "immediate", destination: REGISTER, value: ipToBytes(action.address) },
        { kind: "nat", type: "source", family, address: REGISTER },
      ];
    case "map-source": {
      // The kernel's own flag for this needs Linux 5.8.
      const prefix = parsePrefix(action.prefix, family)!;
      const offset = ADDRESS_OFFSETS[family].source;
      const length = prefix.address.length;
      return [
        { kind: "payload", base: "network", offset, length, destination: REGISTER },
        bitwise(
          maskOf(prefix).map((byte) => ~byte),
          prefix.address,
        ),
        { kind: "nat", type: "source", family, address: REGISTER },
      ];
    }
    case "redirect":
      return [
        { kind: "immediate", destination: REGISTER, value: portBytes(action.port) },
        { kind: "redir", port: REGISTER },
      ];
    case "masquerade":
      return [{ kind: "masq" }];
    case "mark":
      return setMark("meta", action.value, action.mask ?? ALL_BITS);
    case "connection-mark":
      return setMark("ct", action.value, action.mask ?? ALL_BITS);
    case "restore-mark":
      return [
        { kind: "ct", key: "mark", destination: REGISTER },
        { kind: "meta", key: "mark", source: REGISTER },
      ];
    case "clamp-mss":
      return clampMss(action.bytes);
    case "count":
      return [{ kind: "counter" }];
    case "skip":
      return [verdict({ kind: "accept" })];
    case "drop":
    case "accept":
      return [verdict({ kind: action.kind })];
  }
}

/** The kernel never raises this option (nft_exthdr_tcp_set_eval of net/netfilter/nft_exthdr.c). */
function clampMss(bytes: number | undefined): Expression[] {
  const size: Expression[] =
    bytes === undefined
      ? [
          { kind: "rt", key: "tcpmss", destination: REGISTER },
          { kind: "byteorder", source: REGISTER, destination: REGISTER, operation: "hton", length: 2, size: 2 },
        ]
      : [{ kind: "immediate", destination: REGISTER, value: portBytes(bytes) }];
  return [
    ...matchSyn(true),
    ...size,
    { kind: "exthdr", source: REGISTER, type: MSS_OPTION, offset: 2, length: 2, header: "tcp" },
  ];
}

/** Sets the masked bits of a mark: mark = (mark & ~mask) | value. */
function setMark(kind: "meta" | "ct", value: number, mask: number): Expression[] {
  const store: Expression = { kind, key: "mark", source: REGISTER };
  if (mask === ALL_BITS) return [{ kind: "immediate", destination: REGISTER, value: hostBytes(value, 4) }, store];
  const keep = hostBytes(~mask >>> 0, 4);
  return [{ kind, key: "mark", destination: REGISTER }, bitwise(keep, hostBytes(value, 4)), store];
}

function verdict(value: Verdict): Expression {
  return { kind: "verdict", verdict: value };
}

/** Encodes a rule's key as the rule's comment. */
export function keyUserdata(key: string): Buffer {
  return encodeComment(key);
}
