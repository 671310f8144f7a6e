/**
 * Finds the values of running services that a deployment would change because a variable is not set. A field depends on a variable if it differs
 * when the files are read again with some value for it. That holds wherever the variable stands: in a secret, in a volume's name, in `.env`.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { attempt } from "../../async/attempt.js";
import { PRE_START_LABEL, stepsOf } from "../../model/hooks/pre-start.js";
import { pushedName } from "../../operations/image/short-names.js";
import { type LiveObjects, nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import { routeSecrets } from "../../rollout/plan/payload-versions.js";
import { planDeployment, type StackPlan } from "../../rollout/plan/plan.js";
import { namingOf, referencesOf, withIds } from "../../rollout/plan/references.js";
import {
  differingFields,
  fieldsOf,
  type ObjectNaming,
  PARTS,
  type SpecFields,
} from "../../rollout/plan/service-fields.js";
import { IMAGE_LABEL, type Stack } from "../../rollout/stack.js";
import { StackFileError } from "../compose/node.js";
import { shortList } from "../compose/warnings.js";

export interface UnsetChange {
  readonly variable: string;
  readonly service: string;
  readonly field: string;
}

/** Reads the files again, with a value for one variable. @throws StackFileError */
export type LoadWith = (variable: string, value: string) => Stack;

/** A number or name, a duration, a path, an address and a network mode. One of them is valid nearly anywhere. */
export const TRIAL_VALUES = ["1", "1s", "/1", "127.0.0.1", "host"];
/** A number, port or name that is hardly a default. */
export const RARE_VALUE = "7919";

/** @param asRead the stack as the files have it, if it was changed since */
export function unsetChanges(
  stack: Stack,
  live: LiveObjects,
  unset: readonly string[],
  loadWith: LoadWith,
  asRead = stack,
): readonly UnsetChange[] {
  if (unset.length === 0) return [];
  const changed = changedFields(planDeployment(stack, live, new Map()), live);
  if (changed.length === 0) return [];
  const written = fieldsOfStack(asRead);
  return unset.flatMap((variable) => {
    const depends = dependence(written, (value) => loadWith(variable, value));
    return changed.filter(depends).map((one) => ({ variable, ...one }));
  });
}

/** As {@link unsetChanges}, for services that do not exist: there is nothing to compare with, so each use counts. */
export function unsetUses(
  asRead: Stack,
  services: readonly string[],
  unset: readonly string[],
  loadWith: LoadWith,
): readonly UnsetChange[] {
  if (unset.length === 0 || services.length === 0) return [];
  const written = fieldsOfStack(asRead);
  return unset.flatMap((variable) => {
    const found = dependentFields(written, (value) => loadWith(variable, value));
    return services.flatMap((service) => {
      const all = found ? (found.get(service) ?? []) : ["the settings"];
      // The name of a field, such as a port, may have the value that was tried.
      const own = all.filter((field) => written.get(service)?.has(field));
      return (own.length > 0 ? own : all).map((field) => ({ variable, service, field }));
    });
  });
}

/** Finds the changes that use a default. Files have hundreds of those, so halves of them are ruled out together. */
export function defaultChanges(
  stack: Stack,
  live: LiveObjects,
  defaulted: readonly string[],
  load: (variables: readonly string[], value: string) => Stack,
): readonly UnsetChange[] {
  const changed = defaulted.length > 0 ? changedFields(planDeployment(stack, live, new Map()), live, true) : [];
  if (changed.length === 0) return [];
  const written = fieldsOfStack(stack);
  const search = (names: readonly string[]): readonly UnsetChange[] => {
    const tryWith = (value: string) => attempt(() => fieldsOfStack(load(names, value)), StackFileError);
    const tried = tryWith(RARE_VALUE) ?? tryWith(`/${RARE_VALUE}`);
    const found =
      tried &&
      changed.filter(({ service, field }) => tried.get(service)?.get(field) !== written.get(service)?.get(field));
    if (names.length === 1 || found?.length === 0) return found?.map((one) => ({ variable: names[0]!, ...one })) ?? [];
    const half = names.length >> 1;
    return [...search(names.slice(0, half)), ...search(names.slice(half))];
  };
  return search(defaulted);
}

/** The fields that end with a name of the user's choice, which could be read as an ordinary word. */
const NAMED_FIELD = /^((?:container )?label|secret|config|network) (\S+)$/;

/** Returns a text without values for each variable. @param effect the words between it and its fields */
export function changeTexts(changes: readonly UnsetChange[], effect: string): readonly string[] {
  return [...Map.groupBy(changes, ({ variable }) => variable)].map(([variable, own]) => {
    const fields = shortList(
      own.map(({ service, field }) => `${field.replace(NAMED_FIELD, '$1 "$2"')} of service ${service}`),
    );
    return `the variable ${variable} ${effect} ${fields}`;
  });
}

/** Describes the changes without any value; undefined when there are none. */
export function unsetText(changes: readonly UnsetChange[]): string | undefined {
  const [first] = changes;
  if (!first) return undefined;
  const texts = changeTexts(changes, "is not set, which would change");
  const them = texts.length === 1 ? "it" : "them";
  return `${texts.join("; ")}; set ${them} in the environment or in .env, or set ${first.variable}= if an empty value is intended`;
}

type ServiceField = Omit<UnsetChange, "variable">;

function changedFields(plan: StackPlan, live: LiveObjects, skipsNew = false): readonly ServiceField[] {
  const naming = namingOf(live);
  const references = referencesOf(plan.payloads, live);
  const replaced = plan.payloads.filter(({ action, earlier }) => action === "create" && earlier.length > 0);
  return plan.services.flatMap(({ name, wanted: { spec }, live: present }) => {
    if (!present?.spec || stackOf(present) !== plan.stack) return [];
    const before = writtenFields(present.spec, naming);
    const after = writtenFields(withIds(spec, references), naming);
    // A variable that is only listed, and that the service has never had, stays without a value.
    const fields = differingFields(before, after).filter(
      (field) => before.has(field) || (!skipsNew && after.get(field) !== "unset"),
    );
    const ofRoutes = routeSecrets(plan.stack, spec).filter((one) => replaced.some(({ fileName }) => fileName === one));
    return [...fields, ...ofRoutes.map((one) => `route secret ${one}`)].map((field) => ({ service: name, field }));
  });
}

/** Returns the test whether a field depends on a variable. If no value is valid for it, every field but the image counts. */
function dependence(
  written: ReadonlyMap<string, SpecFields>,
  load: (value: string) => Stack,
): (one: ServiceField) => boolean {
  const found = dependentFields(written, load);
  return ({ service, field }) => (found ? (found.get(service)?.includes(field) ?? false) : field !== "image");
}

/** Returns the fields of each service that depend on a variable; undefined if no value is valid for it. */
function dependentFields(
  written: ReadonlyMap<string, SpecFields>,
  load: (value: string) => Stack,
): ReadonlyMap<string, readonly string[]> | undefined {
  const values = new Set(TRIAL_VALUES);
  let hasLoaded = false;
  for (const value of values) {
    try {
      const tried = fieldsOfStack(load(value));
      const found = new Map([...written].map(([name, own]) => [name, differingFields(own, tried.get(name) ?? own)]));
      if ([...found.values()].some(({ length }) => length > 0)) return found;
      hasLoaded = true;
    } catch (error) {
      if (!(error instanceof StackFileError)) throw error;
      for (const choice of error.choices ?? []) values.add(choice);
    }
  }
  return hasLoaded ? new Map() : undefined;
}

/** Describes the services as the files have them, with the contents of their secrets and configs. */
export function fieldsOfStack({ name, services, secrets, configs }: Stack): ReadonlyMap<string, SpecFields> {
  const payloads = Map.groupBy([...secrets, ...configs], (spec) => nameOf({ spec }));
  const content = (one: string) => [one, ...(payloads.get(one) ?? []).map(({ data }) => data.toString("hex"))].join();
  const naming: ObjectNaming = { network: (one) => one, payload: (_, one) => content(one) };
  return new Map(
    services.map((service) => {
      const ofRoutes = routeSecrets(name, service.spec).map((one) => [`route secret ${one}`, content(one)] as const);
      return [nameOf(service), new Map([...writtenFields(service.spec, naming), ...ofRoutes])];
    }),
  );
}

/** Returns the fields of a service, with its images as they were written: this check comes before they are built and resolved. */
export function writtenFields(spec: ServiceSpec, naming: ObjectNaming): SpecFields {
  const fields = new Map(PARTS.flatMap((part) => [...fieldsOf(part, spec, naming)]));
  fields.set("image", spec.annotations?.labels[IMAGE_LABEL] ?? "");
  fields.delete(`label ${IMAGE_LABEL}`);
  fields.delete(`label ${PRE_START_LABEL}`);
  for (const [at, { image, environment = {}, ...rest }] of stepsOf(spec).entries()) {
    const step = `pre_start[${at}]`;
    if (image) fields.set(`${step} image`, pushedName(image.replace(/@.*/, "")) ?? image);
    for (const [key, value] of Object.entries(rest)) fields.set(`${step} ${key}`, JSON.stringify(value));
    for (const [key, value] of Object.entries(environment)) fields.set(`${step} env ${key}`, value);
  }
  return fields;
}
