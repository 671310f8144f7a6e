/** Finds the names that lead a service to the services of several stacks. The module is pure. */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { STACK_LABEL } from "../labels/stack-labels.js";
import { serviceNetworks } from "../service-spec.js";
import { containerOf, readWorkload } from "../workload.js";

/** The most services that a sentence names. */
const MAX_NAMED = 3;

/**
 * Returns the services that a name may lead to. There are none where the asker's own stack has the name, and where only one stack has it: its services
 * then share an alias on purpose.
 * @param all refer to their networks in the same way as the asker
 * @param name in lower case
 */
export function rivalsFor(name: string, asker: ServiceSpec, all: readonly ServiceSpec[]): readonly ServiceSpec[] {
  const networks = new Set(serviceNetworks(asker).map(({ target }) => target));
  const holders = all.filter((spec) =>
    serviceNetworks(spec).some(
      ({ target, aliases }) =>
        networks.has(target) && [nameOf(spec), ...aliases].some((one) => one.toLowerCase() === name),
    ),
  );
  const stacks = new Set(holders.map(stackOf));
  return stacks.size > 1 && (stackOf(asker) === undefined || !stacks.has(stackOf(asker))) ? holders : [];
}

/** Ends a sentence about a name: "which may lead to a_db or b_db: use the full name of the one that is meant". */
export function describeRivals(rivals: readonly ServiceSpec[]): string {
  const names = rivals.map(nameOf).sort();
  const named = names.length > MAX_NAMED ? [...names.slice(0, MAX_NAMED - 1), "others"] : names;
  return `which may lead to ${named.slice(0, -1).join(", ")} or ${named.at(-1)}; use the full name of the service that you mean`;
}

function nameOf(spec: ServiceSpec): string {
  return spec.annotations?.name ?? "";
}

function stackOf(spec: ServiceSpec): string | undefined {
  return spec.annotations?.labels[STACK_LABEL];
}

/** Returns the words of the environment and the command that may be host names: those that are no part of a path, of a flag or of a longer name. */
export function mentionedNames({ task }: ServiceSpec): ReadonlySet<string> {
  const workload = readWorkload(task);
  const command = workload.kind === "other" ? [] : [...workload.spec.command, ...(containerOf(task)?.args ?? [])];
  const values = workload.settings.env.map((variable) => variable.slice(variable.indexOf("=") + 1));
  const text = [...values, ...command].join(" ").toLowerCase();
  return new Set(text.match(/(?<=^|[\s=@,;"']|\/\/)[\w-]+(?=$|[\s:/,;"'])/g));
}
