/** Finds a project's files, variables and name as `docker compose` does. Other commands use it, so it loads no service. */

import { realpathSync } from "node:fs";
import { basename, dirname, relative, resolve } from "node:path";
import { attempt } from "../../async/attempt.js";
import type { CheckoutRequest } from "../../stacks/checkout/former-files.js";
import { Field } from "../../stacks/compose/field.js";
import { ProjectReader, type ReadFile } from "../../stacks/compose/project.js";
import { readVariables, type StackRequest } from "../../stacks/compose/request.js";
import type { Variables } from "../../stacks/compose/variables.js";
import { ComposeWarnings } from "../../stacks/compose/warnings.js";
import { UsageError } from "../failure.js";
import { cachedFiles, checkStackName } from "../stack/files.js";
import { defaultFiles, existing, FILES, OVERRIDES } from "./default-files.js";

export interface ProjectSearch {
  /** The working directory. */
  readonly directory: string;
  readonly env: StackRequest["env"];
  readonly files?: readonly string[] | undefined;
  readonly name?: string | undefined;
  readonly envFiles?: readonly string[] | undefined;
  readonly profiles?: readonly string[] | undefined;
  readonly projectDirectory?: string | undefined;
  readonly readFile?: ReadFile;
}

/** It can be given to `loadStack`. */
export interface ComposeProject extends CheckoutRequest {
  /** The name that Compose gives it instead, because its folder was entered through a link. */
  readonly linkName?: string;
  readonly profiles: readonly string[];
  readonly warnings: readonly string[];
}

/** @returns undefined outside of a project @throws ClientError */
export function findProject(search: ProjectSearch): ComposeProject | undefined {
  const { directory, env, readFile = cachedFiles() } = search;
  const base = { directory, env, readFile, meaning: "compose" } as const;
  const reader = new ProjectReader(readFile);
  const folderOf = (files: readonly string[] = []) =>
    resolve(directory, search.projectDirectory ?? dirname(files[0] ?? "."));
  const variablesOf = (envFile: readonly string[]) =>
    readVariables({ ...base, files: [], envFile }, directory, reader, new ComposeWarnings());
  const start = folderOf(search.files);
  const named = search.files ?? filesNamedBy(variablesOf(envFilesIn([start], search)));
  const choices = named ? [] : defaultFiles(start).map((paths) => paths.map((path) => relative(directory, path)));
  const files = named ?? choices.flatMap(([first]) => first ?? []);
  if (files.length === 0) return undefined;
  const projectDirectory = folderOf(files);
  // The .env that may have named the files wins over the one beside them.
  const envFile = envFilesIn([projectDirectory, start], search);
  const variables = variablesOf(envFile);
  const written = () =>
    reader
      .readEach({ names: files, from: directory, directory: projectDirectory, variables })
      .map((root) => new Field(root, "").get("name")?.text())
      .findLast(Boolean);
  const given = (search.name ?? variables.get("COMPOSE_PROJECT_NAME")) || normalized(written() ?? "");
  const name = checkProjectName(given || normalized(basename(projectDirectory)));
  const isLinked = !given && env.PWD && attempt(() => realpathSync(env.PWD!)) === directory;
  const linkName = isLinked && normalized(basename(resolve(env.PWD!, relative(directory, projectDirectory))));
  return {
    ...base,
    name,
    ...(linkName && linkName !== name && { linkName }),
    files,
    defaultOverride: choices[1]?.[0],
    projectDirectory,
    envFile,
    profiles: search.profiles ?? split(variables.get("COMPOSE_PROFILES"), ",") ?? [],
    warnings: choices.flatMap(([first, ...rest]) => rest.map((other) => `${other} is not read, since ${first} exists`)),
  };
}

/** @throws UsageError */
export function checkProjectName(name: string): string {
  const remedy = "choose another name with --project-name";
  if (name !== name.toLowerCase()) throw new UsageError(`the project's name "${name}" has capital letters; ${remedy}`);
  return checkStackName(name, "--project-name");
}

/** Returns the override file that Compose would read with a file. */
export function overrideOf(file: string): string | undefined {
  return FILES.includes(basename(file)) ? existing(dirname(file), OVERRIDES)[0] : undefined;
}

function normalized(name: string): string {
  return name
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, "")
    .replace(/^[_-]+/, "");
}

function filesNamedBy(variables: Variables): readonly string[] | undefined {
  return split(variables.get("COMPOSE_FILE"), variables.get("COMPOSE_PATH_SEPARATOR") || ":");
}

function envFilesIn(folders: readonly string[], { envFiles, env, directory }: ProjectSearch): readonly string[] {
  const given = envFiles ?? split(env.COMPOSE_ENV_FILES, ",");
  if (given || /^(1|t|true)$/i.test(env.COMPOSE_DISABLE_ENV_FILE ?? "")) return given ?? [];
  return [...new Set(folders)].flatMap((folder) => existing(folder, [".env"])).map((path) => relative(directory, path));
}

function split(text: string | undefined, separator: string): readonly string[] | undefined {
  return text ? text.split(separator).flatMap((part) => part.trim() || []) : undefined;
}
