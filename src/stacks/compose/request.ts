/** Reads all files of a stack into one, with the variables that they can use. */

import { posix } from "node:path";
import type { Meaning } from "../../model/stacks/compose-meaning.js";
import { readDotenv } from "./env-file.js";
import { Field } from "./field.js";
import { StackFileError } from "./node.js";
import { absolutePath, ProjectReader, type ReadFile } from "./project.js";
import { Variables, type WhenUnset, type WhenUsed } from "./variables.js";
import type { ComposeWarnings } from "./warnings.js";

export interface StackRequest {
  /** The name of the stack; undefined for the one in the files. */
  readonly name?: string;
  /** The files, of which later ones are merged over earlier ones; `-` is standard input. */
  readonly files: readonly string[];
  /** The environment of the process, whose variables the files can use. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The folder that the paths of the files begin in. */
  readonly directory: string;
  /** The absolute folder that the paths within the files begin in; by default that of the first file. */
  readonly projectDirectory?: string;
  /** Files with more variables, in place of `.env` beside the first file. */
  readonly envFile?: string | readonly string[];
  /** The variables that the cluster keeps for the project. They count as lines of `.env`, below those that it has. */
  readonly storedVariables?: Readonly<Record<string, string>>;
  /** Whether a secret whose file is absent is listed in the stack's `absentSecrets`, and is no error. */
  readonly allowsAbsentSecrets?: boolean;
  /** The profiles whose services are wanted; without any, those that COMPOSE_PROFILES names. `*` stands for all. */
  readonly profiles?: readonly string[];
  /** The keys to read as if the files did not have them, each with the name of its service in the file. */
  readonly ignoredKeys?: readonly { readonly service: string; readonly key: string }[];
  /** Whether the content of `build` is read. Otherwise a mistake in it does not matter. */
  readonly readsBuilds?: boolean;
  /** Whether only the keys that decide the images are read, and no `.env`. */
  readonly imagesOnly?: boolean;
  /** Without it, the files mean what they mean to `docker stack deploy`. */
  readonly meaning?: Meaning;
  readonly whenUnset?: WhenUnset;
  readonly whenUsed?: WhenUsed;
  readonly readFile: ReadFile;
}

export interface StackFiles {
  /** The merged content of the files. */
  readonly root: Field;
  readonly variables: Variables;
  /** Reads the files that values name. */
  readonly reader: ProjectReader;
}

/** Reads and merges the files. @throws StackFileError */
export function readStackFiles(request: StackRequest, notes: ComposeWarnings): StackFiles {
  const { files, directory } = request;
  const [first] = files;
  if (first === undefined) throw new StackFileError("a Compose file is required");
  const folder =
    request.projectDirectory ?? (first === "-" ? directory : posix.dirname(absolutePath(first, directory)));
  const stored = request.storedVariables && {
    paths: variableFilePaths(request, folder),
    values: request.storedVariables,
  };
  const reader = new ProjectReader(request.readFile, notes, request.imagesOnly, stored);
  const variables = readVariables(request, folder, reader, notes);
  const root = new Field(reader.read({ names: files, from: directory, directory: folder, variables }), "");
  return { root, variables, reader };
}

/** Lists the absolute paths of the project's `.env`, and of the files that are read in its place. */
export function variableFilePaths({ envFile = [], directory }: StackRequest, folder: string): readonly string[] {
  return [posix.join(folder, ".env"), ...[envFile].flat().map((file) => absolutePath(file, directory))];
}

/** Returns the variables for the files. Those of the process take precedence over those of `.env` files. */
export function readVariables(
  { env, envFile, directory, name, imagesOnly, meaning, whenUnset, whenUsed, storedVariables = {} }: StackRequest,
  folder: string,
  reader: ProjectReader,
  notes: ComposeWarnings,
): Variables {
  const own = new Variables(env, notes.unset, whenUnset, meaning, whenUsed);
  let found: Readonly<Record<string, string>> = {};
  const given = envFile === undefined ? undefined : [envFile].flat();
  for (const file of given ?? (imagesOnly ? [] : [".env"])) {
    const bytes = reader.readOptional(absolutePath(file, given ? directory : folder), file);
    if (!bytes && given) throw new StackFileError(`cannot read ${file}: no such file or directory`);
    // A later file wins over an earlier one, and the process over both.
    if (bytes) found = { ...found, ...readDotenv(bytes, file, own.withDefaults(found).withDefaults(storedVariables)) };
  }
  const variables = own.withDefaults(found).withDefaults(storedVariables);
  return name === undefined ? variables : variables.withDefaults({ COMPOSE_PROJECT_NAME: name });
}
