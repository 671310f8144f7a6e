import type { Connection } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { PRE_START_MESSAGE } from "../../model/pre-start.js";
import { ambiguityLines } from "../../stacks/deploy/ambiguous-names.js";
import { ConcurrentChangeError } from "../../stacks/deploy/concurrent-changes.js";
import { type DeployOptions, deploy, prune } from "../../stacks/deploy/deploy.js";
import { stoppedNote } from "../../stacks/deploy/handovers.js";
import { type NewRight, newRights, rightsTexts } from "../../stacks/deploy/new-rights.js";
import { changesAnything } from "../../stacks/deploy/plan.js";
import { rollBack } from "../../stacks/deploy/roll-back.js";
import { RolloutError } from "../../stacks/deploy/rollout.js";
import { lastLines, stepFailure, type TaskFailure } from "../../stacks/deploy/task-failure.js";
import { addBudgetFlag } from "../budget-flag.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { warnOfDeployment } from "../member-warnings.js";
import { namesOf } from "../names.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { addWaitFlags, readWaitFlags } from "../service/progress/wait.js";
import { StackDisplay } from "./display.js";
import { addStackFileFlags, addStackImageFlags, type PlannedStack, planStack, readResolve, readStack } from "./load.js";
import { driftLines, pauseLines, rightsLines, upToDateText } from "./plan-text.js";
import { addMessageFlag, beginRelease, readSource, releaseOf } from "./release.js";
import { watchWarnings } from "./strict.js";
import { renamedStackWarnings } from "./volumes.js";

/** Implements `tsctl stack deploy STACK`. */
const deployStack: Action = async (given) => {
  const [invocation, checkStrict] = watchWarnings(given);
  const flags = new FlagReader(invocation.flags);
  const waiting = readWaitFlags(invocation.flags);
  const rollsBack = flags.isSet("--rollback-on-failure");
  if (rollsBack && waiting.detach) {
    throw new UsageError("--rollback-on-failure: cannot be combined with --detach");
  }
  // A wrong value must not be found only after the builds.
  readResolve(flags);
  const source = await readSource(invocation);
  const stack = await readStack(invocation);
  const connection = await invocation.connect();
  const built = flags.isSet("--build")
    ? await (await import("./build.js")).buildStack(invocation, connection, stack, given.terminal)
    : undefined;
  const planned = await planStack(invocation, connection, stack, built);
  const { plan, live } = planned;
  const { terminal, settings } = invocation;
  const display = new StackDisplay(invocation, waiting.quiet);
  const rights = newRights(plan, live);
  if (!flags.isSet("--allow-privileges")) refusePrivileges(rights);
  const ambiguities = ambiguityLines(
    stack.services.map(({ spec }) => spec),
    live,
  );
  for (const line of [...driftLines(plan), ...rightsLines(rights), ...pauseLines(plan), ...ambiguities])
    display.warn(line);
  checkStrict("nothing was changed");
  // --strict does not count these: they are guesses, and a deployment that repairs a member must not fail for it.
  await warnOfDeployment(given, connection, plan);
  printWarnings(given.terminal, await renamedStackWarnings(connection, plan, live));
  const finish = await beginRelease(invocation, connection, releaseOf(plan, source, flags.isSet("--prune")), display);
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  const options: DeployOptions = {
    now: terminal.now,
    signal: interrupt.signal,
    waitTimeoutMs: settings.waitTimeoutMs,
    detach: waiting.detach,
    verifyMs: changesAnything(plan) ? waiting.verifyMs : 0,
    ignoresBudget: flags.isSet("--ignore-budget"),
    ignoreOrder: flags.isFalse("--wait-order"),
    ...display.reports(),
  };
  try {
    await deploy(connection, plan, live, options);
    await prune(connection, plan, flags.isSet("--prune"), options);
    await finish("succeeded");
    display.conclude(summary(plan.stack, display, waiting.detach, flags.isSet("--images-only")));
  } catch (error) {
    await finish(interrupt.signal.aborted ? "interrupted" : "failed");
    const advice = `deploy with --prune to go on, or go back with "tsctl stack rollback ${plan.stack}"`;
    const stopped = () => stoppedNote(connection, advice, plan.handovers);
    if (interrupt.signal.aborted) {
      display.conclude(
        `stopped waiting: changes made so far are kept, see "tsctl stack ps ${plan.stack}"${await stopped()}`,
      );
      return ExitCode.interrupted;
    }
    if (!(error instanceof ClientError)) throw error;
    const reason = await explain(invocation, connection, error);
    if (error instanceof RolloutError && error.isOld) {
      const again = `"tsctl service update --force ${error.service}" retries it`;
      throw new CommandError(`${reason}; it did not run before this deployment either: ${again}${await stopped()}`);
    }
    if (!rollsBack || error instanceof ConcurrentChangeError)
      throw new CommandError(`${reason}; ${leftovers(plan.stack, display)}${await stopped()}`);
    throw new CommandError(`${reason}; ${await undo(connection, planned, display, options)}${await stopped()}`);
  } finally {
    restore();
    display.end();
  }
  checkStrict("the stack was deployed");
  return ExitCode.success;
};

/** Defines `tsctl stack deploy` and its flags. */
export const STACK_DEPLOY_COMMAND: CommandDefinition = {
  configure(command) {
    addStackFileFlags(command);
    addStackImageFlags(command, "deploy");
    command
      .option("--build", "Build the services that have build: with your Docker, and push their images to the cluster")
      .option("--prune", "Remove services, networks, secrets and configs that are no longer in the files")
      .option("--strict", "Fail on any warning, and change nothing if it is known beforehand")
      .option("--rollback-on-failure", "Roll back the whole stack if a service fails")
      .option("--allow-privileges", "Allow an existing stack to add privileged, devices, gpus or a looser security_opt")
      .option("--no-wait-order", "Ignore depends_on and start all services at once, as docker does");
    addMessageFlag(command);
    addBudgetFlag(command);
    addWaitFlags(command);
  },
  helpText: `
Examples:
  tsctl stack deploy -c compose.yaml shop
  tsctl stack deploy --build -c compose.yaml -m "new checkout" shop
  tsctl stack deploy --build --images-only -c compose.yaml shop
  tsctl stack deploy -c compose.yaml -c production.yaml --prune --rollback-on-failure shop
  tsctl stack diff -c compose.yaml shop`,
  run: deployStack,
};

/** Keeps keys that had no effect so far from granting anything unasked. @throws CommandError */
function refusePrivileges(rights: readonly NewRight[]): void {
  const texts = rightsTexts(rights.filter(({ isPrivilege }) => isPrivilege));
  if (texts.length === 0) return;
  throw new CommandError(
    `nothing was changed: ${texts.join("; ")}; to grant that, add --allow-privileges, or remove these keys, which docker and earlier releases ignore`,
  );
}

function summary(stack: string, { changes }: StackDisplay, isDetached: boolean, isImagesOnly: boolean): string {
  if (changes.length === 0) return upToDateText(stack, isImagesOnly);
  return isDetached ? `not waiting: "tsctl stack ps ${stack}" shows the progress` : `the stack ${stack} has converged`;
}

/** Says what is left of a deployment that failed. */
function leftovers(stack: string, { changes }: StackDisplay): string {
  return changes.length === 0 ? "nothing was changed" : `changes made so far are kept, see "tsctl stack ps ${stack}"`;
}

/** Rolls the stack back. @returns the outcome, as the end of an error message */
async function undo(
  connection: Connection,
  { plan, live }: PlannedStack,
  display: StackDisplay,
  options: DeployOptions,
): Promise<string> {
  if (display.changes.length === 0) return "nothing was changed";
  display.tell(`rolling back the stack ${plan.stack}`);
  try {
    const notes = await rollBack(connection, plan.stack, live, display.changes, options, plan.handovers);
    return ["the stack was rolled back", ...notes].join("; ");
  } catch (error) {
    if (options.signal.aborted) return "stopped waiting for the rollback";
    if (!(error instanceof ClientError)) throw error;
    return `the stack could not be rolled back: ${error.message}`;
  }
}

/** The number of log lines shown for a failed task: usually enough for its last error, without burying the deployment's own message. */
const LOG_LINES = 10;

/** Shows what the failed task has written last. @returns the reason with the task and its node */
async function explain(invocation: Invocation, connection: Connection, error: ClientError): Promise<string> {
  if (!(error instanceof RolloutError)) return error.message;
  const isStep = error.message.includes(PRE_START_MESSAGE);
  const task = isStep ? await stepFailure(connection, error.service) : error.task;
  if (!task) return error.message;
  const { terminal } = invocation;
  const nodeOf = await namesOf(invocation, connection, "node", [task.nodeId]);
  const where = task.nodeId === "" ? "" : ` on ${nodeOf(task.nodeId)}`;
  const lines = await lastLines(connection, task.id, LOG_LINES, terminal.now);
  if (lines.length > 0) {
    terminal.writeError(`the last lines of task ${visible(task.name)}${where}:\n`);
    for (const line of lines) terminal.writeError(`  ${visible(line)}\n`);
  }
  return isStep ? error.message : `${error.message}${detail(error.message, task, where)}`;
}

/** Adds what the message does not say yet. */
function detail(message: string, { name, reason }: TaskFailure, where: string): string {
  return message.includes(name) || reason === "" ? "" : `; task ${name}${where}: ${reason}`;
}
