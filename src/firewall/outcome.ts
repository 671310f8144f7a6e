/** Follows a client's first packet to a published port through all firewalls of a host. The module is pure. */
import { type FirewallRule, type ProbePacket, type Trace, tracePacket } from "../../netns/host-firewall/evaluate.js";
import type { ObservedFirewall } from "../../netns/host-firewall/firewalls.js";
import { describeBlockingRule } from "../../netns/host-firewall/traffic-paths.js";
import { getOrAdd } from "../async/get-or-add.js";
import type { IpFamily, IpRange } from "../model/network/address.js";
import { addressesIn, type ClientRanges, clientRanges } from "./clients.js";

/** An address of the host, with the interface by which clients reach it. */
export interface InterfaceAddress {
  readonly link: string;
  readonly address: string;
}

/** Where the host forwards the connections to a published port. */
export interface Target extends InterfaceAddress {
  readonly port: number;
}

/** The way to a port, at one time. */
export interface Path {
  readonly firewalls: readonly ObservedFirewall[];
  readonly hostAddress: InterfaceAddress;
  readonly port: { readonly protocol: "tcp" | "udp" | "sctp"; readonly port: number };
  /** Undefined where a program of the host takes the connection. */
  readonly target: Target | undefined;
}

export interface Passage extends Trace {
  readonly firewall: ObservedFirewall;
  readonly packet: ProbePacket;
}

export interface Outcome {
  readonly state: "closed" | "unclear" | "open";
  readonly passages: readonly Passage[];
}

/** A port from the range that clients of every system choose from. */
export const CLIENT_PORT = 54_321;
/** Each address costs an evaluation for every port, and lists of banned addresses have many thousands. */
const MAX_ADDRESSES = 100;
const ORDER: readonly Outcome["state"][] = ["closed", "unclear", "open"];
const knownAddresses = new WeakMap<FirewallRule, readonly IpRange[]>();

/** @param source undefined for any client */
export function outcomeOf({ firewalls, hostAddress, port, target }: Path, source: string | undefined): Outcome {
  return outcomeIn(firewalls, ({ hook, isBeforeNat }) => {
    if (hook === (target ? "input" : "forward")) return undefined;
    const translated = isBeforeNat ? undefined : target;
    return {
      hook,
      family: familyOf(hostAddress) === 4 ? "ip" : "ip6",
      inInterface: hostAddress.link,
      ...(hook === "forward" && { outInterface: target!.link }),
      protocol: port.protocol,
      ...(source !== undefined && { source }),
      sourcePort: CLIENT_PORT,
      destination: (translated ?? hostAddress).address,
      destinationPort: (translated ?? port).port,
      original: { address: hostAddress.address, port: port.port },
      state: "new",
      translated: translated !== undefined,
    };
  });
}

/** @param packetAt returns the packet as a firewall sees it; undefined if it does not pass there */
export function outcomeIn(
  firewalls: readonly ObservedFirewall[],
  packetAt: (firewall: ObservedFirewall) => ProbePacket | undefined,
): Outcome {
  const passages = firewalls.flatMap((firewall) => {
    const packet = packetAt(firewall);
    if (!packet || (firewall.inInterface ?? packet.inInterface) !== packet.inInterface) return [];
    return [{ ...tracePacket(firewall, packet), firewall, packet }];
  });
  if (passages.some(({ mayPass }) => !mayPass)) return { state: "closed", passages };
  return { state: passages.some(({ stops }) => stops.length > 0) ? "unclear" : "open", passages };
}

/** Names the rule that certainly stops the answers which the host forwards to a client; undefined if there is none. */
export function ruleAgainstAnswers(path: Path, client: string): string | undefined {
  return ruleOfAnswers(outcomeOfAnswers(path, client));
}

/** Follows the answers which the host forwards to a client. */
export function outcomeOfAnswers({ firewalls, hostAddress, port, target }: Path, client: string): Outcome {
  if (!target) return { state: "open", passages: [] };
  return answerOutcome(firewalls, {
    family: familyOf(hostAddress) === 4 ? "ip" : "ip6",
    ...{ inInterface: target.link, source: target.address, sourcePort: target.port },
    ...{ outInterface: hostAddress.link, destination: client, destinationPort: CLIENT_PORT },
    protocol: port.protocol,
    translated: true,
  });
}

/** Names the rule that stops any answer. @param before what differs while the answer is not translated back yet */
export function ruleAgainst(
  firewalls: readonly ObservedFirewall[],
  answer: Omit<ProbePacket, "hook" | "state">,
  before: Partial<ProbePacket> = {},
): string | undefined {
  return ruleOfAnswers(answerOutcome(firewalls, answer, before));
}

function answerOutcome(
  firewalls: readonly ObservedFirewall[],
  answer: Omit<ProbePacket, "hook" | "state">,
  before: Partial<ProbePacket> = {},
): Outcome {
  return outcomeIn(firewalls, ({ hook, isBeforeNat }) =>
    hook === "input" ? undefined : { ...answer, ...(isBeforeNat && before), hook, state: "established" },
  );
}

function ruleOfAnswers(outcome: Outcome): string | undefined {
  return outcome.state === "closed" ? `${closingRule(outcome)}, which stops the answers` : undefined;
}

export function familyOf({ address }: InterfaceAddress): IpFamily {
  return address.includes(":") ? 6 : 4;
}

/** Where neither outcome is known, a port counts as more open if fewer rules may close it. */
export function isMoreOpen(one: Outcome, other: Outcome): boolean {
  const stops = ({ passages }: Outcome) => passages.flatMap((passage) => passage.stops).length;
  if (one.state === "unclear" && other.state === "unclear") return stops(one) < stops(other);
  return ORDER.indexOf(one.state) > ORDER.indexOf(other.state);
}

/** Names the rule that closes the port, or may close it. */
export function closingRule({ passages }: Outcome): string {
  const { firewall, stops } =
    passages.find(({ mayPass }) => !mayPass) ?? passages.find(({ stops }) => stops.length > 0)!;
  return describeBlockingRule(firewall, stops.at(-1)!);
}

/** Whether a rule closes the port, and not the policy of a chain. */
export function isClosedByRule({ passages }: Outcome): boolean {
  return passages.find(({ mayPass }) => !mayPass)?.stops.at(-1)?.rule !== undefined;
}

/** Names the rules because of which the outcome is not known. */
export function unclearRules({ state, passages }: Outcome): readonly string[] {
  return passages
    .filter(({ stops }) => state === "unclear" && stops.length > 0)
    .flatMap(({ firewall, undecided }) => undecided.map((rule) => describeRule(firewall, rule)));
}

/**
 * Divides the clients by the addresses in the rules on some paths to one address of the host.
 * @returns the ranges, and the rules that were left out because they have too many addresses
 */
export function rangesOn(
  paths: readonly Path[],
  bridges: readonly IpRange[],
): ClientRanges & { readonly tooLong: readonly string[] } {
  const family = familyOf(paths[0]!.hostAddress);
  const rules = new Map<string, readonly IpRange[]>();
  for (const { firewall, undecided } of paths.flatMap((path) => outcomeOf(path, undefined).passages)) {
    // A verdict map by address may lead to any chain.
    const hasMap = undecided.some(({ text }) => text.includes(" vmap "));
    for (const rule of hasMap ? [...firewall.chains.values()].flat() : undecided) {
      const read = () => addressesIn(`${rule.text} ${rule.sets ?? ""}`, family);
      rules.set(describeRule(firewall, rule), getOrAdd(knownAddresses, rule, read));
    }
  }
  const named: IpRange[] = [];
  const tooLong: string[] = [];
  // Prefixes come before single addresses, and short lists before long ones.
  const weight = (ranges: readonly IpRange[]) =>
    ranges.length - (ranges.some(({ first, last }) => first < last) ? 1 : 0);
  for (const [rule, ranges] of [...rules].sort(([, a], [, b]) => weight(a) - weight(b))) {
    if (named.length + ranges.length <= MAX_ADDRESSES) named.push(...ranges);
    else tooLong.push(rule);
  }
  return { ...clientRanges(named, family, family === 4 ? bridges : []), tooLong };
}

function describeRule(firewall: ObservedFirewall, { text }: FirewallRule): string {
  return describeBlockingRule(firewall, { chain: "", rule: text });
}
