/** The steps of a deployment that `tsctl stack deploy` and `tsctl up` share. */

import type { Command } from "commander";
import type { DeploymentPlan } from "../../api/generated/tswarm/v1/deployments.js";
import type { RecordEdits } from "../../model/stacks/stack-record.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { checkLevel, raiseLevel } from "../../operations/levels.js";
import { confirmAccess, servicesToConfirm } from "../../operations/services/confirm-access.js";
import { addressWarnings } from "../../rollout/checks/check-changes.js";
import { remove } from "../../rollout/clean-up.js";
import { type DeploymentSettings, deploymentOfFiles } from "../../rollout/plan/deployment-plan.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { untrackedValues } from "../../stacks/checkout/observe-values.js";
import { ambiguityLines } from "../../stacks/deploy/ambiguous-names.js";
import { createObjects } from "../../stacks/deploy/create-objects.js";
import { leftByUndo } from "../../stacks/deploy/data-left-behind.js";
import { type NewRight, newRights, rightsTexts } from "../../stacks/deploy/new-rights.js";
import { addBudgetFlag } from "../budget-flag.js";
import type { CheckedCheckout } from "../checkout/check.js";
import { addCheckoutFlags } from "../checkout/flags.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { warnOfDeployment } from "../member-warnings.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import { markAnswers } from "../short-help.js";
import { reportAddresses } from "./addresses/report.js";
import type { EarlierBuilds } from "./build.js";
import { refuseIgnoredAccess } from "./changed-networks.js";
import { composeWarnings } from "./compose-warnings.js";
import { StackDisplay } from "./display.js";
import { ENDING_HOLDS, NO_UNDO, refuseHeldImages, settleHolds } from "./holds.js";
import { keptByHandLines } from "./kept-by-hand.js";
import { type LoadedStack, planStack, readResolve } from "./load.js";
import type { PlanBasis } from "./plan-basis.js";
import { driftLines, pauseLines, planSummary, replacementLines, rightsLines, upToDateText } from "./plan-text.js";
import { addMessageFlag, originOf, type ReleaseSource, readSource } from "./release-origin.js";
import { carryOut, type DeploymentOutcome, leftoversText, readSettings, withCurrentPlan } from "./run-deployment.js";
import { watchWarnings } from "./strict.js";
import { renamedStackWarnings, schemaLossWarnings } from "./volumes.js";

/** What `stack deploy` and `up` have read from their command line. */
export interface DeploymentCommand {
  /** The invocation whose warnings --strict counts. Those printed through `given` do not fail the command. */
  readonly invocation: Invocation;
  readonly given: Invocation;
  readonly settings: DeploymentSettings;
  readonly source: ReleaseSource;
  readonly earlierBuilds: EarlierBuilds;
  checkStrict(outcome: string): void;
}

export interface DeploymentStages {
  readonly builds: boolean;
  readonly basis: PlanBasis;
  readonly checkout: CheckedCheckout;
  /** What becomes of the stack's record. */
  readonly edits?: readonly RecordEdits[];
  readonly deployedVariables?: DeploymentPlan["deployedVariables"];
  /** Runs once, when all checks have passed. */
  readonly beforeChanges?: (plan: StackPlan) => Promise<void>;
  /** Changes what is submitted. */
  readonly adjust?:
    | ((deployment: DeploymentPlan, plan: StackPlan, display: StackDisplay) => Promise<DeploymentPlan>)
    | undefined;
  /** Wraps the writing of the services, when all checks have passed. It runs again after the outcome "outdated". */
  readonly aroundRollout?:
    | ((
        rollOut: () => Promise<DeploymentOutcome>,
        display: StackDisplay,
        plan: DeploymentPlan,
      ) => Promise<DeploymentOutcome>)
    | undefined;
}

/** Reads the flags of a deployment. @param folder the project's, if no flag names it @throws UsageError */
export async function beginDeployment(given: Invocation, folder?: string): Promise<DeploymentCommand> {
  const [invocation, checkStrict] = watchWarnings(given);
  const flags = new FlagReader(invocation.flags);
  const settings = readSettings(invocation);
  const rollsBack = flags.isSet("--rollback-on-failure");
  if (rollsBack && settings.detach) {
    throw new UsageError("--rollback-on-failure cannot be combined with --detach");
  }
  if (flags.isSet("--keep-images"))
    flags.refuse(
      ["--with-registry-auth"],
      "cannot be combined with --keep-images; with --keep-images, the nodes get the images from the cluster and need no registry login; omit --with-registry-auth",
    );
  // The flag is validated now, so that a wrong value does not fail only after the builds.
  readResolve(flags);
  return {
    given,
    invocation,
    checkStrict,
    earlierBuilds: new Map(),
    settings: { ...settings, rollsBack },
    source: await readSource(invocation, folder),
  };
}

/** Builds, plans and deploys a stack. @returns the exit status @throws ClientError */
export async function deployLoaded(
  { given, invocation, checkStrict, settings, source, earlierBuilds }: DeploymentCommand,
  connection: Connection,
  stack: LoadedStack,
  stages: DeploymentStages,
): Promise<number> {
  const { builds, basis, checkout, edits = [], deployedVariables } = stages;
  const { beforeChanges, adjust, aroundRollout = (rollOut) => rollOut() } = stages;
  const flags = new FlagReader(invocation.flags);
  const beganMs = invocation.terminal.now();
  const raisesLevel = await checkLevel(connection);
  const built = builds
    ? await (await import("./build.js")).buildStack(invocation, connection, stack, earlierBuilds)
    : undefined;
  const display = new StackDisplay(invocation, flags.isSet("--quiet"), given.terminal);
  const [prunes, isImagesOnly] = [flags.isSet("--prune"), flags.isSet("--images-only")];
  const own = {
    ...settings,
    prunes,
    skipped: stack.inactive ?? [],
    retries: !isImagesOnly,
    ignoreOrder: flags.isFalse("--wait-order"),
  };
  return withCurrentPlan(stack.name, display, async () => {
    await basis.check();
    const { plan, live, guesses } = await planStack(invocation, connection, stack, built, (...planned) => {
      refuseIgnoredAccess(planned[0]);
      if (!flags.isSet("--allow-privileges")) refusePrivileges(newRights(...planned));
    });
    const rights = newRights(plan, live);
    const specs = stack.services.map(({ spec }) => spec);
    const ambiguities = ambiguityLines(specs, live);
    for (const line of [...driftLines(plan), ...rightsLines(rights), ...pauseLines(plan), ...ambiguities])
      display.warn(line);
    checkStrict("nothing was changed");
    // --strict does not count these: they are guesses, and must not fail a deployment that repairs a service.
    printWarnings(given.terminal, await composeWarnings(connection, stack, plan, !settings.detach));
    printWarnings(given.terminal, guesses);
    if (!flags.isSet("--quiet") && !isImagesOnly) printNotes(given.terminal, keptByHandLines(plan));
    printWarnings(given.terminal, await addressWarnings(connection, plan, live, prunes));
    await warnOfDeployment(given, connection, plan);
    printWarnings(given.terminal, await renamedStackWarnings(connection, plan, live));
    if (isImagesOnly) await refuseHeldImages(connection, plan);
    await checkout.confirm(live);
    if (raisesLevel && !display.hasBegun) {
      await raiseLevel(connection);
      display.tell("the cluster's upgrade is now final; from here on, the way back is a recovery from backups");
    }
    if (!display.hasBegun) await beforeChanges?.(plan);
    const endOtherHolds = isImagesOnly ? undefined : await settleHolds(connection, plan, display);
    const wasHeld = endOtherHolds !== undefined;
    const rollsBack = settings.rollsBack === true && !wasHeld;
    if (settings.rollsBack && wasHeld) display.tell(NO_UNDO);
    // Without a wait, the list of changes follows at once.
    const planned = settings.detach ? undefined : planSummary(plan, prunes);
    if (planned) display.tell(planned);
    for (const line of replacementLines(plan)) display.tell(line);
    await prepare(connection, plan, display, rollsBack);
    await endOtherHolds?.();
    const origin = {
      ...originOf(plan, source, built !== undefined),
      untracked: untrackedValues(checkout.values, plan),
    };
    const ofFiles = deploymentOfFiles(plan, live, [...display.changes], {
      ...own,
      ...(wasHeld && ENDING_HOLDS),
      origin,
    });
    const adjusted = (await adjust?.(ofFiles, plan, display)) ?? ofFiles;
    const deployment: DeploymentPlan = {
      ...adjusted,
      ...basis.planWith([checkout.edits, ...edits]),
      deployedVariables,
    };
    const outcome = await aroundRollout(
      () => carryOut(invocation, connection, deployment, display),
      display,
      deployment,
    ).catch(async (error: unknown) => {
      if (rollsBack && error instanceof ClientError)
        for (const line of await leftByUndo(connection, plan)) display.warn(line);
      throw error;
    });
    if (outcome !== ExitCode.success) return outcome;
    const lost = await schemaLossWarnings(connection, plan.stack);
    // --strict does not count this: the schema migration may concern other data, or may have been repeated by hand.
    printWarnings(given.terminal, lost);
    // The submitted plan leaves out the previous specifications.
    const writes = deployment.services.map(({ before, spec }) => ({
      before: live.services.find(({ id }) => id === before?.id),
      spec,
    }));
    if (!deployment.detach && !isImagesOnly)
      await confirmAccess(connection, servicesToConfirm(writes), (line) => display.tell(line));
    display.conclude(summary(plan, display, deployment.detach, isImagesOnly, lost.length > 0));
    await reportAddresses(given, connection, plan.stack, beganMs);
    checkStrict("the stack was deployed");
    return outcome;
  });
}

/** Adds the flags that `stack deploy` and `up` share. */
export function addDeploymentFlags(command: Command): void {
  command
    .option("--keep-images", "Copy the images from their registries into the cluster, so that nodes need no login")
    .option("--strict", "Treat warnings as errors; a warning before the rollout prevents all changes")
    .option(
      "--rollback-on-failure",
      "Roll back a failed release even if it is the first, or if a pulled image has started",
    )
    .option("--accept-overrides", "Has no effect; the settings of override files always apply")
    .option(
      "--allow-privileges",
      "Allow the services of an existing stack to gain the keys privileged, devices or gpus, or a less strict security_opt",
    );
  markAnswers(command, "--accept-overrides", "--allow-privileges");
  addCheckoutFlags(command);
  addMessageFlag(command);
  addBudgetFlag(command);
}

/** Keeps keys that had no effect so far from granting anything unasked. @throws CommandError */
function refusePrivileges(rights: readonly NewRight[]): void {
  const texts = rightsTexts(rights.filter(({ isPrivilege }) => isPrivilege));
  if (texts.length === 0) return;
  throw new CommandError(
    `nothing was changed: ${texts.join("; ")}; to grant these privileges, add --allow-privileges; to deploy without them, remove these keys from the Compose file; the flag is required because "docker stack deploy" and earlier versions of tsctl ignore these keys, so the keys may be in the file by oversight`,
  );
}

function summary(
  { stack, drift }: StackPlan,
  { changes }: StackDisplay,
  isDetached: boolean,
  isImagesOnly: boolean,
  lostSchemaMigration: boolean,
): string {
  if (changes.length === 0 && drift.length > 0) return "nothing was changed";
  if (changes.length === 0) return upToDateText(stack, isImagesOnly, lostSchemaMigration);
  return isDetached ? `not waiting: "tsctl stack ps ${stack}" shows the progress` : `the stack ${stack} has converged`;
}

/** Creates what the services need. @throws CommandError */
async function prepare(
  connection: Connection,
  plan: StackPlan,
  display: StackDisplay,
  rollsBack: boolean,
): Promise<void> {
  display.hasBegun = true;
  try {
    await createObjects(connection, plan, (change) => display.did(change));
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const created = display.changes.filter(({ action }) => rollsBack && action === "created");
    const gone = await Promise.all(created.map((one) => unlessFailed(remove(connection, one))));
    const isUndone = gone.length > 0 && gone.every(Boolean);
    throw new CommandError(
      `${error.message}; ${isUndone ? "the stack was rolled back" : leftoversText(plan.stack, display)}`,
    );
  }
}
