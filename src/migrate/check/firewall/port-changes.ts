/** Compares what a host's firewall does with each published port under Docker and under tswarm. The module is pure. */
import type { FirewallRule } from "../../../../netns/host-firewall/evaluate.js";
import { firewallsOf, type ObservedFirewall, withOurs } from "../../../../netns/host-firewall/firewalls.js";
import { type SavedTable, wordAfter } from "../../../../netns/packet-filter/iptables-save.js";
import { type ClientRange, type Clients, clientsOf } from "../../../firewall/clients.js";
import {
  closingRule,
  familyOf,
  type InterfaceAddress,
  isMoreOpen,
  type Outcome,
  outcomeOf,
  rangesOn,
  unclearRules,
} from "../../../firewall/outcome.js";
import { type RelayClosure, relayClosures } from "../../../firewall/relay-closures.js";
import { formatIp, type IpRange, rangeOf } from "../../../model/network/address.js";
import type { RuleUse } from "./bridge-uses.js";
import { closeCommands, openCommands } from "./commands.js";
import { type Bridge, DOCKER_TABLE, type FirewallFacts, type PublishedPort } from "./facts.js";

export type PortChange = { readonly port: PublishedPort } & (
  | {
      readonly kind: "opens" | "closes";
      readonly where: string;
      readonly clients: Clients;
      /** The rule that closes the port today, or afterwards. */
      readonly rule: string;
      readonly isCertain: boolean;
    }
  /** Strangers cannot reach the port over IPv4 because of the rule, and will over IPv6. */
  | { readonly kind: "opens over IPv6"; readonly rule: string; readonly isCertain: boolean }
  | { readonly kind: "listens on IPv6" }
  | { readonly kind: "unclear"; readonly rule: string }
  /** What keeps today's behaviour for IPv4 clients, once the rules that name the old bridge are copied. */
  | { readonly kind: "command"; readonly command: string }
);

interface FirewallComparison {
  readonly facts: FirewallFacts;
  readonly bridges: readonly IpRange[];
  readonly before: readonly ObservedFirewall[];
  readonly after: readonly ObservedFirewall[];
  readonly withCopies: readonly ObservedFirewall[];
  readonly ipv6: readonly ObservedFirewall[];
}

interface Ipv4Comparison {
  readonly link: string;
  readonly changes: readonly PortChange[];
  /** What becomes of them today. */
  readonly forStrangers: Outcome;
  readonly isClosedToday: boolean;
}

/** @param copied the rules whose copies for the new bridge the operator is told to add */
export function portChanges(facts: FirewallFacts, copied: readonly RuleUse[]): readonly PortChange[] {
  const { rules, oldBridge, newBridge, defaultBridge, hostAddresses } = facts;
  const after = firewallsOf(rules.ip, (table) => withOurs(table, newBridge.name));
  const comparison: FirewallComparison = {
    facts,
    bridges: [oldBridge, defaultBridge, newBridge].flatMap((bridge) => (bridge ? rangeOf(bridge.subnet)! : [])),
    before: firewallsOf(rules.ip, withPortsPublished).filter(({ table }) => table !== DOCKER_TABLE),
    after,
    withCopies: oldBridge ? after.map((firewall) => withCopies(firewall, copied, oldBridge)) : after,
    ipv6: firewallsOf(rules.ip6, (table) => table),
  };
  return facts.ports.flatMap((port) => {
    const compared = hostAddresses
      .filter((one) => familyOf(one) === 4)
      .map((one) => compareIpv4(comparison, port, one));
    const closure = closureOfRelay(comparison, port);
    // The commands will open the port again for the clients that reach it today.
    const staysClosed = closure?.isForAll && compared.every(({ isClosedToday }) => isClosedToday);
    const isNewOnIpv6 = !port.hasIpv6 && port.protocol !== "sctp" && !staysClosed;
    const ofIpv6 = hostAddresses
      .filter((hostAddress) => isNewOnIpv6 && familyOf(hostAddress) === 6)
      .flatMap((hostAddress) => {
        const onLink = compared.filter(({ link }) => link === hostAddress.link);
        const today = (onLink.length > 0 ? onLink : compared).map(({ forStrangers }) => forStrangers);
        // A relay that is closed to strangers still serves private addresses.
        return compareIpv6(comparison, port, hostAddress, closure ? [] : today);
      });
    return [...compared.flatMap(({ changes }) => changes), ...ofIpv6];
  });
}

/** Returns the first address that a task or sandbox gets. */
export function sandboxAddress({ subnet }: Bridge): string {
  return formatIp(4, rangeOf(subnet)!.first + 2n);
}

function compareIpv4(
  comparison: FirewallComparison,
  port: PublishedPort,
  hostAddress: InterfaceAddress,
): Ipv4Comparison {
  const { newBridge, hostAddresses } = comparison.facts;
  const { link } = hostAddress;
  const target = { link: newBridge.name, address: sandboxAddress(newBridge), port: port.targetPort };
  const paths = [
    { firewalls: comparison.before, hostAddress, port, target: port.today },
    { firewalls: comparison.after, hostAddress, port, target },
    { firewalls: comparison.withCopies, hostAddress, port, target },
  ];
  const ranges = rangesOn(paths, comparison.bridges);
  const [before, after, copied] = paths.map((path) => {
    const outcomes = new Map(ranges.all.map((range) => [range, outcomeOf(path, range.sample)]));
    return (range: ClientRange) => outcomes.get(range)!;
  }) as [Lookup, Lookup, Lookup];
  const isShared = hostAddresses.some((one) => one !== hostAddress && one.link === link && familyOf(one) === 4);
  const address = isShared ? hostAddress.address : undefined;

  const difference = (kind: "opens" | "closes", open: Lookup, closed: Lookup): PortChange[] => {
    const differs = (range: ClientRange) => isMoreOpen(open(range), closed(range));
    const first = [ranges.strangers, ...ranges.all].find(differs);
    if (!first) return [];
    const isCertain = open(first).state === "open" && closed(first).state === "closed";
    const clients = clientsOf(ranges, differs);
    return [{ port, kind, where: address ?? link, clients, rule: closingRule(closed(first)), isCertain }];
  };
  const commands = (write: typeof closeCommands, needs: (range: ClientRange) => boolean): PortChange[] => {
    const first = ranges.all.find(needs);
    if (!first) return [];
    const connections = { link, address, bridge: newBridge.name, port, clients: clientsOf(ranges, needs) };
    return write(connections, copied(first)).map((command) => ({ port, kind: "command", command }));
  };
  const unclear = [
    ...ranges.tooLong,
    ...ranges.all.flatMap((range) => [before(range), after(range)].flatMap(unclearRules)),
  ];
  const changes = [
    ...difference("opens", after, before),
    ...difference("closes", before, after),
    ...[...new Set(unclear)].map((rule) => ({ port, kind: "unclear", rule }) as const),
    ...commands(closeCommands, (range) => before(range).state === "closed" && copied(range).state !== "closed"),
    ...commands(openCommands, (range) => before(range).state === "open" && copied(range).state === "closed"),
  ];
  const isClosedToday = ranges.all.every((range) => before(range).state === "closed");
  return { link, changes, forStrangers: before(ranges.strangers), isClosedToday };
}

type Lookup = (range: ClientRange) => Outcome;

/** Returns what the moved node's relay will make of the rules for IPv4. */
function closureOfRelay(
  { facts: { hostAddresses, newBridge }, after, ipv6 }: FirewallComparison,
  { protocol, port, targetPort, hasIpv6, hasIpv6Label }: PublishedPort,
): RelayClosure | undefined {
  if (protocol === "sctp" || hasIpv6 || hasIpv6Label) return undefined;
  const bridgeSubnet = rangeOf(newBridge.subnet);
  const host = { firewalls: { 4: after, 6: ipv6 }, hostAddresses, bridge: newBridge.name, bridgeSubnet };
  return relayClosures(host, [{ protocol, port, count: 1, targetPort }])[0];
}

/** @param today what becomes of strangers over IPv4 */
function compareIpv6(
  comparison: FirewallComparison,
  port: PublishedPort,
  hostAddress: InterfaceAddress,
  today: readonly Outcome[],
): PortChange[] {
  const path = { firewalls: comparison.ipv6, hostAddress, port, target: undefined };
  const { all, strangers, tooLong } = rangesOn([path], []);
  const outcomes = all.map(({ sample }) => outcomeOf(path, sample));
  if (outcomes.every(({ state }) => state === "closed")) return [];
  const forStrangers = outcomes[all.indexOf(strangers)]!;
  const closed = today.find((outcome) => isMoreOpen(forStrangers, outcome));
  const isCertain = forStrangers.state === "open" && closed?.state === "closed";
  return [
    closed
      ? { port, kind: "opens over IPv6", rule: closingRule(closed), isCertain }
      : { port, kind: "listens on IPv6" },
    ...[...tooLong, ...outcomes.flatMap(unclearRules)].map((rule) => ({ port, kind: "unclear", rule }) as const),
  ];
}

/**
 * Returns an engine's table as it is while every port has a task. The engine accepts connections to a port only then, and a port without
 * that rule must not pass for one that the operator has closed.
 */
function withPortsPublished(table: SavedTable): SavedTable {
  const forward = table.chains.get("FORWARD") ?? [];
  const last = forward.findLastIndex((words) => wordAfter(words, "-j")?.startsWith("DOCKER"));
  const published = ["-m", "conntrack", "--ctstate", "DNAT", "-j", "ACCEPT"];
  const isDefaultDrop = (words: readonly string[]) => /^! -i (\S+) -o \1 -j DROP$/.test(words.join(" "));
  const chains = new Map(table.chains)
    .set("FORWARD", last < 0 ? forward : forward.toSpliced(last + 1, 0, published))
    .set("DOCKER", table.chains.get("DOCKER")?.filter((words) => !isDefaultDrop(words)) ?? []);
  return { ...table, chains };
}

/** A rule's copy does with a packet to the new bridge what the rule does with one to the old bridge. */
function withCopies(firewall: ObservedFirewall, copied: readonly RuleUse[], old: Bridge): ObservedFirewall {
  const own = copied.filter(({ program, table }) => program === firewall.program && table === firewall.table);
  const destination = sandboxAddress(old);
  const copyOf = (rule: FirewallRule): FirewallRule => ({
    ...rule,
    evaluate: (packet) =>
      rule.evaluate(
        packet.translated ? { ...packet, destination, ...(packet.outInterface && { outInterface: old.name }) } : packet,
      ),
  });
  const chains = [...firewall.chains].map(([chain, rules]) => {
    const isCopied = ({ text }: FirewallRule) => own.some((use) => use.chain === chain && use.text === text);
    return [chain, rules.flatMap((rule) => (isCopied(rule) ? [rule, copyOf(rule)] : [rule]))] as const;
  });
  return { ...firewall, chains: new Map(chains) };
}
