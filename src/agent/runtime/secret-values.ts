/** Looks up the values of the environment variables that a task takes from its secrets. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isInMemory } from "../../host/in-memory.js";
import {
  secretNamed,
  secretVariablesOf,
  valueProblem,
  variableProblem,
  variableValue,
} from "../../model/secrets/secret-variables.js";
import { readWorkload } from "../../model/workload.js";
import { type PayloadReference, type Payloads, payloadData, TaskError } from "./contract.js";

export interface SecretVariable {
  readonly name: string;
  readonly secret: PayloadReference;
}

/** @param fail called with the reason when a variable can never get a value */
export function readSecretVariables({ spec }: Task, fail: (reason: string) => never): readonly SecretVariable[] {
  return Object.entries(secretVariablesOf(spec)).map(([name, source]) => {
    const problem = variableProblem(name, source, spec);
    if (problem !== undefined) fail(problem);
    const { secretId, secretName } = secretNamed(source, readWorkload(spec).settings.secrets)!;
    return { name, secret: { kind: "secret", id: secretId, name: secretName } };
  });
}

/**
 * Returns the values by the names of the variables.
 * @param folder where the caller will write them
 * @throws TaskError when a secret is missing or cannot be a value, or the folder is on a disk
 */
export function secretValues(
  variables: readonly SecretVariable[] | undefined,
  payloads: Payloads,
  taskLabel: string,
  folder: string,
): ReadonlyMap<string, string> {
  if (variables?.length && !isInMemory(folder)) {
    throw new TaskError(
      `${taskLabel}: cannot set variables from secrets, because ${folder} is on a disk; the values of these variables are never written to a disk; mount a tmpfs at /run on the node`,
      true,
    );
  }
  return new Map(
    variables?.map(({ name, secret }) => {
      const data = payloadData([secret], payloads, taskLabel)[0]!;
      const problem = valueProblem(name, secret.name, data);
      if (problem !== undefined) throw new TaskError(`${taskLabel}: ${problem}`, true);
      return [name, variableValue(data)];
    }),
  );
}
