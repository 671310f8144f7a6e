/** The host's rules that take its tasks' share of new connections. They change with every task, unlike the others. */
import { HASH_SEED } from "../../../../ipvs/nftables/layout.js";
import type { PacketAction, PacketMatch, PacketRule, PacketRules } from "../../../../netns/packet-filter/rules.js";
import { DIRECT_FORWARD, type HostRulesInput, meshTranslations } from "../rules/host-rules.js";
import { pairedRules } from "../rules/paired-rules.js";
import type { DirectPath } from "./direct-paths.js";

const PREFIX = "direct/share/";

export function isShare({ key }: PacketRule): boolean {
  return key.includes(PREFIX);
}

/** Returns a rule for each translation that leads the service's clients to the ingress sandbox. */
export function shareRules(input: HostRulesInput, path: DirectPath): PacketRules {
  const { family, ports, slots, isHashed, destinations } = path;
  if (!slots.some(Boolean)) return [];
  const action: PacketAction = slots.every((address) => address === slots[0])
    ? { kind: "dnat", address: slots[0]! }
    : { kind: "dnat-slots", slots, ...(isHashed && { hashSeed: HASH_SEED }) };
  // The source of the node's own clients is translated later, and the ingress sandboxes hash the result.
  const isOutsideOnly = isHashed && action.kind === "dnat-slots";
  // A host that has forgotten a connection chooses again for its next segment. Unless it is bound to choose the same
  // task, it leaves that segment to the ingress sandbox, which remembers its own connections.
  const choosesAlike = isHashed || destinations.length === 1;
  const rules = meshTranslations(input, ports, family).flatMap(({ hook, match: ofMesh }, at): PacketRule[] => {
    const match: PacketMatch = choosesAlike ? ofMesh : { ...ofMesh, hasSyn: true };
    const key = `${PREFIX}${ports[0]!.port}/${at}`;
    if (!isOutsideOnly) return [{ key, hook, match, action }];
    return hook === "prerouting" ? [{ key, hook, match: { ...match, notSource: input.bridgeSubnet }, action }] : [];
  });
  return family === "ip" ? rules : pairedRules(rules);
}

/** Puts the shares before the translations of the mesh. */
export function withShares(rules: PacketRules, shares: PacketRules): PacketRules {
  if (shares.length === 0) return rules;
  return rules.flatMap((rule) =>
    rule.key.endsWith(DIRECT_FORWARD) ? [...shares.filter(({ family }) => family === rule.family), rule] : rule,
  );
}

/** Returns whether all other rules of two lists are the same objects. */
export function differOnlyInShares(one: PacketRules, other: PacketRules): boolean {
  const [a, b] = [one.filter((rule) => !isShare(rule)), other.filter((rule) => !isShare(rule))];
  return a.length === b.length && a.every((rule, at) => rule === b[at]);
}
