import { ReleaseOrigin, ServiceRollback_Action as Step } from "../../api/generated/tswarm/v1/releases.js";
import { ClientError } from "../../client/failure.js";
import type { DeployOptions } from "../../stacks/deploy/deploy.js";
import { stoppedNote } from "../../stacks/deploy/handovers.js";
import { nameOf } from "../../stacks/deploy/live-stack.js";
import {
  checkRollback,
  isWritten,
  type RollbackPlan,
  readRollbackPlan,
  rollBackStack,
} from "../../stacks/deploy/release-rollback.js";
import { addBudgetFlag } from "../budget-flag.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { warnOfUpdate } from "../member-warnings.js";
import { confirm } from "../migrate/questions.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { addWaitFlags, readWaitFlags } from "../service/progress/wait.js";
import { parseWhole } from "../values/amount.js";
import { StackDisplay } from "./display.js";
import { addMessageFlag, beginRelease, readMessage } from "./release.js";
import { rollbackJson, rollbackLines } from "./rollback-text.js";

/** Implements `tsctl stack rollback STACK`. */
const rollBack: Action = async (invocation) => {
  const { terminal, settings } = invocation;
  const [stack = ""] = invocation.args;
  const flags = new FlagReader(invocation.flags);
  const waiting = readWaitFlags(invocation.flags);
  const message = readMessage(flags);
  const wanted = flags.value("--to", (text, flag) => parseWhole(text, flag, 1)) ?? 0;
  const connection = await invocation.connect();
  const plan = await readRollbackPlan(connection, stack, wanted);
  const { number } = plan.release;
  const changesServices = plan.steps.some((step) => isWritten(step) || step.action === Step.REMOVE);
  const warnings = await checkRollback(connection, plan);
  showPlan(invocation, plan, changesServices);
  printWarnings(terminal, warnings);
  for (const { live, spec } of plan.steps.filter(isWritten)) {
    if (live) await warnOfUpdate(invocation, connection, live, spec!, spec!.rollback ? "rollback" : "update");
  }
  if (flags.isSet("--dry-run")) return ExitCode.success;
  if (changesServices) await confirm(invocation);
  const display = new StackDisplay(invocation, waiting.quiet);
  const release = { stack, changesServices, origin: originOf(plan, message) };
  const finish = await beginRelease(invocation, connection, release, display);
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  const options: DeployOptions = {
    ...display.reports(),
    now: terminal.now,
    signal: interrupt.signal,
    waitTimeoutMs: settings.waitTimeoutMs,
    detach: waiting.detach,
    verifyMs: changesServices ? waiting.verifyMs : 0,
    ignoresBudget: flags.isSet("--ignore-budget"),
    ignoreOrder: false,
  };
  try {
    await rollBackStack(connection, plan, options);
    await finish("succeeded");
    const done = `${changesServices ? "" : "nothing to change: "}the stack ${stack} runs release ${number}`;
    display.conclude(waiting.detach ? `not waiting: "tsctl stack ps ${stack}" shows the progress` : done);
    return ExitCode.success;
  } catch (error) {
    await finish(interrupt.signal.aborted ? "interrupted" : "failed");
    const stopped = await stoppedNote(connection, "repeat the rollback, or deploy with --prune", plan.handovers);
    const rest = `changes made so far are kept, see "tsctl stack ps ${stack}"${stopped}`;
    if (!interrupt.signal.aborted)
      throw error instanceof ClientError ? new CommandError(`${error.message}; ${rest}`) : error;
    display.conclude(`stopped waiting: ${rest}`);
    return ExitCode.interrupted;
  } finally {
    restore();
    display.end();
  }
};

/** Defines `tsctl stack rollback` and its flags. */
export const STACK_ROLLBACK_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--to <release>", "Release to return to (default: the last good one before the present one)")
      .option("--dry-run", "Show the plan, and change nothing")
      .option("-y, --yes", "Do not ask for confirmation");
    addMessageFlag(command);
    addBudgetFlag(command);
    addWaitFlags(command);
  },
  helpText: `
All services return to the images, settings, secrets and configs of the release.
Volumes stay as they are, so migrations are not undone.

Examples:
  tsctl stack rollback shop
  tsctl stack rollback --to 3 --dry-run shop
  tsctl stack rollback --yes -m "checkout is broken" shop`,
  run: rollBack,
};

/** With --format json, the standard output has one document: the plan of a dry run, or else the changes that were made. */
function showPlan(invocation: Invocation, plan: RollbackPlan, changesServices: boolean): void {
  const { terminal, settings, flags } = invocation;
  const isJson = settings.format === "json";
  if (isJson && flags.dryRun === true) printJson(invocation, rollbackJson(plan));
  else if (changesServices || plan.steps.some(({ action }) => action === Step.SKIP)) {
    const text = rollbackLines(plan).map((line) => `${visible(line)}\n`);
    if (isJson) terminal.writeError(text.join(""));
    else terminal.write(text.join(""));
  } else if (flags.dryRun === true) {
    terminal.writeError(`nothing to change: the services are those of release ${plan.release.number}\n`);
  }
}

/** The new release has the commit and the order of the one that it restores. */
function originOf({ release, steps, handovers = [] }: RollbackPlan, message: string): ReleaseOrigin {
  const scaled = steps
    .filter(({ changes }) => changes.some(({ field }) => field === "replicas"))
    .map(({ name }) => name)
    .concat(handovers.map(({ predecessor }) => nameOf(predecessor)));
  return ReleaseOrigin.fromPartial({ ...release.origin, message, restores: release.number, scaled });
}
