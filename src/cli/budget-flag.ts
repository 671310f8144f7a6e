/** The flag by which a command stops more members than their budget allows. */
import type { Command } from "commander";
import type { OverrideBudgetRequest } from "../api/generated/tswarm/v1/budgets.js";
import type { Connection } from "../operations/connection.js";
import { overrideBudget } from "../operations/services/budgets.js";
import type { Invocation } from "./invocation.js";

export function addBudgetFlag(command: Command): Command {
  return command.option(
    "--ignore-budget",
    "Stop tasks even if more would then be unavailable than the label tswarm.max-unavailable allows",
  );
}

/** Overrides the budget for an operation that has begun, if the flag asks for that. */
export async function applyBudgetFlag(
  { flags }: Invocation,
  connection: Connection,
  operation: NonNullable<OverrideBudgetRequest["operation"]>,
): Promise<void> {
  if (flags.ignoreBudget === true) await overrideBudget(connection, operation);
}
