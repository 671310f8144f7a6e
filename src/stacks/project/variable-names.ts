/** Remembers the names of a project's variables that have had a value, also after `tsctl down`. It keeps no value. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import type { StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { VARIABLES_LABEL } from "../../model/stacks/compose-meaning.js";
import type { Connection } from "../../operations/connection.js";
import { readStackRecord } from "../../operations/stack-record.js";

/** Returns the names that were set when `up` last changed a service. */
export function variablesOf({ spec }: Pick<Service, "spec">): readonly string[] {
  return spec?.annotations?.labels[VARIABLES_LABEL]?.split(",") ?? [];
}

/** A project of 0.5.0 has the names only in the labels of the services. */
function namesIn({ checkout }: StackRecord, deployed: readonly Service[]): readonly string[] {
  return checkout?.variableNames ?? deployed.flatMap(variablesOf);
}

/** @param deployed the stack's services @throws ClientError */
export async function readVariableNames(
  connection: Connection,
  stack: string,
  deployed: readonly Service[],
): Promise<readonly string[]> {
  return namesIn((await readStackRecord(connection, stack)).record, deployed);
}

/** @param deployed the stack's services */
export function withVariableNames(
  record: StackRecord,
  deployed: readonly Service[],
  added: readonly string[] = [],
  dropped: readonly string[] = [],
): StackRecord {
  const kept = namesIn(record, deployed).filter((name) => !dropped.includes(name));
  const variableNames = [...new Set([...kept, ...added])].sort();
  return { ...record, checkout: DeployedCheckout.fromPartial({ ...record.checkout, variableNames }) };
}
