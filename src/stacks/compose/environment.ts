/** Reads the environment of a service, from the Compose file and from its files with variables. */

import { compareBytes } from "../../model/text/format.js";
import { readServiceEnv } from "./env-file.js";
import type { Field } from "./field.js";
import { StackFileError } from "./node.js";
import type { ProjectReader } from "./project.js";
import type { ComposeWarnings } from "./warnings.js";

/**
 * Reads `environment` and `env_file`, sorted as Docker sends them.
 * @returns NAME=VALUE, or a bare NAME for a variable that has no value here: the container then has none either
 */
export function readEnvironment(service: Field, reader: ProjectReader, notes: ComposeWarnings): string[] {
  const env = new Map<string, string | undefined>();
  for (const field of service.get("env_file")?.list("orOne") ?? []) {
    for (const [name, value] of readVariableFile(field, reader, notes)) env.set(name, value);
  }
  for (const [name, { value, field }] of service.get("environment")?.pairs() ?? []) {
    if (name === "" || /[\0=]/.test(name)) throw field.error("invalid variable name");
    env.set(name, value ?? field.node.source.variables.ofBareName(name));
  }
  return [...env].map(([name, value]) => (value === undefined ? name : `${name}=${value}`)).sort(compareBytes);
}

/** Reads a file with variables or labels, given by its path or as an object with `path`, `required` and `format`. */
export function readVariableFile(
  field: Field,
  reader: ProjectReader,
  notes: ComposeWarnings,
): ReadonlyMap<string, string> {
  const path = field.isMapping ? field.get("path") : field;
  if (!path) throw field.error("path is required: add path: FILE");
  const isRequired = field.isMapping ? (field.get("required")?.flag() ?? true) : true;
  const isRaw = field.isMapping && field.get("format")?.text() === "raw";
  const file = path.text();
  const bytes = isRequired ? reader.readNamed(path) : reader.readNamedOptional(path);
  if (!bytes) return new Map();
  try {
    return readServiceEnv(bytes, { file, isRaw, variables: path.node.source.variables }, (text) => notes.warn(text));
  } catch (error) {
    if (error instanceof StackFileError) throw field.error(`cannot read ${error.message}`);
    throw error;
  }
}
