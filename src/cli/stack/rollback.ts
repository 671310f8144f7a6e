/** Implements `tsctl stack rollback STACK`. */

import { ServiceRollback_Action as RollbackAction } from "../../api/generated/tswarm/v1/releases.js";
import { changesServices } from "../../model/stacks/deployments.js";
import { KEEP_FLAG, replacedText } from "../../model/updates/rollback-choices.js";
import { refuseHeld } from "../../operations/recovery.js";
import { confirmAccess, narrowedServices } from "../../operations/services/confirm-access.js";
import { removalNotes } from "../../operations/volumes/left-by-removal.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import {
  budgetWarnings,
  checkRollback,
  deploymentOfRollback,
  PENDING_FLAG,
  type RollbackPlan,
  readRollbackPlan,
} from "../../rollout/plan/release-rollback.js";
import { rollbackJson, rollbackLines, rollbackWarnings } from "../../rollout/plan/rollback-text.js";
import { addBudgetFlag } from "../budget-flag.js";
import type { CommandDefinition } from "../command-maker.js";
import { addEmptyVolumesFlag, allowsEmptyVolumes } from "../empty-volumes-flag.js";
import { ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { confirm } from "../migrate/questions.js";
import { printJson } from "../render/list.js";
import { printNotes } from "../render/notes.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { addChoiceFlags, askAboutValues, readChoices } from "../rollback-choices.js";
import { addWaitFlags } from "../service/progress/wait.js";
import { checkOptions } from "../service/volume-warnings.js";
import { parseWhole } from "../values/amount.js";
import { reportAddresses } from "./addresses/report.js";
import { StackDisplay } from "./display.js";
import { checkRollbackFeatures } from "./features.js";
import { addMessageFlag, readMessage } from "./release-origin.js";
import { carryOut, readSettings, withCurrentPlan } from "./run-deployment.js";

const rollBack: Action = async (invocation) => {
  const [stack = ""] = invocation.args;
  const flags = new FlagReader(invocation.flags);
  const settings = readSettings(invocation);
  const message = readMessage(flags);
  let wanted = flags.value("--to", (text, flag) => parseWhole(text, flag, 1)) ?? 0;
  let choices = readChoices(invocation);
  const connection = await invocation.connect();
  await refuseHeld(connection, (held) => held.stack === stack, "nothing was changed");
  const display = new StackDisplay(invocation, flags.isSet("--quiet"));
  // A repair must not wait for a registry.
  const checks = {
    ...checkOptions({ ...invocation, flags: { resolveImage: "never" } }),
    allowsPending: flags.isSet(PENDING_FLAG),
  };
  return withCurrentPlan(stack, display, async () => {
    const readPlan = () => readRollbackPlan(connection, stack, wanted, allowsEmptyVolumes(invocation), choices);
    let plan = await readPlan();
    if (plan.isUndone) return showUndone(invocation, plan);
    // If the plan has to be made again, it must keep the target that the user has seen.
    wanted = plan.release.number;
    const replaced = choices.keepsValues === undefined ? (plan.outcome?.replaced ?? []) : [];
    if (replaced.length > 0 && flags.isSet("--dry-run")) {
      printWarnings(invocation.terminal, [`${replacedText(replaced)}; to keep the newer values, add ${KEEP_FLAG}`]);
    } else if (replaced.length > 0) {
      choices = await askAboutValues(invocation, choices, replaced);
      plan = await readPlan();
    }
    const deployment = deploymentOfRollback(plan, message, settings);
    await checkRollbackFeatures(connection, deployment);
    const hasChanges = changesServices(deployment);
    const warnings = await checkRollback(connection, plan, checks);
    if (warnings.length > 0 && flags.isSet("--strict"))
      throw new Refusal(warnings, "this is only a warning, but --strict refuses a rollback that has warnings");
    showPlan(invocation, plan, hasChanges);
    const shown = rollbackWarnings(plan.steps);
    const further = warnings.filter((text) => !shown.includes(text));
    printWarnings(invocation.terminal, [...further, ...(await budgetWarnings(connection, plan))]);
    const written = plan.steps.map(({ spec }) => spec);
    printWarnings(invocation.terminal, await removalNotes(connection, deployment.removals, written));
    if (flags.isSet("--dry-run")) return ExitCode.success;
    if (hasChanges) await confirm(invocation);
    const beganMs = invocation.terminal.now();
    const outcome = await carryOut(invocation, connection, deployment, display);
    if (outcome !== ExitCode.success) return outcome;
    if (!settings.detach)
      await confirmAccess(connection, narrowedServices(deployment.services), (line) => display.tell(line));
    const apart = plan.outcome?.kept.length ? ", apart from what the rollback keeps" : "";
    const done = `${hasChanges ? "" : "nothing to change: "}the stack ${stack} runs release ${wanted}${apart}`;
    display.conclude(settings.detach ? `not waiting: "tsctl stack ps ${stack}" shows the progress` : done);
    await reportAddresses(invocation, connection, stack, beganMs);
    return outcome;
  });
};

/** Defines `tsctl stack rollback` and its flags. */
export const STACK_ROLLBACK_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--to <release>", "Release to return to (default: the last successful release before the current one)")
      .option("--dry-run", "Show the plan, and change nothing")
      .option("--strict", "Change nothing if a check has a warning")
      .option(PENDING_FLAG, "Roll back even if a task of that release cannot start yet")
      .option("-y, --yes", "Do not ask for confirmation");
    addMessageFlag(command);
    addEmptyVolumesFlag(command);
    addChoiceFlags(command);
    addBudgetFlag(command);
    addWaitFlags(command);
  },
  helpText: `
All services return to the images, settings, secrets and configs of the release.
Access that was restricted since stays restricted.
Data is not rolled back, so database migrations are not undone.

Examples:
  tsctl stack rollback shop
  tsctl stack rollback --to 3 --dry-run shop
  tsctl stack rollback --yes -m "checkout is broken" shop`,
  run: rollBack,
};

function showUndone(invocation: Invocation, plan: RollbackPlan): typeof ExitCode.success {
  const { release, notes = [] } = plan;
  const { terminal, settings, flags } = invocation;
  if (settings.format === "json") printJson(invocation, flags.dryRun === true ? rollbackJson(plan) : []);
  terminal.writeError(`nothing to change: ${visible(notes.join("; "))}\n`);
  terminal.writeError(`to roll back anyway, name a release with --to, such as --to ${release.number}\n`);
  return ExitCode.success;
}

/** With --format json, the standard output has one document: the plan of a dry run, or else the changes that were made. */
function showPlan(invocation: Invocation, plan: RollbackPlan, hasChanges: boolean): void {
  const { terminal, settings, flags } = invocation;
  const isJson = settings.format === "json";
  if (isJson && flags.dryRun === true) printJson(invocation, rollbackJson(plan));
  else if (hasChanges || plan.steps.some(({ action }) => action === RollbackAction.SKIP)) {
    const text = rollbackLines(plan).map((line) => `${visible(line)}\n`);
    if (isJson) terminal.writeError(text.join(""));
    else terminal.write(text.join(""));
  } else {
    printNotes(terminal, plan.notes ?? []);
    if (flags.dryRun === true)
      terminal.writeError(`nothing to change: the services already match release ${plan.release.number}\n`);
  }
}
