/**
 * COMPAT(0.6.0): its `tsctl up` does not know what a project has from its defaults, nor the pins of single files, and
 * plans to remove both. The leader puts them back into such a plan. The module is pure.
 */
import { isDeepStrictEqual } from "node:util";
import { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateConfig_UpdateOrder as Order, Placement } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { DeploymentPlan, PlannedService } from "../../../../api/generated/tswarm/v1/deployments.js";
import { ResolveImages } from "../../../../api/generated/tswarm/v1/service_images.js";
import { isNodeConstraint } from "../../../../model/constraint.js";
import { namesGateway } from "../../../../model/network/extra-hosts.js";
import { DEFAULT_UPDATE } from "../../../../model/policy-defaults.js";
import { isJob, serviceNetworks } from "../../../../model/service-spec.js";
import { hasComposeMeaning } from "../../../../model/stacks/compose-meaning.js";
import { DEFAULTS_LABEL, hasNewDefaults, NEW_DEFAULTS } from "../../../../model/stacks/project-defaults.js";
import { mountAt } from "../../../../model/stacks/project-files.js";
import { PIN_LABEL, pinnedTargets } from "../../../../model/volumes/volume-directories.js";
import { tasksAtOnce } from "../../../../model/volumes/volume-use.js";
import { containerOf, mountsOf, readWorkload } from "../../../../model/workload.js";

/** @param hostNetworkId the id of the network `host` */
export function withKeptSettings(plan: DeploymentPlan, hostNetworkId: string | undefined): DeploymentPlan {
  if (plan.origin?.restores) return plan;
  const isNew = plan.services.some(({ before }) => hasNewDefaults(before?.spec));
  const amend = (service: PlannedService): PlannedService => {
    const [asked, before] = [service.spec, service.before?.spec];
    if (!asked || !before || !hasComposeMeaning(asked.annotations?.labels)) return service;
    let spec = withFilePins(asked, before);
    if (isNew) spec = withOverlap(withHost(spec, before, hostNetworkId), before);
    if (hasNewDefaults(before) && !hasNewDefaults(spec) && !isJob(spec))
      spec = withLabel(spec, DEFAULTS_LABEL, NEW_DEFAULTS);
    // An equal specification is still written if its tags stand for other images now.
    const isUnchanged = spec !== asked && service.resolve !== ResolveImages.ALWAYS && isSame(spec, before);
    return { ...service, spec: isUnchanged ? undefined : spec };
  };
  return { ...plan, services: plan.services.map(amend) };
}

/** That client keeps the tasks with a file by a constraint, and backups cover only what is pinned. */
function withFilePins(spec: ServiceSpec, before: ServiceSpec): ServiceSpec {
  if (!constraintsOf(spec).some(isNodeConstraint)) return spec;
  const pinned = pinnedTargets(spec.annotations);
  const sourceIn = (one: ServiceSpec, target: string) => mountAt(mountsOf(one), target)?.source;
  const lost = pinnedTargets(before.annotations).filter(
    (target) => !pinned.includes(target) && sourceIn(spec, target) === sourceIn(before, target),
  );
  return lost.length > 0 ? withLabel(spec, PIN_LABEL, [...pinned, ...lost].sort().join(",")) : spec;
}

/** A service that depends on its host stays there, unless its file now places it differently. */
function withHost(spec: ServiceSpec, before: ServiceSpec, hostNetworkId: string | undefined): ServiceSpec {
  const needsHost =
    serviceNetworks(spec).some(({ target }) => target === hostNetworkId) ||
    readWorkload(spec.task).settings.hosts.some(namesGateway);
  const constraints = constraintsOf(before);
  const ofFile = constraints.filter((one) => !isNodeConstraint(one));
  const isLost = ofFile.length < constraints.length && isDeepStrictEqual(constraintsOf(spec), ofFile);
  if (!needsHost || !isLost || (tasksAtOnce(spec) ?? Number.POSITIVE_INFINITY) > 1) return spec;
  const placement = Placement.fromPartial({ ...spec.task!.placement, constraints: [...constraints] });
  return { ...spec, task: { ...spec.task!, placement } };
}

/** Any other change than of the image or the environment may be a reason why two tasks cannot run at once. */
function withOverlap(spec: ServiceSpec, before: ServiceSpec): ServiceSpec {
  const [container, earlier] = [containerOf(spec.task), containerOf(before.task)];
  const update = { ...DEFAULT_UPDATE, order: Order.START_FIRST };
  if (spec.update || !container || !earlier) return spec;
  const { image, env, pullOptions } = earlier;
  const task = {
    ...spec.task!,
    runtime: { $case: "container" as const, value: { ...container, image, env, pullOptions } },
  };
  return isSame({ ...spec, annotations: before.annotations, task, update }, before) ? { ...spec, update } : spec;
}

function constraintsOf({ task }: ServiceSpec): readonly string[] {
  return task?.placement?.constraints ?? [];
}

function withLabel(spec: ServiceSpec, name: string, value: string): ServiceSpec {
  return { ...spec, annotations: { ...spec.annotations!, labels: { ...spec.annotations!.labels, [name]: value } } };
}

/** Compares them as they would be stored, where an absent key is the same as an undefined one. */
function isSame(one: ServiceSpec, other: ServiceSpec): boolean {
  return isDeepStrictEqual(ServiceSpec.fromPartial(one), ServiceSpec.fromPartial(other));
}
