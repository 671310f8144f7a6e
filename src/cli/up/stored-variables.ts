/** Gives a project the variables that the cluster keeps for it. The history records each reading, so there is one. */

import type { ProjectVariable } from "../../api/generated/tswarm/v1/project_variables.js";
import { attempt } from "../../async/attempt.js";
import { choosesProject } from "../../model/stacks/variable-names.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { type Connection, unlessStatus } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listVariables, readStoredVariables } from "../../operations/project-variables.js";
import { Status } from "../../operations/rpc-status.js";
import { loadImages, variablesOfImages } from "../../stacks/compose/images-only.js";
import { loadStack } from "../../stacks/compose/load.js";
import { StackFileError } from "../../stacks/compose/node.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { VariableUses } from "../../stacks/deploy/variable-uses.js";
import {
  type DotenvReader,
  dotenvReaders,
  type LocalVariable,
  localVariables,
  variablesChoosingFiles,
} from "../../stacks/project/stored-variables.js";
import { CommandError, DetailedError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { printWarnings } from "../render/warnings.js";
import { readOrRefuse } from "../stack/files.js";
import type { ComposeProject } from "./project.js";

export interface StoredProject {
  /** With the values that were read. */
  readonly project: ComposeProject;
  readonly listed: readonly ProjectVariable[];
  readonly version: number;
  /** Both are empty for a project that stores no value. */
  readonly local: readonly LocalVariable[];
  readonly readers: readonly DotenvReader[];
}

/**
 * @param deploys whether the command deploys all settings, and not only images
 * @throws ClientError, also if a file has another value than the cluster
 */
export async function withStoredVariables(
  invocation: Invocation,
  given: ComposeProject,
  deploys: boolean,
): Promise<StoredProject> {
  const bare = { ...given, allowsAbsentSecrets: true };
  const listed = await listOrCheckFiles(invocation, given);
  const none = { project: bare, listed, version: 0, local: [], readers: [] };
  const names = given.imagesOnly ? neededByImages(given, listed) : storedNames(listed);
  if (listed.length === 0 || (given.imagesOnly && names.length === 0)) return none;
  const reading = readStoredVariables(await invocation.connect(), given.name, given.imagesOnly ? { names } : {});
  const { values, version } = (await unlessStatus(Status.PERMISSION_DENIED, reading)) ?? { values: {}, version: 0 };
  const withheld = names.filter((name) => !Object.hasOwn(values, name));
  if (deploys && withheld.length > 0) {
    throw new DetailedError(
      `nothing was changed: your client certificate cannot read the variables that the cluster stores for project ${given.name}`,
      [
        "Use a client certificate with full access, or add --images-only to deploy only new images with this certificate.",
      ],
    );
  }
  if (names.length === 0) return { ...none, version };
  const project = { ...bare, storedVariables: values };
  refuseChosenFiles(project);
  const readers = deploys ? readOrRefuse(() => dotenvReaders(project)) : [];
  const local = readOrRefuse(() => localVariables(project, readers));
  refuseDifferences(invocation, project, local);
  refuseWithheld(
    project,
    withheld.filter((name) => given.env[name] === undefined && !local.some((one) => one.name === name)),
  );
  return { project, listed, version, local, readers };
}

/** Reads the stored variables only if the files cannot be loaded without them. @throws ClientError */
export async function loadableProject(connection: Connection, given: ComposeProject): Promise<ComposeProject> {
  const project = { ...given, allowsAbsentSecrets: true };
  if (attempt(() => loadStack(project), StackFileError)) return project;
  const { values } = await readStoredVariables(connection, project.name);
  return Object.keys(values).length > 0 ? { ...project, storedVariables: values } : project;
}

/** Lists the stored variables for which the shell has another value. @param used those that the files use */
export function overriddenNames(
  { env, storedVariables = {} }: ComposeProject,
  used: Iterable<string>,
): readonly string[] {
  const isOverridden = (name: string): boolean =>
    Object.hasOwn(storedVariables, name) && env[name] !== undefined && env[name] !== storedVariables[name];
  return [...used].filter(isOverridden).sort();
}

/** Names the values that do not come from the cluster, in a project that stores some. @param used as above */
export function showOtherSources(
  { terminal }: Invocation,
  { project, local, readers }: StoredProject,
  used: Iterable<string>,
): void {
  const names = [...used];
  const overridden = overriddenNames(project, names);
  const unstored = local.filter(({ name, state }) => {
    const isUsed = readers.length > 0 || (names.includes(name) && project.env[name] === undefined);
    return state === "not-stored" && isUsed && !choosesProject(name);
  });
  const lines = [
    ...(overridden.length > 0 ? [`the shell overrides the stored value of ${overridden.join(", ")}`] : []),
    ...[...new Set(unstored.map(({ file }) => file))].map((file) => {
      const own = shortList(unstored.filter((one) => one.file === file).map(({ name }) => name));
      return `${file} sets ${own}, which the cluster does not store for the project ${project.name}`;
    }),
  ];
  printNotes(terminal, lines);
}

/** As {@link showOtherSources}, for a command that is only about images. */
export function showSourcesOfImages(invocation: Invocation, stored: StoredProject): void {
  if (stored.project.storedVariables) showOtherSources(invocation, stored, variablesOfImages(stored.project));
}

function storedNames(listed: readonly ProjectVariable[]): readonly string[] {
  return listed.flatMap(({ name, isRemoved }) => (isRemoved ? [] : name));
}

/** A mistake in the files is reported even if no manager answers. @throws ClientError */
async function listOrCheckFiles(
  { connect, terminal }: Invocation,
  project: ComposeProject,
): Promise<readonly ProjectVariable[]> {
  try {
    // A certificate that does not cover the stack is refused later, with better advice.
    const lists = await unlessStatus(Status.PERMISSION_DENIED, listVariables(await connect(), project.name));
    return lists?.[0]?.variables ?? [];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const uses = new VariableUses();
    try {
      readOrRefuse(() => (project.imagesOnly ? loadImages : loadStack)({ ...project, whenUsed: uses.note }));
    } catch (mistake) {
      const mayBeStored = uses.missing.size > 0 || attempt(() => dotenvReaders(project).some((one) => one.isAbsent));
      if (mayBeStored) printWarnings(terminal, [`the project's stored variables were not read: ${error.message}`]);
      throw mistake;
    }
    throw error;
  }
}

/** The files are tried with a stand-in for each value, since they may use more than they did in the last full `up`. */
function neededByImages(project: ComposeProject, listed: readonly ProjectVariable[]): readonly string[] {
  const names = storedNames(listed);
  if (names.length === 0) return [];
  const used = ["", "1"].flatMap((value) => {
    const storedVariables = Object.fromEntries(names.map((name) => [name, value]));
    return attempt(() => variablesOfImages({ ...project, storedVariables }), StackFileError) ?? [];
  });
  return names.filter((name) => used.includes(name) || listed.some((one) => one.name === name && one.isOfImages));
}

/** Without this, an image would get the default of a variable that has a value. @throws CommandError */
function refuseWithheld(project: ComposeProject, withheld: readonly string[]): void {
  const used = withheld.length > 0 ? readOrRefuse(() => variablesOfImages(project)) : [];
  const names = withheld.filter((name) => used.includes(name));
  if (names.length === 0) return;
  throw new DetailedError(
    `nothing was changed: your client certificate cannot read the ${names.length === 1 ? "variable" : "variables"} ${shortList(names)}, which the cluster stores`,
    [
      "A limited certificate can read only the variables that the deployed Compose files use.",
      `Ask someone with full access to deploy your files once with "tsctl up".`,
      `Until then, set ${shortList(names)} in your shell.`,
    ],
  );
}

/** @throws CommandError */
function refuseChosenFiles(project: ComposeProject): void {
  const names = variablesChoosingFiles(project);
  if (names.length === 0) return;
  throw new CommandError(
    `nothing was changed: a file path under include or extends uses the ${names.length === 1 ? "variable" : "variables"} ${shortList(names)}, which ${names.length === 1 ? "is" : "are"} stored in the cluster; such a path cannot use stored variables; set ${shortList(names)} in .env or in the shell`,
  );
}

/** @throws CommandError */
function refuseDifferences({ flags }: Invocation, project: ComposeProject, local: readonly LocalVariable[]): void {
  const differing = local.filter(({ state }) => state === "different");
  const file = differing[0]?.file;
  if (file === undefined) return;
  const names = differing.filter((one) => one.file === file).map(({ name }) => name);
  // The commands must reach this project, whichever flag has chosen it.
  const isNamed = flags.projectName !== undefined;
  const which =
    isNamed || flags.file !== undefined || flags.projectDirectory !== undefined || flags.envFile !== undefined
      ? ["-p", project.name]
      : [];
  const [values, variables] = names.length === 1 ? ["value", names[0]] : ["values", "these variables"];
  const ofOtherProject = [
    "If the file belongs to another project, import it there and delete it",
    tsctl("env import", "-p", "PROJECT", file),
  ] as const;
  throw new DetailedError(
    `nothing was changed: ${file} differs from the ${values} of ${shortList(names)} that the cluster stores for project ${project.name}`,
    [
      ...(names.length > 5 ? [`All that differ: ${names.join(", ")}.`] : []),
      `To use the cluster's ${values}, remove ${variables} from ${file}.`,
    ],
    [
      [`To use the file's ${values} instead`, tsctl("env import", ...which, "--replace", file)],
      ["To change one stored value", tsctl("env set", ...which, names[0]!)],
      ["To see who stored each variable", tsctl("env ls", ...which)],
      ...(isNamed ? [ofOtherProject] : []),
    ],
  );
}
