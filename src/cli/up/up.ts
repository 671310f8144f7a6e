/** Implements `tsctl up`: loads the project, passes its stack through a series of stages, and deploys it. */

import { type Connection, hasStatus } from "../../operations/connection.js";
import { listServices } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import { readLiveObjects } from "../../rollout/plan/live-stack.js";
import { changesAnything, type StackPlan } from "../../rollout/plan/plan.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { checkMeaning } from "../../stacks/deploy/preconditions.js";
import { skippedStepsWarnings } from "../../stacks/project/defaults/shared-code.js";
import { showChangedValues } from "../checkout/changed-values.js";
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
import { PlanBasis, withCurrentBasis } from "../stack/plan-basis.js";
import { showAbsentSecrets, withAbsentSecrets } from "./absent-secrets.js";
import { withAttachableNetworks } from "./attachable.js";
import { dryRun } from "./dry-run.js";
import { addFolderFlags, withProjectFolder } from "./folder.js";
import { HostServices } from "./host-services.js";
import { refuseReplacement, replacedBy } from "./image-volumes.js";
import { upImagesOnly } from "./images-only.js";
import { deployedVariables, loadProject } from "./load-project.js";
import { withMissingFiles } from "./missing-files.js";
import { keepExisting, refuseBesideKept } from "./no-recreate.js";
import { refuseObstacles } from "./obstacles.js";
import { onOneNode } from "./one-node.js";
import { planOverlaps } from "./overlaps.js";
import type { ComposeProject } from "./project.js";
import { addServicesFlags, readProject } from "./project-flags.js";
import { withPullOrBuild } from "./pull-or-build.js";
import { readPull, withPulls } from "./pull-policy.js";
import { planRelease } from "./release.js";
import { withReplicaVolumes } from "./replica-volumes.js";
import { withScales } from "./scale.js";
import { selectForUp, withProfilesOf, withScaledToZero } from "./selection.js";
import { showOtherSources, withStoredVariables } from "./stored-variables.js";
import {
  findTakeover,
  folderOnNode,
  offerTakeover,
  type Takeover,
  takeoverPins,
  withTakeoverObstacles,
} from "./takeover.js";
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
  return withCurrentBasis(given, () => (local.imagesOnly ? upImagesOnly(run, local) : upOnce(given, run, local, own)));
};

async function upOnce(
  given: Invocation,
  run: DeploymentCommand,
  local: ComposeProject,
  own?: RunStages,
): Promise<number> {
  const flags = new FlagReader(given.flags);
  const { invocation } = run;
  const stored = await withStoredVariables(given, { ...local, readsBuilds: !flags.has("--no-build") }, true);
  const { project } = stored;
  const { loaded, usedNames, content } = loadProject(stored);
  const connection = await invocation.connect();
  const basis = await PlanBasis.read(connection, loaded.name, stored.version);
  const stackServices = await listServices(connection, { labels: { [STACK_LABEL]: loaded.name } });
  checkMeaning(loaded, stackServices);
  // A stack that exists keeps its name, since its volumes have it.
  if (project.linkName && stackServices.length === 0 && !basis.hasRecord) {
    throw new CommandError(
      `the project's name is ambiguous, because you entered this folder through a symbolic link; Compose calls the project ${project.linkName}, and tsctl calls it ${loaded.name}; put COMPOSE_PROJECT_NAME=${project.linkName} into .env, or add --project-name`,
    );
  }

  // Each stage returns the stack with its own changes and obstacles, and changes nothing in the cluster.
  const complete = await withAbsentSecrets(connection, loaded, stackServices);
  const takeover = await findTakeover(invocation, connection, complete, stackServices);
  const folder = await withProjectFolder(takeover.stack, {
    inPlace: folderOnNode(takeover),
    invocation,
    connection,
    basis,
    directory: project.projectDirectory,
    stackServices,
  });
  const volumes = await withReplicaVolumes(given, connection, folder.stack, basis.record, stackServices, takeover);
  const placed = await onOneNode(given, connection, await withAttachableNetworks(given, connection, volumes.stack));
  const hosts = new HostServices(given, connection, takeover);
  const overlaps = await planOverlaps(given, connection, await hosts.place(placed), takeover);
  const whole: Stack = await withTakeoverObstacles(invocation, connection, takeover, overlaps.stack);

  const named = own
    ? await own.select(connection, whole, takeover, project.projectDirectory)
    : selectForUp(whole, given.args, flags);
  const live = await readLiveObjects(connection, named);
  await checkStackFeatures(connection, named, live);
  const scaled = withScaledToZero(given, withScales(named, flags), live);
  const kept = keepExisting(scaled, live, flags);
  const sources = await withPullOrBuild(invocation, connection, kept.others, live.services, takeover);
  const pulls = await withPulls(invocation, connection, sources.stack, live.services, takeover.plan?.nodeId);
  const chosen = await withMissingFiles(invocation, connection, pulls.stack, live);
  const checkout = await checkCheckout(given, connection, {
    verb: own ? "run" : "up",
    oneOff: own && given.args[0],
    content,
    recorded: basis.record.checkout,
    stack: chosen,
    live,
  });
  const unread = [live];
  const pins = [...folder.pins, ...takeoverPins(takeover, chosen)];
  const stack: LoadedStack = {
    ...kept.addTo(chosen),
    // A takeover shows them before it asks.
    ...(takeover.plan && { warnings: [] }),
    pins: { nodeIds: Object.fromEntries(pins.map(({ name, nodeId }) => [name, nodeId])) },
    takeLive: () => unread.pop(),
    afterImages: volumes.afterImages,
  };
  const plan = await refuseObstacles(invocation, connection, stack, live);
  kept.check(plan);
  // Unless the user is about to decide, the paths are listed only with a change.
  const isPreview = flags.isSet("--dry-run") || takeover.plan !== undefined;
  if (isPreview) folder.show(volumes.lines);
  sources.show();
  showOtherSources(given, stored, usedNames);
  showAbsentSecrets(given, stack);
  if (!own) hosts.warn(stack);
  await offerTakeover(invocation, takeover, chosen);
  const release = await planRelease(
    withTakeoverSettings(run, takeover),
    connection,
    stack,
    own !== undefined || takeover.plan !== undefined,
  );
  if (flags.isSet("--dry-run")) showChangedValues(given, checkout.values, plan);
  if (flags.isSet("--dry-run")) await hosts.show(stack);
  if (flags.isSet("--dry-run")) return dryRun(release.command, connection, stack, overlaps.show);
  warnOfOrphans(invocation, plan);
  const isFull = !own && given.args.length === 0 && !flags.has("--no-recreate");
  const status = await (own?.deploy ?? deployLoaded)(release.command, connection, stack, {
    basis,
    // A takeover that fails leaves nothing of its files behind.
    checkout: takeover.plan ? { ...checkout, edits: { afterSuccess: checkout.edits.afterSuccess } } : checkout,
    edits: [
      folder.edits,
      // `run` does not deploy its service, so what was pulled for that is left for the next `up`.
      own ? {} : pulls.edits,
    ],
    deployedVariables: isFull ? deployedVariables(stored, usedNames) : undefined,
    builds: stack.services.some(({ build }) => build),
    // Only after the builds is it known which tasks are replaced.
    async beforeChanges(planned) {
      if (!isPreview && changesAnything(planned)) folder.show(volumes.lines);
      if (!flags.isSet("--drop-image-volumes")) await refuseReplacement(connection, stack.name, replacedBy(planned));
      showChangedValues(given, checkout.values, planned);
      overlaps.show(planned);
      if (!own) printWarnings(given.terminal, skippedStepsWarnings(planned, whole.services, stackServices));
      await folder.prepareNodes();
    },
    adjust: release.adjust,
    aroundRollout: aroundTakeover(invocation, connection, takeover, stack),
  });
  if (status === ExitCode.success && !own) await hosts.show(stack);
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
      .option("--prune", "The same as --remove-orphans");
    addDeploymentFlags(command);
    addWaitFlags(command, "Has no effect: up never attaches to the services", "15s")
      .option("--wait", "Has no effect: up waits until the services are running and healthy, unless you add --no-wait")
      .option("--no-wait", "Do not wait for the services to converge")
      .optionsGroup(ANSWERS_HEADING)
      .option("--take-over", "Replace the containers that docker compose runs for this project, without asking")
      .option(
        "--drop-image-volumes",
        "Replace tasks even if that deletes their files in an image's VOLUME that has no volume mounted",
      );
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
