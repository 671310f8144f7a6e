/** Reads `network_mode: service:…`, and joins such services with those whose networks they use. */
import { isDeepStrictEqual } from "node:util";
import { Placement } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ownerName } from "../../model/sidecars.js";
import type { StackService } from "../../rollout/stack.js";
import type { Field } from "./field.js";

/** Returns the name in the file of the service whose network a service uses. */
export function ownerKey(service: Field): string | undefined {
  return /^service:(.*)$/.exec(service.textOf("network_mode"))?.[1];
}

/**
 * Makes each sidecar depend on its owner, and gives the services of one sandbox the constraints of all. The owner is created first, and would
 * otherwise pin its volumes to a node that the sidecar cannot use.
 * @param section the services in the file
 * @throws StackFileError
 */
export function withSidecars(services: readonly StackService[], section: Field): readonly StackService[] {
  const sandboxOf = ({ spec }: StackService) => ownerName(spec.task) ?? spec.annotations?.name;
  const groups = Map.groupBy(services, sandboxOf);
  return services.map((service) => {
    const group = groups.get(sandboxOf(service))!;
    const joined = group.length > 1 ? withConstraintsOf(group, service) : service;
    if (ownerName(service.spec.task) === undefined) return joined;
    const written = section.child(service.name)!;
    const key = ownerKey(written);
    const field = written.get("network_mode")!;
    // A label that is written out is checked by the managers.
    if (key === undefined) return joined;
    const owner = services.find(({ name }) => name === key);
    if (!owner) throw field.wrong("names a service that is not deployed; enable that service's profile");
    if (ownerName(owner.spec.task) !== undefined)
      throw field.wrong(
        'names a service without a network of its own, since that service also has "network_mode: service:…"; name the service that has the network',
      );
    if (!isDeepStrictEqual(owner.spec.mode, service.spec.mode)) {
      throw field.wrong(`needs the same mode and number of replicas as ${key}`);
    }
    if (service.dependsOn.some((one) => one.service === key)) return joined;
    return { ...joined, dependsOn: [...service.dependsOn, { service: key, condition: "started", isOptional: false }] };
  });
}

function withConstraintsOf(group: readonly StackService[], service: StackService): StackService {
  const constraints = [...new Set([service, ...group].flatMap(({ spec }) => spec.task?.placement?.constraints ?? []))];
  if (constraints.length === 0) return service;
  const task = service.spec.task!;
  const placement = { ...(task.placement ?? Placement.fromPartial({})), constraints };
  return { ...service, spec: { ...service.spec, task: { ...task, placement } } };
}
