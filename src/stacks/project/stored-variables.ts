/** Compares a checkout with the variables that the cluster keeps for its project. No result has a value. */
import { relative } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { attempt } from "../../async/attempt.js";
import { readDotenv } from "../compose/env-file.js";
import type { Field } from "../compose/field.js";
import { StackFileError } from "../compose/node.js";
import { absolutePath, namedPath, ProjectReader, type ReadFile } from "../compose/project.js";
import { readStackFiles, type StackRequest, variableFilePaths } from "../compose/request.js";
import { Variables } from "../compose/variables.js";
import { ComposeWarnings } from "../compose/warnings.js";
import { VariableUses } from "../deploy/variable-uses.js";

type ProjectRequest = StackRequest & { readonly projectDirectory: string };

/** A line of `.env`, or of a file that is read in its place. */
export interface LocalVariable {
  readonly name: string;
  /** The path from the working directory. */
  readonly file: string;
  readonly state: "same" | "different" | "not-stored";
}

/** A service whose `env_file` names the project's `.env`, or a file that is read in its place. */
export interface DotenvReader {
  /** The name in the files. */
  readonly service: string;
  readonly path: string;
  readonly isAbsent: boolean;
}

/** @throws StackFileError */
export function dotenvReaders(request: ProjectRequest): readonly DotenvReader[] {
  const { root, reader } = readStackFiles(request, new ComposeWarnings());
  const paths = variableFilePaths(request, request.projectDirectory);
  const pathsOf = (service: Field): readonly string[] =>
    (service.get("env_file")?.list("orOne") ?? []).flatMap((one) => {
      const field = one.isMapping ? one.get("path") : one;
      return field ? namedPath(field.text(), field) : [];
    });
  return (root.get("services")?.entries() ?? []).flatMap(([service, field]) =>
    // A service of another profile may have a mistake.
    (attempt(() => pathsOf(field), StackFileError) ?? [])
      .filter((path) => paths.includes(path))
      .map((path) => ({ service, path, isAbsent: !reader.readOptional(path, path) })),
  );
}

/**
 * Lists the lines that count: the last of each name for interpolation, and all that services get. @throws
 * StackFileError
 */
export function localVariables(request: ProjectRequest, readers: readonly DotenvReader[]): readonly LocalVariable[] {
  const { env, envFile = [], directory, meaning, storedVariables = {} } = request;
  const stored = new Map(Object.entries(storedVariables));
  const reader = new ProjectReader(request.readFile);
  const ofShell = new Variables(env, new Set(), undefined, meaning);
  const values: Record<string, string> = {};
  const linesOf = (path: string): readonly LocalVariable[] => {
    const file = relative(directory, path);
    const bytes = reader.readOptional(path, file);
    const found = bytes ? readDotenv(bytes, file, ofShell.withDefaults(values).withDefaults(storedVariables)) : {};
    Object.assign(values, found);
    return Object.entries(found).map(([name, value]) => {
      const state = stored.get(name) === value ? "same" : stored.has(name) ? "different" : "not-stored";
      return { name, file, state };
    });
  };
  const interpolated = [envFile].flat().map((file) => absolutePath(file, directory));
  const all = new Map(
    [...new Set([...interpolated, ...readers.map(({ path }) => path)])].map((path) => [path, linesOf(path)]),
  );
  const last = new Map(interpolated.flatMap((path) => all.get(path)!).map((line) => [line.name, line]));
  return [...new Set([...last.values(), ...readers.flatMap(({ path }) => all.get(path)!)])];
}

/** Lists the stored variables if they would change which files `include` and `extends` read. */
export function variablesChoosingFiles(request: StackRequest): readonly string[] {
  const { storedVariables = {} } = request;
  const uses = new VariableUses();
  const filesRead = (more: Partial<StackRequest>): readonly string[] => {
    const paths: string[] = [];
    const readFile: ReadFile = (path) => {
      paths.push(path);
      return request.readFile(path);
    };
    attempt(() => readStackFiles({ ...request, ...more, readFile }, new ComposeWarnings()), StackFileError);
    return paths;
  };
  const without = filesRead({ storedVariables: {}, whenUsed: uses.note });
  const changesFiles = (values: Readonly<Record<string, string>>): boolean =>
    !isDeepStrictEqual(without, filesRead({ storedVariables: values }));
  const used = Object.entries(storedVariables).filter(([name]) => uses.missing.has(name));
  if (used.length === 0 || !changesFiles(storedVariables)) return [];
  const alone = used.filter(([name, value]) => changesFiles({ [name]: value }));
  return (alone.length > 0 ? alone : used).map(([name]) => name);
}
