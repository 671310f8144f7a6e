/**
 * Plans the mark rules of both address families. Those of IPv4 always exist, those of IPv6 only while there are IPv6 services.
 * All functions are pure.
 */
import { FAMILIES, type Family, isFamilyNeeded, ofFamily } from "../family.js";
import type { VirtualService } from "../load-balancer.js";
import { type ServiceChanges, sidesOf } from "../service-changes.js";
import { ipsetRules } from "./ipset-sets.js";
import { chainRules, frontendsOfRules } from "./mark-rules.js";
import type { Marking } from "./mark-sets.js";
import { changeInput, clearInput, type KernelRules, NO_RULES, rewriteInput, takeDownInput } from "./restore-plan.js";
import { type MarkedFrontends, markedFrontends, mergeMarked } from "./udp-services.js";

/** The input for the `iptables-restore` of one address family; empty when nothing changes. */
export interface RuleChange {
  readonly family: Family;
  readonly input: string;
}

export type RulesByFamily = Readonly<Record<Family, KernelRules>>;

/** Plans the changes from the rules that the last apply wrote for `known`. */
export function ruleChanges(
  changes: ServiceChanges,
  known: readonly VirtualService[],
  wanted: readonly VirtualService[],
  marking: Marking = "rules",
): RuleChange[] {
  const { before, after } = sidesOf(changes);
  return FAMILIES.map((family) => {
    const old = ofFamily(before, family);
    const now = ofFamily(after, family);
    if (old.length + now.length === 0 || marking === "nftables") return { family, input: "" };
    const had = isFamilyNeeded(family, known);
    const has = isFamilyNeeded(family, wanted);
    if (!has) return { family, input: had ? takeDownInput(family) : "" };
    if (!had) return { family, input: rewriteInput(NO_RULES, wantedRules(now, family, marking), family) };
    return {
      family,
      input: marking === "rules" ? changeInput(markedFrontends(old), markedFrontends(now), family) : "",
    };
  });
}

/** Plans the changes from the rules that the kernel has, which an earlier agent may have written for another marking. */
export function rulesRebuilt(
  found: RulesByFamily,
  wanted: readonly VirtualService[],
  marking: Marking = "rules",
): RuleChange[] {
  return FAMILIES.map((family) => {
    if (!isFamilyNeeded(family, wanted) || marking === "nftables") return { family, input: clearInput(found[family]) };
    return {
      family,
      input: rewriteInput(found[family], wantedRules(ofFamily(wanted, family), family, marking), family),
    };
  });
}

function wantedRules(services: readonly VirtualService[], family: Family, marking: Marking): KernelRules["chains"] {
  return marking === "ipset" ? ipsetRules(family) : chainRules(markedFrontends(services), family);
}

export function rulesCleared(found: RulesByFamily): RuleChange[] {
  return FAMILIES.map((family) => ({ family, input: clearInput(found[family]) }));
}

export function rulesAreAsWanted(
  found: RulesByFamily,
  wanted: readonly VirtualService[],
  marking: Marking = "rules",
): boolean {
  return rulesRebuilt(found, wanted, marking).every(({ input }) => input === "");
}

/** Reads from the kernel's rules which virtual addresses and ports lead to which services. */
export function observedFrontends(found: RulesByFamily): MarkedFrontends {
  return mergeMarked(frontendsOfRules(found.ip.chains), frontendsOfRules(found.ip6.chains, "ip6"));
}
