/** Lets an operator choose whether a rollback keeps the values that a later release has replaced. */
import type { RollbackChoices, RollbackOutcome } from "../../api/generated/tswarm/v1/history.js";
import { KEEP_FLAG, RESTORE_FLAG, replacedText } from "../../model/updates/rollback-choices.js";
import type { ActionPlan, ValueChoice } from "../protocol.js";

const OPTIONS = [
  { value: "keep", text: "Keep the newer values" },
  { value: "restore", text: "Restore the earlier values" },
];

export function choicesOf(values: ValueChoice | undefined): RollbackChoices {
  return values ? { keepsValues: values === "keep" } : {};
}

/** Adds the question to a plan, if there is one. */
export function withValueChoice<Plan extends Omit<ActionPlan, "basis">>(
  plan: Plan,
  { replaced = [] }: Partial<RollbackOutcome> = {},
  values: ValueChoice | undefined = undefined,
): Plan {
  if (replaced.length === 0) return plan;
  const flag = values ? ` ${values === "keep" ? KEEP_FLAG : RESTORE_FLAG}` : "";
  return {
    ...plan,
    command: plan.command.replace(" rollback", ` rollback${flag}`),
    choice: { label: "Replaced secrets and values", options: OPTIONS, chosen: values ?? "" },
    warnings: values === "keep" ? plan.warnings : [replacedText(replaced), ...plan.warnings],
  };
}
