/** Says what a move to tswarm changes in the effect of a host's firewall, and what keeps it as it is. It reads only the sets that rules look up. */
import type { Clients } from "../../../firewall/clients.js";
import { type Remark, refusal, warning } from "../findings.js";
import { lineWithUse, type RuleUse, ruleUses } from "./bridge-uses.js";
import { closeIpv6Commands, isFirewalld, portRanges } from "./commands.js";
import { type Bridge, DOCKER_BRIDGE, type FirewallFacts, type PublishedPort } from "./facts.js";
import { type PortChange, portChanges } from "./port-changes.js";

export const ALLOW_FLAG = "--allow-open-ports";

/** The most rules or ranges of clients that one finding names. */
const MAX_NAMED = 5;
const PERSIST = "add the rules to the firewall's own configuration too, so that they survive a reload or reboot";

/** @param mayOpenPorts whether the operator accepts that closed ports open */
export function firewallFindings(facts: FirewallFacts, subject: string, mayOpenPorts: boolean): readonly Remark[] {
  const { rules, oldBridge, defaultBridge, newBridge } = facts;
  const usesOf = (from: Bridge | undefined) => (from ? ruleUses(rules.ip, { from, to: newBridge }) : []);
  const uses = usesOf(oldBridge);
  const changes = portChanges(
    facts,
    uses.filter(({ commands }) => commands.length > 0),
  );
  const portsOf = (...kinds: readonly PortChange["kind"][]) =>
    changes.filter(({ kind }) => kinds.includes(kind)).map(({ port }) => port);
  const exposed = portsOf("opens over IPv6");
  const listening = portsOf("listens on IPv6").filter((port) => !exposed.includes(port));
  const commands = new Set([
    ...uses.flatMap((use) => use.commands),
    ...changes.flatMap((change) => (change.kind === "command" ? change.command : [])),
    ...closeIpv6Commands(exposed),
  ]);
  const texts = [
    ...describeChanges(changes),
    ...describeUses(uses, oldBridge, newBridge, "tasks"),
    // Other containers stay on that bridge, so a copy of its rules would not be the same.
    ...describeUses(
      usesOf(defaultBridge).map((use) => ({ ...use, commands: [] })),
      defaultBridge,
      newBridge,
      "tasks without a network",
    ),
    ...describeFiles(facts),
  ];
  const findings = texts.map((text) => warning(subject, text));
  if (listening.length > 0) {
    const text = `tswarm also serves IPv6 clients at ${namePorts(listening)}, which Docker does not; to keep IPv6 clients out, run these commands:`;
    findings.push({ ...warning(subject, text), commands: closeIpv6Commands(listening) });
  }
  const opened = portsOf("opens", "opens over IPv6");
  const keep = `run these commands in this order, and ${PERSIST}:`;
  if (opened.length > 0 && !mayOpenPorts) {
    const remedy =
      commands.size > 0
        ? keep
        : `take the firewall rules that the warnings list, and add a copy of each for the bridge ${newBridge.name}`;
    const text = `the move would open ${namePorts(opened)}; to accept that, use "tsctl migrate host ${ALLOW_FLAG}"; otherwise ${remedy}`;
    findings.push({ ...refusal(subject, text), commands: [...commands] });
  } else if (commands.size > 0) {
    findings.push({ ...warning(subject, `to keep what the firewall does today, ${keep}`), commands: [...commands] });
  }
  return findings;
}

/** The way back is never refused for the firewall, so the rules that only tswarm's tasks meet are just named. */
export function firewallReturnFindings(
  { rules, oldBridge, newBridge }: FirewallFacts,
  subject: string,
): readonly Remark[] {
  const to = oldBridge ?? { ...newBridge, name: DOCKER_BRIDGE };
  const uses = ruleUses(rules.ip, { from: newBridge, to });
  const text = `tasks move from the bridge ${newBridge.name} to ${to.name}, so firewall rules for the old bridge stop matching, and ports may open or close; review ${nameRules(uses)}`;
  return uses.length > 0 ? [warning(subject, text)] : [];
}

/** Ports that change in the same way share a sentence. */
function describeChanges(changes: readonly PortChange[]): readonly string[] {
  const sentences = Map.groupBy(changes, sentenceOf);
  sentences.delete("");
  const unclear = changes.flatMap((change) => (change.kind === "unclear" ? [change] : []));
  const rules = [...new Set(unclear.map(({ rule }) => `"${rule}"`))];
  const portsOf = (some: readonly PortChange[]) => namePorts(some.map(({ port }) => port));
  return [
    ...[...sentences].map(([sentence, alike]) => `${portsOf(alike)} ${sentence}`),
    ...(rules.length > 0
      ? [`the check cannot evaluate ${someOf(rules)}; test ${portsOf(unclear)} from another machine after the move`]
      : []),
  ];
}

function sentenceOf(change: PortChange): string {
  if (!("isCertain" in change)) return "";
  const verb = change.isCertain ? "would" : "may";
  if (change.kind === "opens over IPv6") {
    return `${verb} open over IPv6, which Docker does not serve; the rule "${change.rule}" applies only to IPv4 clients`;
  }
  const whom = `over IPv4 on ${change.where} for ${nameClients(change.clients)}`;
  return change.kind === "opens"
    ? `${verb} open ${whom}; these clients are blocked today by "${change.rule}"`
    : `${verb} be closed ${whom} by "${change.rule}"`;
}

function describeUses(uses: readonly RuleUse[], from: Bridge | undefined, to: Bridge, who: string): readonly string[] {
  const copied = uses.filter(({ commands }) => commands.length > 0);
  const others = uses.filter(({ commands }) => commands.length === 0);
  const move = `${who} move from ${from?.name} (${from?.subnet}) to ${to.name} (${to.subnet})`;
  return [
    ...(copied.length > 0 ? [`${move}, so these rules need a copy for the new bridge: ${nameRules(copied)}`] : []),
    ...(others.length > 0
      ? [`${move}, so review these rules, which cannot simply be copied: ${nameRules(others)}`]
      : []),
  ];
}

function describeFiles({ files, oldBridge, defaultBridge, newBridge: to }: FirewallFacts): readonly string[] {
  return [...files].flatMap(([path, text]) =>
    [oldBridge, defaultBridge].flatMap((from) => {
      const line = from && lineWithUse(text, { from, to });
      return line
        ? `${path}:${line} names ${from.name} or its subnet ${from.subnet}, but tasks will come from ${to.subnet}; add that subnet to the file`
        : [];
    }),
  );
}

function nameRules(uses: readonly RuleUse[]): string {
  const nameOf = (use: RuleUse) =>
    isFirewalld(use) && use.commands.length > 0
      ? "those of the bridge's zone in firewalld"
      : `"${use.program} ${use.table}: ${use.text}"`;
  return someOf([...new Set(uses.toReversed().map(nameOf))]);
}

function namePorts(ports: readonly PublishedPort[]): string {
  const names = portRanges(ports).map(({ protocol, range }) => `${range}/${protocol}`);
  return `port${names.length > 1 || names[0]!.includes("-") ? "s" : ""} ${names.join(", ")}`;
}

function nameClients({ isInverted, ranges }: Clients): string {
  if (!isInverted) return someOf(ranges);
  return ranges.length === 0 ? "all clients" : `all clients except ${someOf(ranges)}`;
}

function someOf(texts: readonly string[]): string {
  const more = texts.length - MAX_NAMED;
  return `${texts.slice(0, MAX_NAMED).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
