/** Calls of both releases to the manager's decisions that lack the rules added since. */
import { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { AllocationContext, wantedNetworkIds } from "../../manager/allocator/allocation-rules.js";
import type { reconcileSlot } from "../../manager/orchestrator/reconcile-slot.js";
import { updateSettings } from "../../manager/orchestrator/update-settings.js";
import type { decideUpdate, failUpdate } from "../../manager/orchestrator/updater.js";
import { withArguments, withDefaults } from "./arguments.js";

/** Rules without update settings get those of a service that sets none. */
export function adaptReconcileSlot(current: typeof reconcileSlot): typeof reconcileSlot {
  return withArguments(current, (slot, rules, context) => [
    slot,
    rules.settings ? rules : withDefaults(rules, { settings: updateSettings(Service.fromPartial({})) }),
    context,
  ]);
}

/** The reason was the text that follows "update paused". */
export function adaptFailUpdate(current: typeof failUpdate): typeof failUpdate {
  return withArguments(current, (service, settings, cause, nowMs) => [service, settings, quoted(cause), nowMs]);
}

/** The wait for the budget was a text. */
export function adaptDecideUpdate(current: typeof decideUpdate): typeof decideUpdate {
  return withArguments(current, (service, settings, tally, nowMs, budget) => [
    service,
    settings,
    tally,
    nowMs,
    budget && { ...budget, wait: quoted(budget.wait) },
  ]);
}

function quoted<T>(value: T | string): T | { readonly kind: "other"; readonly quote: string } {
  return typeof value === "string" ? { kind: "other", quote: value } : value;
}

/** ae3b577 passed the node's ID. */
export function adaptWantedNetworkIds(current: typeof wantedNetworkIds): typeof wantedNetworkIds {
  return withArguments(current, (node: Node | string, context: AllocationContext) => [
    typeof node === "string" ? Node.fromPartial({ id: node }) : node,
    completeContext(context),
  ]);
}

type RulesMaker = (context: AllocationContext) => unknown;

export function adaptAllocationRules(current: RulesMaker): RulesMaker {
  return withArguments(current, (context) => [completeContext(context)]);
}

function completeContext(context: AllocationContext): AllocationContext {
  return withDefaults(context, { ingressEncryption: () => undefined, localIds: new Set() });
}
