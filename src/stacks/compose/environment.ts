/** Reads the environment of a service, from the Compose file and from its files with variables. */

import { compareBytes } from "../../model/text/format.js";
import { readDotenv, readServiceEnv } from "./env-file.js";
import type { Field } from "./field.js";
import { StackFileError } from "./node.js";
import type { ProjectReader } from "./project.js";
import type { ComposeWarnings } from "./warnings.js";

/**
 * Reads `environment` and `env_file`, sorted as Docker sends them.
 * @returns NAME=VALUE, or a bare NAME for a variable that has no value here: the container then has none either
 */
export function readEnvironment(service: Field, reader: ProjectReader, notes: ComposeWarnings): string[] {
  const own = new Map<string, string | undefined>();
  for (const [name, { value, field }] of service.get("environment")?.pairs() ?? []) {
    if (name === "" || /[\0=]/.test(name)) throw field.error("invalid variable name");
    own.set(name, value ?? field.node.source.variables.ofBareName(name));
  }
  const ofFiles = new Map<string, string>();
  for (const field of service.get("env_file")?.list("orOne") ?? []) {
    const path = field.isMapping ? field.get("path") : field;
    const stored = path && reader.storedIn(path);
    for (const [name, value] of Object.entries(stored ?? {})) ofFiles.set(name, value);
    const known = { own: Object.fromEntries(own), earlier: Object.fromEntries(ofFiles) };
    for (const [name, value] of readVariableFile(field, reader, notes, known)) ofFiles.set(name, value);
  }
  return [...new Map([...ofFiles, ...own])]
    .map(([name, value]) => (value === undefined ? name : `${name}=${value}`))
    .sort(compareBytes);
}

/** What Compose fills into an `env_file`, beside the project's variables. */
interface ServiceVariables {
  /** Those of `environment`. */
  readonly own: Readonly<Record<string, string | undefined>>;
  /** Those of the files before it. */
  readonly earlier: Readonly<Record<string, string>>;
  /** Whether it is a `label_file`, for which stored variables do not take the place of `.env`. */
  readonly isOfLabels: boolean;
}

/** Reads a file with variables or labels, given by its path or as an object with `path`, `required` and `format`. */
export function readVariableFile(
  field: Field,
  reader: ProjectReader,
  notes: ComposeWarnings,
  { own = {}, earlier = {}, isOfLabels = false }: Partial<ServiceVariables> = {},
): ReadonlyMap<string, string> {
  const path = field.isMapping ? field.get("path") : field;
  if (!path) throw field.error('path is required; add "path: FILE"');
  const isRequired = field.isMapping ? (field.get("required")?.flag() ?? true) : true;
  const isRaw = field.isMapping && field.get("format")?.text() === "raw";
  const file = path.text();
  const isReplaced = !isOfLabels && reader.storedIn(path) !== undefined;
  const bytes = isRequired && !isReplaced ? reader.readNamed(path) : reader.readNamedOptional(path);
  if (!bytes) return new Map();
  const { variables } = path.node.source;
  try {
    if (variables.meaning && !isRaw) {
      return new Map(Object.entries(readDotenv(bytes, file, variables.withDefaults(own), earlier)));
    }
    return readServiceEnv(bytes, { file, isRaw, variables }, (text) => notes.warn(text));
  } catch (error) {
    if (error instanceof StackFileError) throw field.error(`cannot read ${error.message}`);
    throw error;
  }
}
