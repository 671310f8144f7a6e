/** Applies iptables rules, as `iptables-save` prints them, to a packet. All functions are pure. */
import { isIP } from "node:net";
import { ipToBytes } from "../../native-bindings/address-text.js";
import type { Verdict } from "../../native-bindings/nftables/expression.js";
import type { SavedTable } from "../packet-filter/iptables-save.js";
import type { Decidable, Firewall, FirewallRule, ProbePacket } from "./evaluate.js";

/** Match modules whose conditions are all known here, or that have none. */
const KNOWN_MODULES: ReadonlySet<string> = new Set(
  "tcp udp sctp state conntrack multiport comment iprange addrtype set".split(" "),
);
/** Match modules for IPv6 extension headers, which an ordinary packet does not have. */
const HEADER_MODULES: ReadonlySet<string> = new Set(["rt", "frag", "hbh", "dst"]);
/** Targets that do not decide about the packet, so that the next rule is tried. */
const NON_TERMINATING_TARGETS: ReadonlySet<string> = new Set(
  "LOG NFLOG ULOG MARK CONNMARK CLASSIFY TCPMSS TTL DSCP TOS SET AUDIT TRACE CT CHECKSUM".split(" "),
);

/** Says whether an IP set has an address. */
export type IpsetLookUp = (name: string, address: string) => Decidable;

/**
 * Converts a table to a firewall that can be applied to packets.
 * @param baseChain name of a built-in chain
 * @param isLeftOut selects chains whose rules are ignored
 * @param isInSet without it, a rule that matches an IP set may apply or not
 */
export function iptablesFirewall(
  table: SavedTable,
  baseChain: string,
  isLeftOut: (chain: string) => boolean = () => false,
  isInSet: IpsetLookUp = () => undefined,
): Firewall {
  const rule = (chain: string, words: readonly string[]): FirewallRule => {
    const at = words.findIndex((word) => word === "-j" || word === "-g");
    const conditions = at < 0 ? words : words.slice(0, at);
    const verdict = at < 0 ? CONTINUE : verdictOf(words[at]!, words[at + 1] ?? "", table);
    return {
      text: `-A ${chain} ${words.join(" ")}`,
      evaluate: (packet) => ({ applies: matches(conditions, packet, isInSet), verdict }),
    };
  };
  return {
    chains: new Map(
      [...table.chains].map(([name, rules]) => [name, isLeftOut(name) ? [] : rules.map((words) => rule(name, words))]),
    ),
    baseChain,
    policy: table.policies?.get(baseChain) === "DROP" ? "drop" : "accept",
  };
}

const CONTINUE: Verdict = { kind: "continue" };

function verdictOf(option: string, target: string, { chains }: SavedTable): Verdict | undefined {
  if (chains.has(target)) return { kind: option === "-g" ? "goto" : "jump", chain: target };
  if (target === "ACCEPT") return { kind: "accept" };
  if (target === "DROP" || target === "REJECT") return { kind: "drop" };
  if (target === "RETURN") return { kind: "return" };
  return NON_TERMINATING_TARGETS.has(target) ? CONTINUE : undefined;
}

function matches(conditions: readonly string[], packet: ProbePacket, isInSet: IpsetLookUp): Decidable {
  let all: Decidable = true;
  let inverted = false;
  for (const [index, option] of conditions.entries()) {
    if (option === "!") inverted = true;
    if (!option.startsWith("-")) continue;
    const [value = "", second = ""] = conditions.slice(index + 1, index + 3);
    const holds =
      option === "--match-set" ? matchesSet(value, second, packet, isInSet) : condition(option, value, second, packet);
    const result = holds === undefined ? undefined : holds !== inverted;
    inverted = false;
    if (result === false) return false;
    if (result === undefined) all = undefined;
  }
  return all;
}

/** @param ends such as "src" or "dst,dst": the end of the packet for each part of the set's key */
function matchesSet(name: string, ends: string, packet: ProbePacket, isInSet: IpsetLookUp): Decidable {
  const address = ends.startsWith("src") ? packet.source : packet.destination;
  return address === undefined ? undefined : isInSet(name, address);
}

/** @param second the word after the value, for the option that takes two */
function condition(option: string, value: string, second: string, packet: ProbePacket): Decidable {
  switch (option) {
    case "-i":
      return isInterface(value, packet.inInterface);
    case "-o":
      return packet.outInterface === undefined ? undefined : isInterface(value, packet.outInterface);
    case "-p":
      return value === packet.protocol || value === "all";
    case "-s":
    case "--src-range":
    case "--ctorigsrc":
      return isWithin(value, packet.source);
    case "-d":
    case "--dst-range":
      return isWithin(value, packet.destination);
    case "--dport":
    case "--dports":
      return hasPort(value, packet.destinationPort);
    case "--sport":
    case "--sports":
      return hasPort(value, packet.sourcePort);
    case "--ctorigdst":
      return isWithin(value, packet.original?.address);
    case "--ctorigdstport":
      return hasPort(value, packet.original?.port);
    case "--ctdir":
      return packet.state === "new" ? value === "ORIGINAL" : undefined;
    case "--tcp-flags":
      // The first packet has only SYN.
      return packet.state === "new" ? second === (/SYN|ALL/.test(value) ? "SYN" : "NONE") : undefined;
    case "--dst-type":
      return (
        packet.original && value.split(",").includes(packet.translated || packet.isForOtherHost ? "UNICAST" : "LOCAL")
      );
    case "--state":
    case "--ctstate": {
      const states = value.toLowerCase().split(",");
      return states.includes(packet.state) || (packet.translated && states.includes("dnat"));
    }
    case "-m":
      if (HEADER_MODULES.has(value)) return false;
      return KNOWN_MODULES.has(value) ? true : undefined;
    case "--comment":
      return true;
    default:
      return undefined;
  }
}

/** Whether an interface has the name. A `+` at the end of the pattern matches any rest. */
function isInterface(pattern: string, name: string): boolean {
  return pattern.endsWith("+") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}

/** @param text an address, a prefix, or a range such as `192.0.2.1-192.0.2.9` */
function isWithin(text: string, address: string | undefined): Decidable {
  const [, first = "", last = first, length] = /^([^/-]+)(?:-(.+)|\/(\d+))?$/.exec(text) ?? [];
  if (address === undefined || !isIP(first) || !isIP(last)) return undefined;
  const hostBits = length === undefined ? 0 : (isIP(first) === 4 ? 32 : 128) - Number(length);
  const network = (one: string) => BigInt(`0x${ipToBytes(one).toString("hex")}`) >> BigInt(hostBits);
  return network(address) >= network(first) && network(address) <= network(last);
}

/**
 * Whether a list contains the port.
 * @param list a port or a range, such as `80` or `8000:8010`, or several of them separated by commas
 */
function hasPort(list: string, port: number | undefined): Decidable {
  if (port === undefined) return undefined;
  return list.split(",").some((item) => {
    const [first, last = first] = item.split(":").map(Number);
    return port >= first! && port <= last!;
  });
}
