/** Puts the services of a stack in the order of `depends_on`. The module is pure. */
import { ClientError } from "../../client/failure.js";
import type { StackService } from "../stack.js";

/** Returns the services, each after those that it depends on, and otherwise as they were. @throws ClientError when they depend on each other */
export function inStartOrder(services: readonly StackService[]): readonly StackService[] {
  const byName = new Map(services.map((service) => [service.name, service]));
  const ordered = new Set<StackService>();
  const visit = (service: StackService, path: readonly string[]): void => {
    if (ordered.has(service)) return;
    const at = path.indexOf(service.name);
    if (at >= 0) {
      const cycle = [...path.slice(at), service.name].join(" → ");
      throw new ClientError(`depends_on leads in a circle, so that none of these services can start first: ${cycle}`);
    }
    for (const { service: name } of service.dependsOn) {
      const first = byName.get(name);
      if (first) visit(first, [...path, service.name]);
    }
    ordered.add(service);
  };
  for (const service of services) visit(service, []);
  return [...ordered];
}
