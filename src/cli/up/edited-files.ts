/** Finds the mounted files of a checkout that differ from the deployed ones, for the commands that deploy no file. */
import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { hasProjectFiles } from "../../model/stacks/project-files.js";
import { fileFingerprints, unpackFiles } from "../../model/stacks/project-files-archive.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { containerOf } from "../../model/workload.js";
import { type Connection, hasStatus, unlessStatus } from "../../operations/connection.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { findNode, listServices, SELF } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import { readStackRecord } from "../../operations/stack-record.js";
import { nameOf, readLiveObjects } from "../../rollout/plan/live-stack.js";
import type { PayloadSource, Stack } from "../../rollout/stack.js";
import { formerFiles } from "../../stacks/checkout/former-files.js";
import { variablesOf } from "../../stacks/checkout/observe-variables.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { type Readings, readPartially } from "../../stacks/deploy/partial-checkout.js";
import { openCheckout } from "../../stacks/project/checkout.js";
import { nameIn } from "../../stacks/project/conflicts.js";
import { type DifferingPath, differingFiles } from "../../stacks/project/differing-files.js";
import { precedentOf, readEarlier } from "../../stacks/project/earlier-mounts.js";
import { pathOfName } from "../../stacks/project/names.js";
import { compareWithNode } from "../../stacks/project/node-files.js";
import { observeCluster } from "../../stacks/project/observe.js";
import { findUses } from "../../stacks/project/path-uses.js";
import { planFolder } from "../../stacks/project/plan.js";
import { DetailedError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { isThisNode } from "../settings.js";
import type { ComposeProject } from "./project.js";
import { searchProject } from "./project-flags.js";
import { loadableProject } from "./stored-variables.js";

/** What the tasks run, by the full names of their services. */
export type RunningSpecs = ReadonlyMap<string, TaskSpec | undefined>;

/** The edited paths, by the names of the services in the files. */
export type EditedFiles = ReadonlyMap<string, readonly string[]>;

/** A project with the Compose files that the last `up` has read, which nobody repeats for a restart. */
export interface DeployedProject {
  readonly project: ComposeProject;
  /** The flags with which a command reads these files. */
  readonly flags: readonly string[];
  /** False if the checkout lacks one of them, or the command reads others too. */
  readonly hasSameFiles: boolean;
}

/** The flags without which `up` would read another project. */
const PROJECT_FLAGS = ["--project-name", "--project-directory"];
const PROJECT_LISTS = ["--env-file", "--profile"];

/**
 * Refuses to start tasks without the edits that Compose would give them. A project that -p names gets only a warning.
 * @throws DetailedError
 */
export async function checkEditedFiles(
  invocation: Invocation,
  verb: "start" | "restart",
  stack: string,
  starting: RunningSpecs,
): Promise<void> {
  if (invocation.flags.projectName !== undefined) return tellOfEditedFiles(invocation, stack, starting);
  const found = await compareFolder(invocation, stack, starting);
  if (!found) return;
  const paths = shortList([...new Set([...found.edited.values()].flat())]);
  throw new DetailedError(
    `nothing was changed: ${verb} would leave out your changes to ${paths}`,
    editedLines(found.edited).map((line) => `The service ${line}.`),
    [
      ["To apply your files", tsctl("up", ...found.flags)],
      [`To ${verb} with the deployed files`, tsctl(verb, ...found.flags, "-p", stack, ...invocation.args)],
    ],
  );
}

/** Warns of edited files, for a command that is asked to use what is deployed. */
export async function tellOfEditedFiles(invocation: Invocation, stack: string, running: RunningSpecs): Promise<void> {
  const found = await compareFolder(invocation, stack, running);
  if (!found) return;
  printWarnings(invocation.terminal, editedLines(found.edited));
  invocation.terminal.writeError(`  To apply your files:  ${visible(tsctl("up", ...found.flags))}\n`);
}

export function editedLines(edited: EditedFiles): string[] {
  return [...edited].map(
    ([name, paths]) =>
      `${name} does not have your local changes to ${shortList(paths)}, because this command does not deploy files`,
  );
}

/** @returns undefined without an edit, outside of the stack's folder, and after a warning that the comparison failed */
async function compareFolder(
  invocation: Invocation,
  stack: string,
  running: RunningSpecs,
): Promise<{ readonly edited: EditedFiles; readonly flags: readonly string[] } | undefined> {
  const found = mountsFiles(running) ? await unlessFailed(searchProject(invocation)) : undefined;
  if (found?.name !== stack) return undefined;
  try {
    const connection = await invocation.connect();
    const { project, flags } = await asDeployed(invocation, connection, found);
    const edited = await findEditedFiles(invocation, connection, await loadableProject(connection, project), running);
    return edited.size > 0 ? { edited, flags } : undefined;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (hasStatus(error, Status.PERMISSION_DENIED)) return undefined;
    printWarnings(invocation.terminal, [
      `cannot check whether you have edited files since the last deployment; ${error.message}; this command does not apply such edits; to apply them, run "tsctl up"`,
    ]);
    return undefined;
  }
}

/** @throws ClientError */
export async function asDeployed(
  invocation: Invocation,
  connection: Connection,
  found: ComposeProject,
): Promise<DeployedProject> {
  const given = new FlagReader(invocation.flags);
  const { checkout } = (await readStackRecord(connection, found.name)).record;
  const { files, lacking, projectDirectory, added, isReordered } = formerFiles(found, checkout);
  const named = lacking.length > 0 ? files : given.values("--file", nonEmpty);
  return {
    project: lacking.length > 0 ? { ...found, files, projectDirectory } : found,
    hasSameFiles:
      files.length === checkout?.files.length && (lacking.length > 0 || (added.length === 0 && !isReordered)),
    flags: [
      ...named.flatMap((file) => ["-f", file]),
      ...PROJECT_FLAGS.flatMap((flag) => (given.has(flag) ? [flag, given.value(flag, nonEmpty)!] : [])),
      ...PROJECT_LISTS.flatMap((flag) => given.values(flag, nonEmpty).flatMap((value) => [flag, value])),
    ],
  };
}

/**
 * Compares what the checkout has, and what the client's certificate may ask about.
 * @throws ClientError
 */
export async function findEditedFiles(
  { terminal, settings }: Invocation,
  connection: Connection,
  project: ComposeProject,
  running: RunningSpecs,
): Promise<EditedFiles> {
  if (!mountsFiles(running)) return new Map();
  const services = (await listServices(connection)).filter((one) => stackOf(one) === project.name);
  const load = (profiles: readonly string[]) =>
    withKnownPayloads(readPartially({ ...project, profiles }, services.flatMap(variablesOf), []));
  const active = load(project.profiles);
  const loaded = active.inactive?.some((name) => running.has(name)) ? load(["*"]) : active;
  const checkout = openCheckout(project.projectDirectory, terminal.env);
  const earlier = await readEarlier(connection, (await readStackRecord(connection, loaded.name)).record, services);
  const { uses } = findUses(loaded, checkout, project.projectDirectory, precedentOf(earlier, undefined));
  if (uses.length === 0 && !loaded.payloadSources?.length) return new Map();
  const ownNodeId = isThisNode(settings.socket) ? (await unlessFailed(findNode(connection, SELF)))?.id : undefined;
  const facts = await observeCluster(connection, loaded, uses, { ownNodeId }, earlier);
  const plan = planFolder(loaded, { checkout, facts, uses, decisions: new Map(), keeps: [], ownNodeId });
  const live = await readLiveObjects(connection, plan.stack);
  // The tasks read a path that stays on its node from there, and this checkout may be another folder.
  const elsewhere = plan.followed.filter(({ isInPlace, mountsCheckout }) => isInPlace && !mountsCheckout);
  const compared = await Promise.all(elsewhere.map((one) => compareWithNode(connection, loaded.name, one)));

  /** A clone lacks the files that git does not track, and a pipeline's umask gives the others new permissions. */
  const isEdited = async ({ name, archive }: DifferingPath): Promise<boolean> => {
    const untracked = earlier.recorded.untracked?.[name];
    const isPartial = untracked !== undefined && !checkout.entry(posix.join(pathOfName(name, checkout), untracked));
    if (!archive || !(isPartial || project.imagesOnly)) return true;
    const request = { secretIds: archive.secretIds, fingerprints: fileFingerprints(unpackFiles(archive.parts)) };
    const answer = await unlessStatus(Status.UNIMPLEMENTED, connection.call(PlannerService.compareArchive, request));
    return answer !== undefined && (!answer.hasAll || (answer.hasOthers && !isPartial));
  };

  const edited = new Map<string, readonly string[]>();
  for (const service of plan.stack.services) {
    const [wanted, present] = [containerOf(service.spec.task), containerOf(running.get(nameOf(service)))];
    if (!wanted || !present) continue;
    const onNodes = compared
      .filter(({ followed }) =>
        plan.uses.some((use) => use.service.name === service.name && use.name === followed.use.name),
      )
      .flatMap(({ followed, conflicts }) => conflicts.map((path) => nameIn(followed, path)));
    const paths = new Set(onNodes);
    for (const path of differingFiles(wanted, present, plan.stack, live, checkout)) {
      if (await isEdited(path)) paths.add(path.name);
    }
    if (paths.size > 0) edited.set(service.name, [...paths].sort());
  }
  return edited;
}

function mountsFiles(running: RunningSpecs): boolean {
  return [...running.values()]
    .flatMap((spec) => containerOf(spec) ?? [])
    .some((one) => hasProjectFiles(one) || one.mounts.length + one.secrets.length + one.configs.length > 0);
}

/** Leaves out the secrets and configs whose file is absent, or is chosen by a variable that the checkout lacks. */
function withKnownPayloads([first, second]: Readings): Stack {
  const contentIn = (stack: Stack, { kind, name }: PayloadSource) =>
    stack[`${kind}s`].find((spec) => nameOf({ spec }) === name)?.data;
  const payloadSources = (first.payloadSources ?? []).filter((source) =>
    isDeepStrictEqual(contentIn(first, source), contentIn(second, source)),
  );
  const secrets = first.secrets.filter((spec) => payloadSources.some(({ name }) => name === nameOf({ spec })));
  return { ...first, payloadSources, secrets };
}
