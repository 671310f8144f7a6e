/** Finds what a Compose file does to the services, by comparing the project with and without it. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { StackPlan } from "../../rollout/plan/plan.js";
import { differingFields } from "../../rollout/plan/service-fields.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { fieldsOfStack } from "./unset-variables.js";

/** What becomes of a service without the file. `service` is its full name, and `fields` has no values. */
export interface FileEffect {
  readonly service: string;
  readonly kind: "changed" | "added" | "left-out";
  readonly fields: readonly string[];
}

const BUILD = "build";

export function fileEffects(withFile: Stack, without: Stack): readonly FileEffect[] {
  const [before, after] = [fieldsOfStack(withFile), fieldsOfStack(without)];
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((service): FileEffect | [] => {
    const [one, other] = [withFile, without].map(({ services }) => services.find((it) => nameOf(it) === service));
    if (!one || !other) return { service, kind: one ? "left-out" : "added", fields: [] };
    const fields = [
      ...differingFields(before.get(service)!, after.get(service)!),
      ...(isDeepStrictEqual(one.build, other.build) ? [] : [BUILD]),
      ...changedNetworks(one, withFile, without),
    ];
    return fields.length > 0 ? { service, kind: "changed", fields: [...new Set(fields)] } : [];
  });
}

/** Keeps the effects that a deployment would have. It leaves a running service that is not in its files alone. */
export function plannedEffects(
  effects: readonly FileEffect[],
  { services, orphans }: StackPlan,
  { isWhole, prunes }: { readonly isWhole: boolean; readonly prunes: boolean },
  deployed: readonly string[],
): readonly FileEffect[] {
  return effects.filter(({ service, kind, fields }) => {
    if (kind === "left-out")
      return deployed.includes(service) ? prunes && orphans.some(({ name }) => name === service) : isWhole;
    const action = services.find(({ name }) => name === service)?.action;
    // The plan is made before the builds.
    return action !== undefined && (action !== "keep" || fields.includes(BUILD));
  });
}

/** A file may make a network `internal`, and change no key of a service. */
function changedNetworks({ spec }: StackService, one: Stack, other: Stack): readonly string[] {
  const find = ({ networks }: Stack, name: string) => networks.find((it) => it.annotations?.name === name);
  return (spec.task?.networks ?? []).flatMap(({ target }) =>
    isDeepStrictEqual(find(one, target), find(other, target)) ? [] : `network ${target}`,
  );
}
