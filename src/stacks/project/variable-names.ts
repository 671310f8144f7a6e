/** Remembers the names of a project's variables that have had a value, also after `tsctl down`. It keeps no value. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { VARIABLES_LABEL } from "../../model/stacks/compose-meaning.js";
import { VARIABLE_NAMES_LABEL } from "../../model/stacks/project-volumes.js";
import type { Connection } from "../../operations/connection.js";
import { findPathsConfig, labelIn, writeLabel } from "./paths-record.js";

/** Returns the names that were set when `up` last changed a service. */
export function variablesOf({ spec }: Pick<Service, "spec">): readonly string[] {
  return spec?.annotations?.labels[VARIABLES_LABEL]?.split(",") ?? [];
}

/** A project of 0.5.0 has the names only in the labels of the services. */
function namesIn(text: string | undefined, deployed: readonly Service[]): readonly string[] {
  return text?.split(",").filter(Boolean) ?? deployed.flatMap(variablesOf);
}

/** @param deployed the stack's services @throws ClientError */
export async function readVariableNames(
  connection: Connection,
  stack: string,
  deployed: readonly Service[],
): Promise<readonly string[]> {
  return namesIn(labelIn(await findPathsConfig(connection, stack), VARIABLE_NAMES_LABEL), deployed);
}

/** @param deployed the stack's services @throws ClientError */
export function rememberVariableNames(
  connection: Connection,
  stack: string,
  deployed: readonly Service[],
  added: readonly string[] = [],
  dropped: readonly string[] = [],
): Promise<void> {
  return writeLabel(connection, stack, VARIABLE_NAMES_LABEL, (text) => {
    const before = namesIn(text, deployed);
    if (before.length + added.length === 0) return text;
    return [...new Set([...before.filter((name) => !dropped.includes(name)), ...added])].sort().join();
  });
}
