/** Turns the rules of the gateway bridge and of the ingress network into those for IPv6, so that both families have the same. The module is pure. */
import type { PacketAction, PacketMatch, PacketRule, PacketRules } from "../../../../netns/packet-filter/rules.js";
import { isIpv6 } from "../../../../overlay/ipv6.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";

const ADDRESS_FIELDS = ["source", "destination", "notSource", "notDestination"] as const;

/** Replaces every IPv4 address with the one that is paired with it. The IPv6 addresses that a rule has already stay. */
export function pairedRules(rules: PacketRules): PacketRule[] {
  return rules.map((rule) => ({
    ...rule,
    key: `ip6/${rule.key}`,
    family: "ip6",
    match: pairedMatch(rule.match),
    action: pairedAction(rule.action),
  }));
}

function pairedAction(action: PacketAction): PacketAction {
  if ("slots" in action) return { ...action, slots: action.slots.map((address) => address && paired(address)) };
  return "address" in action ? { ...action, address: paired(action.address) } : action;
}

function pairedMatch(match: PacketMatch): PacketMatch {
  const fields = ADDRESS_FIELDS.flatMap((field) => (match[field] ? [[field, paired(match[field])]] : []));
  return { ...match, ...Object.fromEntries(fields) };
}

function paired(address: string): string {
  return isIpv6(address) ? address : pairedIpv6(address);
}
