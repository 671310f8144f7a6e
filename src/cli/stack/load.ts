/** Reads the stack that a command line names, and plans its deployment. */

import { dirname, resolve as resolvePath } from "node:path";
import type { Command } from "commander";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import type { ClusterImage } from "../../api/generated/tswarm/v1/cluster_images.js";
import type { PlannedPins } from "../../api/generated/tswarm/v1/volume_pins.js";
import { newlyHiddenPlaces } from "../../model/secrets/stored-values.js";
import { APPLY_FLAG } from "../../model/stacks/ignored-by-docker.js";
import { EMPTY_VOLUMES_FLAG } from "../../model/stacks/releases.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { previewImages } from "../../operations/image/service-writes.js";
import { findByNames } from "../../operations/image/short-names.js";
import { canMakeAttachable } from "../../operations/network-changes.js";
import { checkPastedLabels } from "../../rollout/checks/check-labels.js";
import type { PlanWarning } from "../../rollout/checks/check-volumes.js";
import { runPlanChecks } from "../../rollout/checks/plan-checks.js";
import { Refusal } from "../../rollout/checks/refusal.js";
import { withHandovers } from "../../rollout/plan/handover-plan.js";
import { type LiveObjects, nameOf, readLiveObjects } from "../../rollout/plan/live-stack.js";
import { planDeployment, type StackPlan } from "../../rollout/plan/plan.js";
import type { Stack } from "../../rollout/stack.js";
import type { CheckoutContent } from "../../stacks/checkout/observe.js";
import { loadImages } from "../../stacks/compose/images-only.js";
import { loadStack, type StackRequest } from "../../stacks/compose/load.js";
import { chooseOwnImages, imageNames, type OwnImages } from "../../stacks/deploy/cluster-images.js";
import { leftData } from "../../stacks/deploy/data-left-behind.js";
import { checkNewKeys } from "../../stacks/deploy/ignored-keys.js";
import { registryImages, withCopies } from "../../stacks/deploy/image-copies.js";
import { type ResolvePolicy, resolveImages, withRebuilds } from "../../stacks/deploy/images.js";
import { withNewImages } from "../../stacks/deploy/images-only.js";
import { checkConflicts, checkMeaning } from "../../stacks/deploy/preconditions.js";
import { readIgnoredKeys } from "../../stacks/deploy/read-ignored-keys.js";
import { VariableUses } from "../../stacks/deploy/variable-uses.js";
import { type CheckedCheckout, checkCheckout } from "../checkout/check.js";
import { repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import { checkOptions } from "../service/volume-warnings.js";
import { oneOf } from "../values/amount.js";
import { readReplacement, withReplacement } from "./changed-networks.js";
import { checkStackFeatures } from "./features.js";
import { checkStackName, filesWithInput, readLimited, readOrRefuse } from "./files.js";
import { missingExternalVolumes } from "./volumes.js";

export { readLimited, readOrRefuse };

export interface LoadedStack extends Stack {
  /** What the stack was read from, so that it can be read again without some keys. */
  readonly request?: StackRequest;
  /** Returns objects that were just read, on the first call only. Reading them again would send all secrets again. */
  readonly takeLive?: () => LiveObjects | undefined;
  /** With --images-only, makes the services from those of the cluster. Until then, the stack has none. */
  readonly basedOn?: (services: readonly Service[]) => Stack;
  /** Set by a command that replaces no network. */
  readonly keepsNetworks?: boolean;
  /** What is pinned only after all checks have passed. */
  readonly pins?: PlannedPins;
  /** Changes the services once their images are known. @returns the specifications by the names in the file */
  readonly afterImages?: (draft: StackPlan) => Promise<ReadonlyMap<string, ServiceSpec>>;
}

export interface StackOfFiles extends LoadedStack {
  readonly content: CheckoutContent;
}

/** Reads the files of --compose-file. Its warnings depend on the cluster, so {@link planStack} prints them. @throws UsageError with one line */
export async function readStack(invocation: Invocation): Promise<StackOfFiles> {
  const request = { ...(await readRequest(invocation)), readsBuilds: invocation.flags.build === true };
  const projectDirectory = resolvePath(request.directory, dirname(request.files[0]!));
  const ofCheckout = { ...request, name: invocation.args[0]!, projectDirectory };
  if (invocation.flags.imagesOnly === true) {
    const stack = readImagesOnly(new FlagReader(invocation.flags), request);
    return { ...stack, content: { request: { ...ofCheckout, imagesOnly: true } } };
  }
  const uses = new VariableUses();
  const stack = readOrRefuse(() => loadStack({ ...request, whenUnset: uses.noteEmpty, whenUsed: uses.note }));
  return { ...stack, request, content: { request: ofCheckout, read: { stack, uses } } };
}

/** @param own the flags that only the calling command has @throws UsageError */
export function refuseBesideImagesOnly(flags: FlagReader, own: readonly string[]): void {
  const why = "cannot be combined with --images-only, which changes nothing but images";
  flags.refuse([...own, "--prune", "--allow-privileges"], why);
}

function readImagesOnly(flags: FlagReader, request: StackRequest): LoadedStack {
  refuseBesideImagesOnly(flags, [APPLY_FLAG]);
  const images = readOrRefuse(() => loadImages(request));
  return { ...withNewImages({ ...images, services: [] }, []), basedOn: (services) => withNewImages(images, services) };
}

/** Reads the cluster's objects, and completes the stack with them. @throws ClientError */
export async function readLiveStack(
  connection: Connection,
  loaded: LoadedStack,
): Promise<{ readonly stack: LoadedStack; readonly live: LiveObjects }> {
  const live = loaded.takeLive?.() ?? (await readLiveObjects(connection, loaded));
  if (!loaded.basedOn) checkMeaning(loaded, live.services);
  const stack = loaded.basedOn?.(live.services) ?? loaded;
  checkComparable(stack, live);
  return { stack, live };
}

/** A plan would show each hidden value as a change. @throws ClientError */
function checkComparable({ services }: LoadedStack, live: LiveObjects): void {
  for (const wanted of services) {
    const running = live.services.find((one) => nameOf(one) === nameOf(wanted))?.spec;
    if (!running || newlyHiddenPlaces(running, wanted.spec).length === 0) continue;
    throw new ClientError(
      `nothing was changed: tsctl cannot compare your files with service ${nameOf(wanted)}, because only a client with full access sees its environment values and arguments; to deploy the new images and nothing else, add --images-only`,
    );
  }
}

/** Compares the checkout with the deployed one. The returned stack keeps the objects read for that. @throws ClientError */
export async function withCheckedCheckout(
  invocation: Invocation,
  connection: Connection,
  loaded: StackOfFiles,
  recorded: DeployedCheckout | undefined,
  verb: "deploy" | "diff",
): Promise<{ readonly stack: LoadedStack; readonly checkout: CheckedCheckout }> {
  const { stack, live } = await readLiveStack(connection, loaded);
  const checkout = await checkCheckout(invocation, connection, {
    verb,
    content: loaded.content,
    recorded,
    stack,
    live,
  });
  const unread = [live];
  return { stack: { ...loaded, takeLive: () => unread.pop() }, checkout };
}

/** Adds the flags that say which files a stack is made of. */
export function addStackFileFlags(command: Command): Command {
  return command
    .option(
      "-c, --compose-file <path>",
      "Path to a Compose file, or - for standard input; later files override earlier ones (repeatable)",
      repeated,
    )
    .option("--env-file <path>", "File of variables for interpolation (repeatable; default: .env)", repeated)
    .option("--profile <profile>", "Enable a profile, or * for all (repeatable)", repeated);
}

/** Reads which files, variables and profiles a stack is made of. @throws UsageError */
export async function readRequest({ terminal, args, ...invocation }: Invocation): Promise<StackRequest> {
  const flags = new FlagReader(invocation.flags);
  // Docker's client takes several files in one flag, too.
  const files = flags
    .values("--compose-file", nonEmpty)
    .flatMap((text) => text.split(",").filter((file) => file !== ""));
  if (files.length === 0) throw new UsageError("--compose-file: a Compose file is required, as in -c compose.yaml");
  const envFile = flags.values("--env-file", nonEmpty);
  const profiles = flags.values("--profile", nonEmpty);
  const readFile = await filesWithInput(files, "--compose-file", terminal);
  const [name] = args;
  if (name !== undefined) checkStackName(name, "STACK");
  return {
    ...(name === undefined ? {} : { name }),
    ...(envFile.length === 0 ? {} : { envFile }),
    ...(profiles.length === 0 ? {} : { profiles }),
    files,
    env: terminal.env,
    directory: process.cwd(),
    readFile,
  };
}

export interface PlannedStack {
  readonly plan: StackPlan;
  readonly live: LiveObjects;
  /** What the deployment means for ignored keys, volumes and HTTP routes; the lines are printed already. */
  readonly warnings: readonly string[];
  /** The warnings that may be wrong, and that have not been printed. */
  readonly guesses: readonly string[];
}

/** Adds the flags for how images are resolved and which keys apply. Only `deploy` passes credentials on to the nodes. */
export function addStackImageFlags(command: Command, of: "deploy" | "diff"): void {
  command.option(
    "--images-only",
    `${of === "deploy" ? "Change" : "Compare"} only the images of existing services; do not read .env, env_file, secrets or configs`,
  );
  command.option("--resolve-image <when>", "Resolve image digests: always, changed or never (default: always)");
  command.option(
    APPLY_FLAG,
    "Apply Compose keys that earlier deployments ignored, such as shm_size and network_mode, to existing services and networks",
  );
  if (of === "deploy") command.option("--with-registry-auth", "Send registry credentials to the nodes");
}

/** @throws UsageError */
export function readResolve(flags: FlagReader): ResolvePolicy {
  return flags.value("--resolve-image", oneOf("always", "changed", "never")) ?? "always";
}

/**
 * Compares the stack with the cluster.
 * @param built the images that were just built, by their full names
 * @param checkPlan may refuse the plan before its consequences are printed
 * @throws CommandError when a conflict prevents the deployment
 */
export async function planStack(
  invocation: Invocation,
  connection: Connection,
  given: LoadedStack,
  built: ReadonlyMap<string, ClusterImage> = new Map(),
  checkPlan?: (plan: StackPlan, live: LiveObjects) => void,
): Promise<PlannedStack> {
  const { terminal, settings } = invocation;
  const flags = new FlagReader(invocation.flags);
  const { stack: loaded, live: present } = await readLiveStack(connection, given);
  const replacement = await readReplacement(connection, flags, loaded, present);
  const { live } = replacement;
  const kept = await findByNames(connection, imageNames(loaded));
  const { request } = loaded;
  const keepsIgnoring = request && !flags.isSet(APPLY_FLAG) && loaded.services.some(({ newKeys }) => newKeys);
  const ignored = keepsIgnoring ? await readIgnoredKeys(connection, loaded, live) : [];
  const stack =
    request && ignored.length > 0 ? readOrRefuse(() => loadStack({ ...request, ignoredKeys: ignored })) : loaded;
  checkNewKeys(stack);
  const ofKeys = ignored.map(({ warning }) => warning);
  checkPastedLabels(stack, live);
  printWarnings(terminal, [...stack.warnings, ...ofKeys]);
  checkConflicts(stack, live);
  await checkStackFeatures(connection, stack, live);
  const resolve = readResolve(flags);
  const chosen = chooseOwnImages(stack, { live: live.services, kept, built, resolve });
  const own = await withKeptImages(invocation, connection, chosen, live.services);
  if (invocation.flags.quiet !== true) printNotes(terminal, own.notes);
  printWarnings(terminal, own.warnings);
  const images = await resolveImages(own.stack, live.services, {
    resolve,
    decided: own.images,
    unbuilt: own.unbuilt,
    withAuth: flags.isSet("--with-registry-auth"),
    env: terminal.env,
    timeoutMs: settings.timeoutMs,
    warn: (text) => printWarnings(terminal, [text]),
    preview: (writes) => previewImages(connection, writes, settings.longTimeoutMs),
  });
  const planWith = (specs: typeof images.specs): StackPlan => withRebuilds(planDeployment(stack, live, specs), images);
  const draft = planWith(images.specs);
  const amended = await given.afterImages?.(draft);
  const changes = await forManagers(
    connection,
    amended?.size ? planWith(new Map([...images.specs, ...amended])) : draft,
  );
  const { plan, warnings: ofClashes } = withHandovers(
    withReplacement(changes, replacement),
    live,
    flags.isSet("--prune"),
  );
  const checked = await runPlanChecks(connection, plan, live, {
    ...checkOptions(invocation),
    pins: given.pins,
    ignoreOrder: flags.isFalse("--wait-order"),
    isPruned: flags.isSet("--prune"),
  });
  if (stack.meaning && !flags.isSet(EMPTY_VOLUMES_FLAG)) refuseGoneVolumes(checked);
  const ofExternal = await missingExternalVolumes(connection, stack, plan);
  const left = await leftData(connection, plan, live, flags.isSet("--prune"));
  const guesses = checked.flatMap(({ text, isGuess }) => (isGuess ? text : []));
  const certain = checked.flatMap(({ text, isGuess }) => (isGuess ? [] : text));
  const warnings = [...certain, ...ofExternal, ...ofClashes, ...left.warnings];
  checkPlan?.(plan, live);
  printWarnings(terminal, warnings);
  printNotes(terminal, left.notes);
  return { plan, live, warnings: [...ofKeys, ...warnings], guesses };
}

/** @throws Refusal */
function refuseGoneVolumes(warnings: readonly PlanWarning[]): void {
  const names = [...new Set(warnings.flatMap(({ goneVolume }) => goneVolume ?? []))];
  if (names.length === 0) return;
  throw new Refusal(
    names.map((name) => `volume ${name} has had data, but is gone from its node, as after a prune`),
    `restore a backup with "tsctl backup restore ${names[0]}", or add ${EMPTY_VOLUMES_FLAG} to start without that data`,
  );
}

/** A leader that runs Docker cannot make a network attachable, so that is only reported. */
async function forManagers(connection: Connection, plan: StackPlan): Promise<StackPlan> {
  if (!plan.attachable?.length || (await canMakeAttachable(connection))) return plan;
  const refused = { option: "attachable", inCluster: "false", inFile: "true", needsUpgrade: true } as const;
  const drift = plan.attachable.map(({ name }) => ({ network: name, ...refused }));
  return { ...plan, attachable: [], drift: [...plan.drift, ...drift] };
}

/** Without --keep-images, services keep the copies that they have: the nodes may have no login for the registry. */
async function withKeptImages(
  invocation: Invocation,
  connection: Connection,
  own: OwnImages,
  live: readonly Service[],
): Promise<OwnImages> {
  const flags = new FlagReader(invocation.flags);
  const resolve = readResolve(flags);
  if (flags.isSet("--with-registry-auth") && resolve === "always") return own;
  const images = registryImages(own, live);
  const copies = flags.isSet("--keep-images");
  if (copies && !flags.isSet("--dry-run")) {
    const { copyImages } = await import("./keep-images.js");
    return withCopies(own, await copyImages(invocation, connection, images, resolve));
  }
  const notes = images.flatMap(({ service, text, copy }) => {
    if (copy && ((copies && service.resolve) || resolve) !== "always") return [];
    if (copies) return `would copy ${text} to the cluster, and deploy it if it differs from the running image`;
    return copy
      ? `${text} is taken from the cluster's copy, not from its registry; add --keep-images to copy it again`
      : [];
  });
  const kept = images.filter(({ copy }) => copy);
  return { ...withCopies(own, kept), notes: [...own.notes, ...new Set(notes)] };
}
