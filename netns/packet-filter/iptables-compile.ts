/**
 * Compiles packet filter rules to iptables rules, word for word as `iptables-save` prints them, so that written and found rules
 * can be compared. All functions are pure.
 */

import { bytesToIp, ipToBytes } from "../../native-bindings/address-text.js";
import { type AddressPrefix, formatPrefix, parsePrefix, prefixesWithout } from "./address-prefix.js";
import { portRuns } from "./port-runs.js";
import {
  NEIGHBOUR_DISCOVERY_TYPES,
  type PacketAction,
  type PacketHook,
  type PacketMatch,
  type PacketRule,
  PacketRuleError,
  type PacketRules,
} from "./rules.js";
import { HOOK_STAGES, type HookStage, hookStageOf } from "./stage.js";

export type IptablesTable = HookStage["iptablesTable"];

export interface IptablesRule {
  readonly key: string;
  /** The stage and hook whose chain contains the rule. */
  readonly place: HookStage;
  /** The words after `-A CHAIN`. */
  readonly words: readonly string[];
}

/** The number of ports that one `multiport` match can have; a range counts as two. */
const MAX_MULTIPORT_PORTS = 15;
const ALL_BITS = 0xffff_ffff;

/** The name of the chain for a stage and hook. */
export function iptablesChain(prefix: string, place: HookStage): string {
  return `${prefix}-${place.stage}-${place.hook}`.toUpperCase();
}

export function builtInChain(hook: PacketHook): string {
  return hook.toUpperCase();
}

/**
 * Compiles the rules of one address family.
 * @param rules validated rules of one address family
 * @returns the rules grouped by their chain, and within it in the order in which they are evaluated
 */
export function compileIptables(rules: PacketRules): IptablesRule[] {
  const compiled = rules.flatMap((rule) => [...compileRule(rule)]);
  return HOOK_STAGES.flatMap((place) => compiled.filter((rule) => rule.place === place));
}

function* compileRule(rule: PacketRule): Generator<IptablesRule> {
  const { key, match, action, family = "ip" } = rule;
  if (action.kind === "zone" || action.kind === "notrack" || action.kind === "skip") return;
  if (
    action.kind === "dnat-slots" ||
    action.kind === "count" ||
    action.kind === "record" ||
    match.connection ||
    match.isReset ||
    match.sourcePorts ||
    match.lacksSyn ||
    match.hasSyn ||
    match.isAssured
  ) {
    throw new PacketRuleError(key, "it needs nf_tables");
  }
  if (action.kind === "connection-mark-by-mac") {
    for (const [sourceMac, value] of Object.entries(action.marks)) {
      yield* compileRule({ ...rule, match: { ...match, sourceMac }, action: { kind: "connection-mark", value } });
    }
    return;
  }
  const place = hookStageOf({ ...rule, stage: undefined });
  if (!place) throw new Error(`rule ${rule.key} was not validated`);
  const targets = compileAction(action, family, match.icmp6 ? "ipv6-icmp" : match.protocol);
  for (const addresses of addressWords(match, family)) {
    for (const ports of portWords(match)) {
      for (const { protocol, words } of targets) {
        yield {
          key,
          place,
          words: [
            ...addresses,
            ...interfaceWords(match),
            ...flag("-p", protocol),
            ...ports,
            ...(action.kind === "clamp-mss" ? ["-m", "tcp", "--tcp-flags", "SYN", "SYN"] : []),
            ...matchWords(match),
            "-m",
            "comment",
            "--comment",
            key,
            "-j",
            ...words,
          ],
        };
      }
    }
  }
}

interface Target {
  /** The protocol that the rule must match for this target. */
  readonly protocol?: string;
  readonly words: readonly string[];
}

function compileAction(
  action: Exclude<
    PacketAction,
    { kind: "zone" | "notrack" | "skip" | "count" | "record" | "dnat-slots" | "connection-mark-by-mac" }
  >,
  family: "ip" | "ip6",
  protocol: string | undefined,
): Target[] {
  const one = (...words: string[]): Target[] => [{ ...(protocol ? { protocol } : {}), words }];
  switch (action.kind) {
    case "dnat": {
      const address = asSaved(action.address);
      const host = family === "ip6" ? `[${address}]` : address;
      const to = action.port === undefined ? address : `${host}:${action.port}`;
      return one("DNAT", "--to-destination", to);
    }
    case "redirect":
      return one("REDIRECT", "--to-ports", String(action.port));
    case "masquerade":
      return one("MASQUERADE");
    case "snat":
      return one("SNAT", "--to-source", asSaved(action.address));
    case "map-source":
      return one("NETMAP", "--to", formatPrefix(parsePrefix(action.prefix, family)!));
    case "mark":
      return one("MARK", "--set-xmark", markAndMask(action.value, action.mask));
    case "connection-mark":
      return one("CONNMARK", "--set-xmark", markAndMask(action.value, action.mask));
    case "restore-mark": {
      const mask = hex(action.mask ?? ALL_BITS);
      return one("CONNMARK", "--restore-mark", "--nfmask", mask, "--ctmask", mask);
    }
    case "clamp-mss":
      return action.bytes ? one("TCPMSS", "--set-mss", String(action.bytes)) : one("TCPMSS", "--clamp-mss-to-pmtu");
    case "drop":
      return one("DROP");
    case "accept":
      // RETURN is used because ACCEPT would also skip the rules of other programs in this table.
      return one("RETURN");
    case "reject": {
      const reset: Target = { protocol: "tcp", words: ["REJECT", "--reject-with", "tcp-reset"] };
      const unreachable = family === "ip6" ? "icmp6-port-unreachable" : "icmp-port-unreachable";
      const refuse = one("REJECT", "--reject-with", unreachable);
      if (protocol === undefined) return [reset, ...refuse];
      return protocol === "tcp" ? [reset] : refuse;
    }
  }
}

function asSaved(address: string): string {
  return bytesToIp(ipToBytes(address));
}

/**
 * Yields the words for each pair of prefixes. iptables accepts one `-s` and one `-d`, so "in A but not in B" becomes several
 * rules.
 */
function* addressWords(match: PacketMatch, family: "ip" | "ip6"): Generator<string[]> {
  for (const source of prefixWords(family, "-s", match.source, match.notSource)) {
    for (const destination of prefixWords(family, "-d", match.destination, match.notDestination)) {
      yield [...source, ...destination];
    }
  }
}

function prefixWords(
  family: "ip" | "ip6",
  option: string,
  inside: string | undefined,
  outside: string | undefined,
): string[][] {
  const positive = nonTrivial(inside, family);
  const negative = nonTrivial(outside, family);
  if (positive && negative) return prefixesWithout(positive, negative).map((prefix) => [option, formatPrefix(prefix)]);
  if (positive) return [[option, formatPrefix(positive)]];
  if (negative) return [["!", option, formatPrefix(negative)]];
  return [[]];
}

function nonTrivial(text: string | undefined, family: "ip" | "ip6"): AddressPrefix | undefined {
  const prefix = text === undefined ? undefined : parsePrefix(text, family);
  return prefix && prefix.length > 0 ? prefix : undefined;
}

/**
 * Returns the words for the interfaces. iptables accepts one `-i` and one `-o`; next to a wanted name, an unwanted one would add
 * nothing.
 */
function interfaceWords(match: PacketMatch): string[] {
  return [
    ...(match.inInterface === undefined ? flag("! -i", match.notInInterface) : flag("-i", match.inInterface)),
    ...(match.outInterface === undefined ? flag("! -o", match.notOutInterface) : flag("-o", match.outInterface)),
  ].map((word) => word.replace(/\*$/, "+"));
}

function flag(option: string, value: string | undefined): string[] {
  return value === undefined ? [] : [...option.split(" "), value];
}

/** Returns one list of words for each rule that the ports, or the ICMPv6 types, need. */
function portWords(match: PacketMatch): string[][] {
  if (match.icmp6 === "neighbour-discovery") {
    return NEIGHBOUR_DISCOVERY_TYPES.map((type) => ["-m", "icmp6", "--icmpv6-type", String(type)]);
  }
  const { protocol, sourcePort } = match;
  const source = sourcePort === undefined ? undefined : String(sourcePort);
  // The matches `tcp` and `udp` always exist. xt_sctp may be missing, but multiport supports SCTP as well.
  const single = protocol === "tcp" || protocol === "udp";
  const chunks = match.destinationPorts ? multiportChunks(match.destinationPorts) : [undefined];
  return chunks.map((chunk) => {
    if (single && (chunk === undefined || /^\d+$/.test(chunk))) {
      const words = [...flag("--sport", source), ...flag("--dport", chunk)];
      return words.length === 0 ? [] : ["-m", protocol, ...words];
    }
    return [
      ...(source === undefined ? [] : ["-m", "multiport", "--sports", source]),
      ...(chunk === undefined ? [] : ["-m", "multiport", "--dports", chunk]),
    ];
  });
}

/**
 * Splits ports into arguments for `multiport`.
 * @returns texts such as `80,443,8000:8010`, each of which counts as at most 15 ports
 */
export function multiportChunks(ports: readonly number[]): string[] {
  const chunks: string[] = [];
  let portCount = 0;
  let items: string[] = [];
  for (const [first, last] of portRuns(ports)) {
    // Two adjacent ports count the same separately as in a range.
    const needed = first === last ? 1 : 2;
    if (portCount + needed > MAX_MULTIPORT_PORTS) {
      chunks.push(items.join(","));
      portCount = 0;
      items = [];
    }
    portCount += needed;
    items.push(first === last ? String(first) : `${first}:${last}`);
  }
  if (items.length > 0) chunks.push(items.join(","));
  return chunks;
}

function matchWords(match: PacketMatch): string[] {
  const words: string[] = [];
  if (match.sourceMac !== undefined) words.push("-m", "mac", "--mac-source", match.sourceMac.toLowerCase());
  for (const [option, wanted] of [
    ["--src-type", match.sourceLocal],
    ["--dst-type", match.destinationLocal],
  ] as const) {
    if (wanted !== undefined) words.push("-m", "addrtype", ...(wanted ? [] : ["!"]), option, "LOCAL");
  }
  if (match.mark) words.push("-m", "mark", "--mark", matchedMark(match.mark));
  if (match.connectionMark) words.push("-m", "connmark", "--mark", matchedMark(match.connectionMark));
  if (match.connectionState) {
    const states = STATES_AS_SAVED.filter((state) => match.connectionState?.includes(state));
    words.push("-m", "conntrack", "--ctstate", states.join(",").toUpperCase());
  }
  if (match.isTranslated) words.push("-m", "conntrack", "--ctstate", "DNAT");
  if (match.originalDestination) words.push("-m", "conntrack", "--ctorigdst", asSaved(match.originalDestination));
  return words;
}

const STATES_AS_SAVED = ["invalid", "new", "related", "established"] as const;

function matchedMark({ value, mask }: { readonly value: number; readonly mask?: number }): string {
  return mask === undefined || mask === ALL_BITS ? hex(value) : `${hex(value)}/${hex(mask)}`;
}

function markAndMask(value: number, mask = ALL_BITS): string {
  return `${hex(value)}/${hex(mask)}`;
}

function hex(value: number): string {
  return `0x${value.toString(16)}`;
}
