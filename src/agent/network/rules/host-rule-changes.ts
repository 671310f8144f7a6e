/**
 * Compares two versions of the host's rules: which rules may stay during the change, and which flows get another destination. Pure.
 */
import type { PacketRule, PacketRules } from "../../../../netns/packet-filter/rules.js";
import { isListRule } from "../allow-lists/list-rules.js";
import { isShare } from "../direct/host-shares.js";

/**
 * Returns the rules of `before` that `after` still has, in their new form: they may stay while the others are removed.
 * A direct path keeps its old form, because a new task's sandbox may not be ready. The rules of allow lists are all
 * there at once, since some of them may replace others.
 */
export function stillWanted(before: PacketRules, after: PacketRules): PacketRules {
  if (before === after || before.length === 0) return before;
  const byKey = new Map(before.map((rule) => [rule.key, rule]));
  return after.flatMap((rule) => {
    const old = byKey.get(rule.key);
    if (isListRule(rule)) return rule;
    if (!old) return [];
    if (old === rule) return rule;
    if (!isShare(rule)) return narrowPorts(rule, old.match.destinationPorts);
    return JSON.stringify(old.match) === JSON.stringify(rule.match) ? old : [];
  });
}

/** Limits a port list that grows to its old ports, until the new ones have a destination. */
function narrowPorts(rule: PacketRule, old: readonly number[] | undefined): PacketRule {
  const ports = rule.match.destinationPorts;
  if (!old || !ports) return rule;
  const had = new Set(old);
  const common = ports.filter((port) => had.has(port));
  return common.length === 0 ? rule : { ...rule, match: { ...rule.match, destinationPorts: common } };
}

export function sameRules(a: PacketRules, b: PacketRules): boolean {
  const isSame = (rule: PacketRule, at: number) => rule === b[at] || JSON.stringify(rule) === JSON.stringify(b[at]);
  return a === b || (a.length === b.length && a.every(isSame));
}

/** Returns the UDP ports whose destination changes, or the addresses on which they are published. */
export function changedUdpPorts(before: PacketRules, after: PacketRules): ReadonlySet<number> {
  if (before === after) return new Set();
  const old = udpRuleKeys(before);
  const fresh = udpRuleKeys(after);
  return new Set([...old.keys(), ...fresh.keys()].filter((port) => old.get(port) !== fresh.get(port)));
}

/** Returns, for each UDP port, the keys of the rules that translate it, as one text. */
function udpRuleKeys(rules: PacketRules): ReadonlyMap<number, string> {
  const keys = new Map<number, string>();
  const translating = rules.filter(({ action, match }) => action.kind === "dnat" && match.protocol === "udp");
  for (const { key, match } of translating.sort((a, b) => (a.key < b.key ? -1 : 1))) {
    for (const port of match.destinationPorts ?? []) keys.set(port, `${keys.get(port) ?? ""} ${key}`);
  }
  return keys;
}
