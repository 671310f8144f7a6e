import type { GenericResource } from "../../api/generated/docker/swarmkit/v1/types.js";

/** Tells a task what was reserved for it, as Docker's own agent does: `DOCKER_RESOURCE_GPU=UUID1,UUID2`. */
export function genericResourceEnv(resources: readonly GenericResource[]): readonly string[] {
  const values = new Map<string, string[]>();
  for (const { resource } of resources) {
    if (!resource) continue;
    const { kind, value } = resource.value;
    values.set(kind, [...(values.get(kind) ?? []), String(value)]);
  }
  return [...values].map(([kind, list]) => `DOCKER_RESOURCE_${kind.toUpperCase()}=${list.join(",")}`);
}
