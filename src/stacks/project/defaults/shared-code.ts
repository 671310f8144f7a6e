/**
 * Orders the services of a project that run the same code, so that none of them runs a new version before its tables
 * exist, or before the routed one has shown that it works. The module is pure.
 */
import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { PlannedDependency } from "../../../api/generated/tswarm/v1/deployments.js";
import { stepsOf } from "../../../model/hooks/pre-start.js";
import { parseImage } from "../../../model/images/image-reference.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { isJob } from "../../../model/service-spec.js";
import { EXPOSED_LABEL } from "../../../model/stacks/compose-labels.js";
import { isUnfinished, lastConverged } from "../../../model/updates/last-converged.js";
import { containerOf } from "../../../model/workload.js";
import { nameOf } from "../../../rollout/plan/live-stack.js";
import type { ServicePlan, StackPlan } from "../../../rollout/plan/plan.js";
import type { StackService } from "../../../rollout/stack.js";

export function sharesCode(one: StackService, other: StackService): boolean {
  if (one.build && isDeepStrictEqual(one.build, other.build)) return true;
  const [own, others] = [one, other].map(({ spec }) => {
    const image = containerOf(spec.task)?.image;
    return image && (parseImage(image)?.digest ?? image);
  });
  return Boolean(own) && own === others;
}

/** Lists the services that wait for the routed ones unless their tasks listen. Their files name no port. */
export function possibleWorkers({ services }: StackPlan): readonly ServicePlan[] {
  const routed = services.filter((one) => isChanging(one) && one.live && serviceRouting(one.wanted.spec));
  return services.filter(({ action, wanted }) => {
    const { spec } = wanted;
    const hasPort =
      serviceRouting(spec) || spec.endpoint?.ports.length || containerOf(spec.task)?.labels[EXPOSED_LABEL];
    return action !== "keep" && !hasPort && !isJob(spec) && routed.some((one) => sharesCode(wanted, one.wanted));
  });
}

/**
 * @param workers the names in the file of the services that keep running, and listen on no port
 * @returns the dependencies of each service, by its name in the file. None is added against the order of `depends_on`.
 */
export function dependenciesOf(
  { services }: StackPlan,
  workers: readonly string[],
): ReadonlyMap<string, readonly PlannedDependency[]> {
  const all = new Map<string, readonly PlannedDependency[]>(
    services.map(({ wanted }) => [wanted.name, wanted.dependsOn]),
  );
  const waitsFor = (name: string, first: string): boolean => {
    const reached = new Set([name]);
    for (const one of reached) for (const { service } of all.get(one) ?? []) reached.add(service);
    return reached.has(first);
  };
  const add = (first: ServicePlan, condition: string, candidates: readonly ServicePlan[]): void => {
    for (const { wanted } of candidates) {
      if (!sharesCode(wanted, first.wanted) || waitsFor(first.wanted.name, wanted.name)) continue;
      all.set(wanted.name, [...all.get(wanted.name)!, { service: first.wanted.name, condition, isOptional: false }]);
    }
  };
  const written = services.filter(({ action }) => action !== "keep");
  const changing = services.filter(isChanging);
  for (const first of changing.filter(({ wanted }) => stepsOf(wanted.spec).length > 0)) add(first, "migrated", written);
  const waiting = written.filter(({ wanted }) => workers.includes(wanted.name));
  for (const first of changing.filter(({ live, wanted }) => live && serviceRouting(wanted.spec)))
    add(first, "healthy", waiting);
  return all;
}

/**
 * Warns of services that get new code while the pre-start steps of that code are left out.
 * @param whole all services
 */
export function skippedStepsWarnings(
  { services }: StackPlan,
  whole: readonly StackService[],
  deployed: readonly Service[],
): readonly string[] {
  const left = whole.filter(
    ({ name, spec }) => stepsOf(spec).length > 0 && !services.some(({ wanted }) => wanted.name === name),
  );
  const deployedImage = (service: StackService): string | undefined => {
    const live = deployed.find((one) => nameOf(one) === nameOf(service));
    return live && containerOf(lastConverged(live).spec?.task)?.image;
  };
  const imageOf = (text = ""): string => parseImage(text)?.digest ?? text;
  // With --no-build the builds are not read, and each service has its own name for the image that they share.
  const ranOneBuild = (one: StackService, other: StackService): boolean =>
    Boolean(one.buildKey && other.buildKey && deployedImage(one)) &&
    imageOf(deployedImage(one)) === imageOf(deployedImage(other));
  return services.flatMap(({ action, wanted, changes }) => {
    const inFile = whole.find(({ name }) => name === wanted.name)!;
    const hasNewCode = action === "create" || changes.some(({ field }) => field.includes("image"));
    const image = imageOf(containerOf(wanted.spec.task)?.image);
    const sharing = left.filter((one) => sharesCode(inFile, one) || ranOneBuild(inFile, one));
    const owner = hasNewCode && sharing.find((one) => imageOf(deployedImage(one)) !== image);
    if (!owner) return [];
    return `service ${wanted.name} gets new code, but the migrations for that code may not have run; ${wanted.name} shares its image with ${owner.name}, whose pre_start steps run only when ${owner.name} is deployed; to deploy both, run "tsctl up ${owner.name} ${wanted.name}"`;
  });
}

/** An update that is paused or under way gets its turn in this deployment too. */
function isChanging({ action, live }: ServicePlan): boolean {
  return action !== "keep" || isUnfinished(live!);
}
