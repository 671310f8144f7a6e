/**
 * Plans the mark rules of both address families. Those of IPv4 always exist, those of IPv6 only while there are IPv6 services.
 * All functions are pure.
 */
import { FAMILIES, type Family, isFamilyNeeded, ofFamily } from "../family.js";
import { type Frontends, mergeFrontends, wantedFrontends } from "../frontends.js";
import type { VirtualService } from "../load-balancer.js";
import { type ServiceChanges, sidesOf } from "../service-changes.js";
import { frontendsOfRules } from "./mark-rules.js";
import {
  changeInput,
  clearInput,
  isAsWanted,
  type KernelRules,
  NO_RULES,
  rebuildInput,
  takeDownInput,
} from "./restore-plan.js";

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
): RuleChange[] {
  const { before, after } = sidesOf(changes);
  return FAMILIES.map((family) => {
    const [old, now] = [ofFamily(before, family), ofFamily(after, family)];
    if (old.length + now.length === 0) return { family, input: "" };
    const [had, has] = [isFamilyNeeded(family, known), isFamilyNeeded(family, wanted)];
    const frontends = wantedFrontends(now);
    if (!has) return { family, input: had ? takeDownInput(family) : "" };
    return {
      family,
      input: had ? changeInput(wantedFrontends(old), frontends, family) : rebuildInput(NO_RULES, frontends, family),
    };
  });
}

/** Plans the changes from the rules that the kernel has. */
export function rulesRebuilt(found: RulesByFamily, wanted: readonly VirtualService[]): RuleChange[] {
  return FAMILIES.map((family) => {
    if (!isFamilyNeeded(family, wanted)) return { family, input: clearInput(found[family]) };
    return { family, input: rebuildInput(found[family], wantedFrontends(ofFamily(wanted, family)), family) };
  });
}

export function rulesCleared(found: RulesByFamily): RuleChange[] {
  return FAMILIES.map((family) => ({ family, input: clearInput(found[family]) }));
}

export function rulesAreAsWanted(found: RulesByFamily, wanted: readonly VirtualService[]): boolean {
  return FAMILIES.every((family) =>
    isFamilyNeeded(family, wanted)
      ? isAsWanted(found[family], wantedFrontends(ofFamily(wanted, family)), family)
      : clearInput(found[family]) === "",
  );
}

/** Reads from the kernel's rules which virtual addresses and ports lead to which services. */
export function observedFrontends(found: RulesByFamily): Frontends {
  return mergeFrontends(frontendsOfRules(found.ip.chains), frontendsOfRules(found.ip6.chains));
}
