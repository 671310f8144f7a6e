/** Observes which variables a checkout has no value for, and which settings depend on them. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import { attempt } from "../../async/attempt.js";
import { VARIABLES_LABEL } from "../../model/stacks/compose-meaning.js";
import { StackFileError } from "../compose/node.js";
import type { StackRequest } from "../compose/request.js";
import { VariableUses, withValue } from "../deploy/variable-uses.js";
import type { MissingVariable } from "./compare.js";
import { type Intent, readSettings, type Settings } from "./settings.js";
import { dependentSettings, narrowDown } from "./variable-trials.js";

/** Returns the names that were set when `up` last changed a service. */
export function variablesOf({ spec }: Pick<Service, "spec">): readonly string[] {
  return spec?.annotations?.labels[VARIABLES_LABEL]?.split(",") ?? [];
}

/** Returns the names that have had a value. A project of 0.5.0 has them only in the labels of its services. */
export function knownVariables(
  recorded: DeployedCheckout | undefined,
  services: readonly Service[],
): readonly string[] {
  if (recorded && recorded.files.length + recorded.variableNames.length > 0) return recorded.variableNames;
  return [...new Set(services.flatMap(variablesOf))].sort();
}

/** @param known the variables that have had a value; undefined if any may have had one */
export function missingInSettings(
  given: StackRequest,
  uses: VariableUses,
  known: readonly string[] | undefined,
  { services }: Intent,
): readonly MissingVariable[] {
  const request = { ...given, readsBuilds: false };
  const changes = [...services.values()];
  const updates = changes.some(({ fields }) => fields.length > 0);
  const matters = (settings: Settings): boolean =>
    [...settings].some(([name, fields]) => services.get(name)?.fields.some((field) => fields.includes(field)));
  if (uses.missing.size === 0 || !(updates || changes.some(({ isNew }) => isNew))) return [];
  const written = readSettings(request);
  let names: readonly string[] = [...uses.missing].filter((name) => known?.includes(name));
  if (!known && updates) names = narrowDown(request, written, [...uses.missing], matters);

  const empty = [...(updates ? uses.empty : [])].map((name): MissingVariable => {
    const requestWith = (value: string): StackRequest => ({
      ...request,
      whenUnset: (one) => (one === name ? value : undefined),
    });
    return { name, use: "empty", settings: dependentSettings(written, requestWith) };
  });
  const others = names.map((name): MissingVariable => {
    return { name, use: "setting", settings: dependentSettings(written, (value) => withValue(request, [name], value)) };
  });
  return [...empty, ...others];
}

/** @param known the variables that have had a value */
export function missingInImages(given: StackRequest, known: readonly string[]): readonly MissingVariable[] {
  const request = { ...given, imagesOnly: true };
  const uses = new VariableUses();
  const written = known.length > 0 && attempt(() => readSettings({ ...request, whenUsed: uses.note }), StackFileError);
  if (!written) return [];
  return [...uses.missing.intersection(new Set(known))].map((name) => {
    const settings = dependentSettings(written, (value) => withValue(request, [name], value));
    return { name, use: "image", settings: settings ?? new Map() };
  });
}
