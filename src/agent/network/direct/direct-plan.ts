/**
 * Decides which TCP connections of a published service the host sends straight to its own tasks, over the gateway
 * bridge. The ingress sandbox balances the others. The module is pure.
 */
import type { VirtualService } from "../../../../ipvs/load-balancer.js";
import { slotsOf } from "../../../../ipvs/slots.js";
import type { LocalTask } from "../local-task.js";

/** Why connections to a task on this node pass the ingress sandbox. */
export type Detour =
  | "switched-off"
  | "short-timeout"
  | "no-nftables"
  | "ipvs"
  | "source-nat"
  | "host-rules"
  | "no-gateway"
  | "lan"
  | "administered"
  | "port-clash"
  | "other-ports";

/** The tasks of a service on this node, by their ingress addresses. */
export interface DirectTasks {
  /** Those that get new connections on the direct path, with their gateway addresses. */
  readonly direct: ReadonlyMap<string, string>;
  /** Those to which the ingress sandbox has never sent a TCP connection. It need not search for any when they go. */
  readonly neverBalanced: ReadonlySet<string>;
}

type Backends = Pick<VirtualService, "destinations" | "algorithm">;

/** The suffix of the id of the service that balances a row's other protocols, while its TCP ports have a direct path. */
export const NOT_TCP = "/not-tcp";

/** Returns why a task cannot take connections to its published ports over the gateway bridge. */
export function taskDetour(task: LocalTask, hasGateway: boolean): Detour | undefined {
  // The routes and rules of such sandboxes are not all ours.
  if (task.lan) return "lan";
  if (task.administersNetwork || task.shared) return "administered";
  if (!hasGateway) return "no-gateway";
  // Its sandbox could not tell the clients of the two ports apart.
  const ofHost = new Set(task.hostPorts.flatMap(({ protocol, targetPort }) => (protocol === "tcp" ? targetPort : [])));
  const clashes = task.ingressPorts.some(
    ({ protocol, publishedPort }) => protocol === "tcp" && ofHost.has(publishedPort),
  );
  return clashes ? "port-clash" : undefined;
}

/**
 * Returns the host's slots, each with the gateway address of a task, or empty for the ingress sandbox. With round robin
 * the host takes k of n connections for its k tasks. With source hash it has the same slots as every ingress sandbox.
 * @param direct the gateway addresses of the tasks that take new connections on this path, by their ingress addresses
 */
export function directSlots(service: Backends, direct: ReadonlyMap<string, string>): readonly (string | undefined)[] {
  if (service.algorithm === "source-hash") return slotsOf(service).map((address) => direct.get(address));
  const slots = service.destinations.flatMap(({ weight }): (string | undefined)[] => (weight > 0 ? [undefined] : []));
  for (const [at, address] of [...direct.values()].entries())
    slots[Math.floor((at * slots.length) / direct.size)] = address;
  return slots;
}

/** Returns whether the ingress sandbox gets the connections that the host leaves, and so must not use the direct tasks. */
export function isSplit(service: Backends, direct: ReadonlyMap<string, string>): boolean {
  // A hash that the host has passed on selects one of the others there too.
  if (direct.size === 0 || service.algorithm === "source-hash") return false;
  return service.destinations.some(({ address, weight }) => weight > 0 && !direct.has(address));
}

/**
 * Returns what the ingress sandbox balances of a service whose direct tasks have had their share at the host. Other
 * protocols than TCP still go to all tasks, so they become a second service.
 * @param markOf returns the mark for the id of that service
 */
export function withoutDirect(
  service: VirtualService,
  { direct, neverBalanced }: DirectTasks,
  markOf: (id: string) => number,
): readonly VirtualService[] {
  const spares = isSplit(service, direct) ? direct : undefined;
  if (!spares && neverBalanced.size === 0) return [service];
  const destinations = service.destinations
    .filter(({ address }) => !neverBalanced.has(address))
    .map((one) => (spares?.has(one.address) ? { ...one, weight: 0, isSpare: true } : one));
  const others = service.published.filter(({ protocol }) => protocol !== "tcp");
  if (others.length === 0) return [{ ...service, destinations }];
  const id = service.id + NOT_TCP;
  return [
    { ...service, published: service.published.filter(({ protocol }) => protocol === "tcp"), destinations },
    { ...service, id, mark: markOf(id), published: others },
  ];
}
