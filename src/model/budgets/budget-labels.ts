/** Reads the labels of budgets: how many tasks of a replicated application may be down, and which services count. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Label, serviceLabel } from "../labels/label.js";
import { STACK_LABEL } from "../labels/stack-labels.js";

export const BUDGET_LABEL = "tswarm.max-unavailable";
export const GROUP_LABEL = "tswarm.group";

const BUDGET = /^[1-9]\d{0,3}$/;
const GROUP = /^[a-zA-Z0-9][\w.-]{0,62}$/;

export const MEMBER_LABELS: readonly Label[] = [
  serviceLabel(BUDGET_LABEL, "how many tasks of the service, or of its group, may be down at a time", {
    form: "a number from 1 to 9999",
    parse: (text) => BUDGET.test(text),
  }),
  serviceLabel(GROUP_LABEL, "a name for the services of a stack that share one budget; the budget is 1 by default", {
    form: "a name of up to 63 letters, digits, dots, hyphens and underscores",
    parse: (text) => GROUP.test(text),
  }),
];

/** Returns the name of a service's group. That of a stack's service begins with the stack's name, so that two copies of a stack share nothing. */
export function groupOf(spec: ServiceSpec | undefined): string | undefined {
  const { [GROUP_LABEL]: name = "", [STACK_LABEL]: stack } = spec?.annotations?.labels ?? {};
  if (!GROUP.test(name)) return undefined;
  return stack ? `${stack}_${name}` : name;
}

/** Returns the number that the service's own label gives. */
export function statedBudget(spec: ServiceSpec | undefined): number | undefined {
  const text = spec?.annotations?.labels[BUDGET_LABEL] ?? "";
  return BUDGET.test(text) ? Number(text) : undefined;
}

export function hasBudget(spec: ServiceSpec | undefined): boolean {
  return statedBudget(spec) !== undefined || groupOf(spec) !== undefined;
}
