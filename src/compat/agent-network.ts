/** Released exports of the agent's network. The built mesh-return.js and this file import each other, so imports are used only inside functions. */
import type { PacketRule } from "../../netns/packet-filter/rules.js";
import { RETURN_TABLES } from "../../overlay/administered.js";
import { meshMarkRules, RESTORE_MARK, RETURN_NODES_MAX, returnMark } from "../agent/network/rules/mesh-return.js";

export const BRIDGE_NAME = "tswarm0";

/** The ingress sandbox now routes these answers by their link. */
export function forwardedReplyRule(inInterface: string): PacketRule {
  return {
    key: "mesh/back",
    hook: "prerouting",
    match: { inInterface },
    action: { kind: "mark", value: RETURN_TABLES.first },
  };
}

/** Returns the rule for conntrack zones, and a rule for each ingress sandbox instead of one map. */
export function returnMarkRules(...args: Parameters<typeof meshMarkRules>): readonly PacketRule[] {
  return meshMarkRules(...args).flatMap(({ match, action, ...rule }): readonly PacketRule[] => {
    if (action.kind !== "connection-mark-by-mac") return action.kind === "zone" ? [{ ...rule, match, action }] : [];
    const [gateways, subnet, , limit = RETURN_NODES_MAX] = args;
    return gateways.slice(0, limit).map(({ address, mac }) => ({
      key: `${rule.key}/${address}`,
      hook: rule.hook,
      match: { ...match, sourceMac: mac },
      action: { kind: "connection-mark", value: returnMark(address, subnet) },
    }));
  });
}

/** Leaves out the rule for conntrack zones, which the release's callers do not expect. */
export function returnRules(...args: Parameters<typeof returnMarkRules>): readonly PacketRule[] {
  const notes = returnMarkRules(...args).filter(({ action }) => action.kind !== "zone");
  return notes.length === 0 ? [] : [...notes, RESTORE_MARK];
}
