/** Implements `tsctl stack diff STACK`, which changes nothing. */

import type { Connection } from "../../operations/connection.js";
import { readStackRecord } from "../../operations/stack-record.js";
import { isLeftOver, withoutReleased } from "../../rollout/clean-up.js";
import { changesAnything, type StackPlan } from "../../rollout/plan/plan.js";
import { newRights } from "../../stacks/deploy/new-rights.js";
import type { CommandDefinition } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { composeWarnings } from "./compose-warnings.js";
import { holdWarnings } from "./holds.js";
import {
  addStackFileFlags,
  addStackImageFlags,
  type LoadedStack,
  planStack,
  readStack,
  withCheckedCheckout,
} from "./load.js";
import { driftLines, pauseLines, planJson, planText, rightsLines, upToDateText } from "./plan-text.js";
import { renamedStackWarnings, schemaLossWarnings } from "./volumes.js";

const diffStack: Action = async (invocation) => {
  const loaded = await readStack(invocation);
  const connection = await invocation.connect();
  const { record } = await readStackRecord(connection, loaded.name);
  const { stack, checkout } = await withCheckedCheckout(invocation, connection, loaded, record.checkout, "diff");
  const refusals = checkout.reasons.map(({ message }) => `a deployment would be refused: ${message}`);
  printWarnings(invocation.terminal, refusals);
  return showDifferences(invocation, connection, stack, undefined, refusals);
};

/** Prints what a deployment would change. @param refusals the warnings that were printed before @returns the exit status */
export async function showDifferences(
  invocation: Invocation,
  connection: Connection,
  stack: LoadedStack,
  showMore?: (plan: StackPlan) => void,
  refusals: readonly string[] = [],
): Promise<number> {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const isPruned = flags.isSet("--prune");
  const planned = await planStack(invocation, connection, stack);
  const { live, warnings } = planned;
  const listed = planned.plan.orphans.filter((one) => !isLeftOver(one));
  const plan = { ...planned.plan, orphans: await withoutReleased(connection, stack.name, listed) };
  const lost = await schemaLossWarnings(connection, plan.stack);
  const guesses = [
    ...lost,
    ...(await composeWarnings(connection, stack, plan, false)),
    ...planned.guesses,
    ...(await renamedStackWarnings(connection, plan, live)),
    ...(await holdWarnings(connection, plan)),
  ];
  printWarnings(terminal, guesses);
  const rights = newRights(plan, live);
  const differs = changesAnything(plan) || plan.drift.length > 0 || (isPruned && plan.orphans.length > 0);
  if (settings.format === "json") {
    printJson(invocation, {
      ...planJson(plan, isPruned),
      warnings: [...refusals, ...warnings, ...guesses],
      newRights: rights,
    });
  } else {
    terminal.write(planText(plan, isPruned));
    for (const line of [...driftLines(plan), ...rightsLines(rights)]) terminal.write(`${visible(line)}\n`);
    showMore?.(plan);
    for (const line of pauseLines(plan)) terminal.writeError(`${visible(line)}\n`);
    if (rights.some(({ isPrivilege }) => isPrivilege)) {
      terminal.writeError("a deployment grants these privileges only with --allow-privileges\n");
    }
    if (!isPruned && plan.orphans.length > 0) {
      const names = plan.orphans.map(({ kind, name }) => `${kind} ${name}`).join(", ");
      terminal.writeError(
        `these are in the cluster but not in the Compose files, and only a deployment with --prune removes them: ${visible(names)}\n`,
      );
    }
    if (!differs)
      terminal.writeError(`${visible(upToDateText(plan.stack, flags.isSet("--images-only"), lost.length > 0))}\n`);
  }
  return differs && flags.isSet("--exit-code") ? ExitCode.drift : ExitCode.success;
}

/** Defines `tsctl stack diff` and its flags. */
export const STACK_DIFF_COMMAND: CommandDefinition = {
  configure(command) {
    addStackFileFlags(command);
    addStackImageFlags(command, "diff");
    command
      .option("--prune", "Include what a deployment with --prune would remove")
      .option("--exit-code", "Exit with status 3 if there are differences");
  },
  run: diffStack,
};
