/** Reads the mode and the networks of a service from its specification. */
import type { Network } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import {
  type NetworkAttachmentConfig,
  PortConfig_PublishMode as PublishMode,
} from "../api/generated/docker/swarmkit/v1/types.js";

/** Returns whether a service is a job, whose tasks are meant to complete. */
export function isJob(spec: ServiceSpec | undefined): boolean {
  return spec?.mode?.$case === "replicatedJob" || spec?.mode?.$case === "globalJob";
}

/** Returns the networks of a service. Old clients name them in the service's specification, newer ones in that of its tasks, which wins. */
export function serviceNetworks(spec: ServiceSpec | undefined): readonly NetworkAttachmentConfig[] {
  const ofTasks = spec?.task?.networks ?? [];
  return ofTasks.length > 0 ? ofTasks : (spec?.networks ?? []);
}

/** Returns whether the tasks of a service are on internal networks alone, so that they have no external connectivity. */
export function isInternalOnly(spec: ServiceSpec | undefined, networks: readonly Network[]): boolean {
  // A port in ingress mode brings the tasks to the ingress network, which is not internal.
  if (spec?.endpoint?.ports.some(({ publishMode }) => publishMode === PublishMode.INGRESS)) return false;
  const own = serviceNetworks(spec);
  return own.length > 0 && own.every(({ target }) => networks.find(({ id }) => id === target)?.spec?.internal);
}

/** Returns how many tasks the service is to have; undefined when that follows from the nodes. */
export function wantedTasks({ mode }: ServiceSpec): number | undefined {
  switch (mode?.$case) {
    case "replicated":
      return mode.value.replicas;
    case "replicatedJob":
      return Math.min(mode.value.totalCompletions, mode.value.maxConcurrent || mode.value.totalCompletions);
    default:
      return undefined;
  }
}

/** Returns a specification that replaces the tasks of an otherwise equal one. */
export function forced(spec: ServiceSpec): ServiceSpec {
  return { ...spec, task: { ...spec.task!, forceUpdate: spec.task!.forceUpdate + 1 } };
}
