/** Turns the plan that a client has shown into the `DeploymentPlan` that it submits. The module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { DeploymentPlan, type PlannedService, type StackChange } from "../../api/generated/tswarm/v1/deployments.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { forced } from "../../model/service-spec.js";
import { runsToCompletion } from "../../model/stacks/runs-once.js";
import { obsoleteObjects } from "../clean-up.js";
import type { LiveObjects } from "./live-stack.js";
import type { ServicePlan, StackPlan } from "./plan.js";
import { namingOf, type References, referencesOf, withIds } from "./references.js";
import { mergedSpec } from "./service-change.js";
import type { ObjectNaming } from "./service-fields.js";

export interface DeploymentSettings
  extends Partial<
    Pick<
      DeploymentPlan,
      | "origin"
      | "skipped"
      | "prunes"
      | "detach"
      | "rollsBack"
      | "isDefaultUndo"
      | "endsHolds"
      | "ignoresBudget"
      | "retries"
      | "verifyMs"
      | "timeoutMs"
      | "addedMs"
    >
  > {
  /** Whether services start without those that they depend on. */
  readonly ignoreOrder?: boolean;
}

/** @param prepared the networks, secrets and configs that were created or changed for the plan */
export function deploymentOfFiles(
  plan: StackPlan,
  live: LiveObjects,
  prepared: readonly StackChange[],
  settings: DeploymentSettings,
): DeploymentPlan {
  const createdIds = new Map(prepared.map(({ kind, name, id }) => [`${kind} ${name}`, id]));
  const references = referencesOf(plan.payloads, live, createdIds);
  const naming = namingOf(live);
  const orphans = new Set(settings.prunes ? plan.orphans.map(({ id }) => id) : []);
  return {
    ...deploymentOf(plan, (one) => specWithIds(one, references, naming), settings),
    prepared,
    removals: live.services.filter(({ id }) => orphans.has(id)),
    obsolete: obsoleteObjects(plan, live, settings.prunes ?? false).map((one) => ({ ...one, action: "removed" })),
  };
}

export function specWithIds({ wanted, live }: ServicePlan, references: References, naming: ObjectNaming): ServiceSpec {
  const spec = withIds(wanted.spec, references);
  if (!live?.spec) return spec;
  const merged = mergedSpec(live.spec, spec, naming, !wanted.hasReplicas);
  return wanted.isForced ? forced(merged) : merged;
}

/** @param specOf returns the specification to write, with the ids of what it uses */
export function deploymentOf(
  { stack, services, handovers = [] }: Pick<StackPlan, "stack" | "services" | "handovers">,
  specOf: (service: ServicePlan) => ServiceSpec,
  { ignoreOrder, ...settings }: DeploymentSettings,
): DeploymentPlan {
  const dependencies = services.flatMap(({ wanted }) => wanted.dependsOn);
  const awaited = new Set(dependencies.flatMap(({ service, condition }) => (condition === "completed" ? service : [])));
  // Only an undo needs the previous specification.
  const seen = (live: Service): Service => ({
    ...live,
    endpoint: undefined,
    ...(!settings.rollsBack && { previousSpec: undefined }),
  });
  const planned = (service: ServicePlan): PlannedService => {
    const { name, wanted, live, action, changes, images } = service;
    return {
      name,
      key: wanted.name,
      before: live && seen(live),
      spec: action === "keep" ? undefined : specOf(service),
      hasReplicas: wanted.hasReplicas,
      dependsOn: ignoreOrder ? [] : wanted.dependsOn,
      resolve: images?.resolve ?? ResolveImages.WHEN_NEW,
      runsOnce: runsToCompletion(wanted.spec, awaited.has(wanted.name)),
      isResized: changes.some(({ part }) => part === "resources" || part === "mode"),
      ...(wanted.buildKey && wanted.source !== "pull" && { isBuilt: true }),
    };
  };
  return { ...DeploymentPlan.fromPartial({ ...settings, stack }), services: services.map(planned), handovers };
}
