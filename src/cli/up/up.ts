/** Implements `tsctl up`: observes the project and the cluster, plans by the stages, and submits the plan. */

import { APPLY_FLAG } from "../../model/stacks/ignored-by-docker.js";
import { type Connection, hasStatus } from "../../operations/connection.js";
import { Status } from "../../operations/rpc-status.js";
import { readLiveObjects } from "../../rollout/plan/live-stack.js";
import { changesAnything, type StackPlan } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { showChangedValues } from "../checkout/changed-values.js";
import type { CheckedCheckout } from "../checkout/check.js";
import { checkCheckout } from "../checkout/check.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { addWaitFlags } from "../service/progress/wait.js";
import { ANSWERS_HEADING, markRareFlags, moveFlags } from "../short-help.js";
import { addDeploymentFlags, beginDeployment, type DeploymentCommand, deployLoaded } from "../stack/deploy.js";
import { checkStackFeatures } from "../stack/features.js";
import { readOrRefuse } from "../stack/files.js";
import type { LoadedStack } from "../stack/load.js";
import { withCurrentBasis } from "../stack/plan-basis.js";
import { dryRun } from "./dry-run.js";
import { addFolderFlags, showPaths } from "./folder.js";
import { DROP_FLAG, DROP_HELP, refuseLostFiles, replacedBy } from "./image-volumes.js";
import { upImagesOnly } from "./images-only.js";
import { deployedVariables } from "./load-project.js";
import { refuseBesideKept } from "./no-recreate.js";
import { observeProject, type ProjectFacts } from "./observe.js";
import { refuseObstacles } from "./obstacles.js";
import { addServicesFlags, readProject } from "./project-flags.js";
import { readPull } from "./pull-policy.js";
import { planRelease } from "./release.js";
import { selectForUp, withProfilesOf } from "./selection.js";
import { runStages, type StageResult } from "./stage.js";
import { PROJECT_STAGES, SELECTION_STAGES } from "./stages.js";
import type { Takeover } from "./takeover.js";
import { aroundTakeover, withTakeoverSettings } from "./takeover-run.js";

/** The two stages that `tsctl run` replaces. */
interface RunStages {
  select(connection: Connection, whole: Stack, takeover: Takeover, directory: string): Promise<Stack>;
  readonly deploy: typeof deployLoaded;
}

export const up = async (given: Invocation, own?: RunStages): Promise<number> => {
  const flags = new FlagReader(given.flags);
  if (flags.has("--no-wait")) flags.refuse(["--rollback-on-failure"], "cannot be combined with --no-wait");
  if (readPull(flags)) flags.refuse(["--resolve-image"], "cannot be combined with --pull");
  refuseBesideKept(flags);
  const found = { ...(await readProject(given)), imagesOnly: flags.isSet("--images-only") };
  const local = readOrRefuse(() => withProfilesOf(given.args, found));
  const run = await beginDeployment(asDeployment(given), local.projectDirectory);
  printWarnings(run.invocation.terminal, local.warnings);
  return withCurrentBasis(given, async () => {
    if (local.imagesOnly) return upImagesOnly(run, local);
    const facts = await observeProject({ given, invocation: run.invocation, isOneOff: own !== undefined }, local);
    const planned = await planProject(facts, own);
    return submitProject(run, facts, planned, own);
  });
};

interface PlannedProject {
  readonly stack: LoadedStack;
  /** The plan without resolved images. */
  readonly draft: StackPlan;
  readonly checkout: CheckedCheckout;
  readonly results: readonly StageResult[];
}

/** Runs the stages and the checks. It changes nothing. @throws ClientError */
async function planProject(facts: ProjectFacts, own: RunStages | undefined): Promise<PlannedProject> {
  const { given, invocation, connection, content, basis, takeover } = facts;
  const ofProject = await runStages(takeover.stack, facts, PROJECT_STAGES);
  const whole = ofProject.stack;
  const named = own
    ? await own.select(connection, whole, takeover, facts.stored.project.projectDirectory)
    : selectForUp(whole, given.args, new FlagReader(given.flags));
  const live = await readLiveObjects(connection, named);
  await checkStackFeatures(connection, named, live);
  const ofSelection = await runStages(named, { ...facts, whole, live }, SELECTION_STAGES);
  const results = [...ofProject.results, ...ofSelection.results];
  const checkout = await checkCheckout(given, connection, {
    verb: own ? "run" : "up",
    oneOff: own && given.args[0],
    content,
    recorded: basis.record.checkout,
    stack: ofSelection.stack,
    live,
  });
  const pins = results.flatMap((one) => one.pins ?? []);
  const unread = [live];
  const stack: LoadedStack = {
    ...results.reduce((unfinished, one) => one.finish?.(unfinished) ?? unfinished, ofSelection.stack),
    pins: { nodeIds: Object.fromEntries(pins.map(({ name, nodeId }) => [name, nodeId])) },
    takeLive: () => unread.pop(),
    async afterImages(draft) {
      const changes = await Promise.all(results.map((one) => one.afterImages?.(draft)));
      return new Map(changes.flatMap((specs) => [...(specs ?? [])]));
    },
  };
  const draft = await refuseObstacles(invocation, connection, stack, live);
  for (const one of results) one.check?.(draft);
  return { stack, draft, checkout, results };
}

/** Explains the plan, builds the images, creates what the services need, and has the leader deploy them. @returns the exit status */
async function submitProject(
  run: DeploymentCommand,
  { given, invocation, connection, stored, usedNames, basis, takeover }: ProjectFacts,
  { stack, draft, checkout, results }: PlannedProject,
  own: RunStages | undefined,
): Promise<number> {
  const flags = new FlagReader(given.flags);
  // Unless the user is about to decide, the paths are listed only with a change.
  const isPreview = flags.isSet("--dry-run") || takeover.plan !== undefined;
  const paths = results.map((one) => one.paths ?? []);
  if (isPreview) showPaths(invocation, paths);
  for (const one of results) await one.explain?.(stack);
  const hasOwnEnd = own !== undefined || takeover.plan !== undefined;
  const { command, adjust } = await planRelease(withTakeoverSettings(run, takeover), connection, stack, hasOwnEnd);
  const explainPlan = (plan: StackPlan): void => {
    for (const one of results) one.explainPlan?.(plan);
  };
  if (flags.isSet("--dry-run")) {
    showChangedValues(given, checkout.values, draft);
    return dryRun(command, connection, stack, explainPlan);
  }
  warnOfOrphans(invocation, draft);
  const isFull = !own && given.args.length === 0 && !flags.has("--no-recreate");
  const status = await (own?.deploy ?? deployLoaded)(command, connection, stack, {
    basis,
    // A takeover that fails leaves nothing of its files behind.
    checkout: takeover.plan ? { ...checkout, edits: { afterSuccess: checkout.edits.afterSuccess } } : checkout,
    edits: results.flatMap((one) => one.edits ?? []),
    deployedVariables: isFull ? deployedVariables(stored, usedNames) : undefined,
    builds: stack.services.some(({ build }) => build),
    // Only after the builds is it known which tasks are replaced.
    async beforeChanges(plan) {
      if (!isPreview && changesAnything(plan)) showPaths(invocation, paths);
      await refuseLostFiles(invocation, connection, replacedBy(plan));
      showChangedValues(given, checkout.values, plan);
      explainPlan(plan);
      for (const one of results) await one.prepareNodes?.();
    },
    adjust,
    aroundRollout: aroundTakeover(invocation, connection, takeover, stack),
  });
  if (status === ExitCode.success) for (const one of results) await one.conclude?.(stack);
  return status;
}

/** Gives Compose's flags the names of `stack deploy`. Compose waits with -d too, and keeps the images that it has. */
function asDeployment({ flags, ...invocation }: Invocation): Invocation {
  const prune = flags.prune ?? flags.removeOrphans;
  const resolveImage = flags.pull === "never" ? "never" : "changed";
  return { ...invocation, flags: { resolveImage, ...flags, prune, detach: flags.wait === false } };
}

function warnOfOrphans({ terminal, flags }: Invocation, { orphans }: StackPlan): void {
  const names = orphans.flatMap(({ kind, name }) => (kind === "service" ? name : []));
  if (names.length > 0 && !flags.prune)
    printWarnings(terminal, [
      `these services are no longer in the files, but are kept: ${shortList(names)}; to remove them, add --remove-orphans`,
    ]);
}

const COMPOSE_HEADING = "Options of docker compose:";

/** Defines `tsctl up` and its flags. */
export const UP_COMMAND: CommandDefinition = {
  configure(command) {
    addServicesFlags(command.optionsGroup(COMPOSE_HEADING))
      .option("--dry-run", "Show the plan; build and change nothing")
      .option("--build", "Build each service that has a build: section, even if its image would be pulled")
      .option("--no-build", "Use the images that were built before")
      .option("--pull <policy>", "When to pull images: always, missing or never (default: the service's pull_policy)")
      .option("--no-deps", "Do not deploy dependencies of the named services")
      .option("--force-recreate", "Replace the tasks even if nothing has changed")
      .option(
        "--no-recreate",
        "Do not update existing services; only start and scale them, and create the missing ones",
      )
      .option("--scale <name=replicas>", "Set a service's number of replicas (repeatable)", repeated)
      .option("--remove-orphans", "Remove services, networks, secrets and configs that are no longer in the files")
      .option("-V, --renew-anon-volumes", "Replace the tasks, and give them new anonymous volumes")
      .option("--quiet-pull", "Has no effect: up never shows the progress of image layers")
      .optionsGroup("Further options:")
      .option("--images-only", "Change only the images of deployed services; a limited client certificate needs this")
      .option("--with-registry-auth", "Send registry credentials to the nodes")
      .option("--resolve-image <when>", "Resolve image digests: always, changed or never (default: changed)")
      .option("--prune", "The same as --remove-orphans")
      .option(APPLY_FLAG, "Replace the networks whose settings in the files earlier deployments ignored");
    addDeploymentFlags(command);
    addWaitFlags(command, "Has no effect: up never attaches to the services", "15s")
      .option("--wait", "Has no effect: up waits until the services are running and healthy, unless you add --no-wait")
      .option("--no-wait", "Do not wait for the services to converge")
      .optionsGroup(ANSWERS_HEADING)
      .option("--take-over", "Replace the containers that docker compose runs for this project, without asking")
      .option(DROP_FLAG, DROP_HELP);
    addFolderFlags(command);
    moveFlags(command, COMPOSE_HEADING, "--detach", "--wait");
    moveFlags(command, "Further options:", "--quiet", "--verify", "--no-wait");
    markRareFlags(
      command,
      "--project-directory",
      "--no-recreate",
      "--renew-anon-volumes",
      "--quiet-pull",
      "--detach",
      "--wait",
    );
    markRareFlags(
      command,
      "--resolve-image",
      "--prune",
      APPLY_FLAG,
      "--keep-images",
      "--strict",
      "--ignore-budget",
      "--quiet",
      "--verify",
    );
  },
  helpText: `
Examples:
  tsctl up
  tsctl up --dry-run
  tsctl up --force-recreate web
  tsctl up --images-only -m "Free shipping"
  tsctl up -f compose.yaml -f production.yaml -p shop --remove-orphans`,
  run: (given) =>
    up(given).catch((error: unknown) => {
      if (!hasStatus(error, Status.PERMISSION_DENIED) || given.flags.imagesOnly) throw error;
      throw new CommandError(
        `${(error as Error).message}; a full "tsctl up" needs a client certificate with full access; with a certificate that may only change images, add --images-only, which deploys new images and changes nothing else`,
      );
    }),
};
