/** Works out a project's variables after a change or a deployment. No error quotes a value. The module is pure. */
import type {
  ChangeVariablesRequest,
  StoredVariables_Entry as Entry,
  NoteDeployedVariablesRequest,
  StoredVariables,
} from "../../../../api/generated/tswarm/v1/project_variables.js";
import {
  choosesProject,
  isVariableName,
  MAX_VALUE_BYTES,
  MAX_VARIABLES,
} from "../../../../model/stacks/variable-names.js";
import { firstFew } from "../../../../model/text/format.js";
import { failedPrecondition, invalidArgument, notFound } from "../../../../rpc/status-error.js";

/** @throws StatusError */
export function withChanges(
  stored: StoredVariables,
  { values, removedNames, onlyAdds }: ChangeVariablesRequest,
  by: Pick<Entry, "author" | "time">,
): StoredVariables {
  const entries = new Map(stored.entries.map((entry) => [entry.name, entry]));
  const storedValue = (name: string): string | undefined => entries.get(name)?.value;
  for (const name of [...Object.keys(values), ...removedNames]) checkName(name);
  const missing = removedNames.find((name) => storedValue(name) === undefined);
  if (missing !== undefined) throw notFound(`project ${stored.project} has no stored variable ${missing}`);
  const changed = Object.entries(values).filter(([name, value]) => storedValue(name) !== value);
  for (const [name, value] of changed) checkValue(name, value);
  const replaced = changed.flatMap(([name]) => (storedValue(name) === undefined ? [] : name));
  if (onlyAdds && replaced.length > 0) {
    throw failedPrecondition(
      `nothing was stored, because the cluster has other values for ${firstFew(replaced, 5)}; the stored values may be newer than yours; to keep the stored values, remove these variables from your file; to overwrite the stored values, add --replace`,
    );
  }
  if (changed.length + removedNames.length === 0) return stored;
  const version = stored.version + 1;
  for (const [name, value] of [...changed, ...removedNames.map((one) => [one, undefined] as const)]) {
    entries.set(name, { name, value, ...by, pendingVersion: version });
  }
  if ([...entries.values()].filter(({ value }) => value !== undefined).length > MAX_VARIABLES) {
    throw invalidArgument(`a project can store at most ${MAX_VARIABLES} variables`);
  }
  return { ...stored, version, entries: [...entries.values()].sort((a, b) => (a.name < b.name ? -1 : 1)) };
}

/** A change that was made after the deployment had read the values goes on waiting. */
export function afterDeployment(stored: StoredVariables, deployed: NoteDeployedVariablesRequest): StoredVariables {
  const entries = stored.entries.flatMap((entry) => {
    if (entry.pendingVersion > deployed.version) return entry;
    if (entry.value === undefined) return [];
    return deployed.overriddenNames.includes(entry.name)
      ? entry
      : { ...entry, pendingVersion: 0, isRolledBack: undefined };
  });
  return { ...stored, entries, imageNames: [...new Set(deployed.imageNames.filter(isVariableName))].sort() };
}

/** A text that is no name may be a value that was typed in the wrong place, so it is not repeated. */
function checkName(name: string): void {
  if (isVariableName(name)) return;
  throw invalidArgument(
    "the name of a variable must begin with a letter or _, and may have up to 128 letters, digits, underscores, dots and hyphens",
  );
}

function checkValue(name: string, value: string): void {
  if (choosesProject(name)) {
    throw invalidArgument(
      `${name} cannot be stored in the cluster; this variable selects the project, its files or the cluster, so tsctl needs it before it can read stored variables; keep the variable in .env or in the shell`,
    );
  }
  if (value.includes("\0")) throw invalidArgument(`the value of ${name} has a null byte; use a secret for binary data`);
  if (Buffer.byteLength(value) > MAX_VALUE_BYTES) {
    throw invalidArgument(`the value of ${name} is longer than ${MAX_VALUE_BYTES / 1024} KiB; use a secret`);
  }
}
