/** Predicts which tasks get no address once services have all their tasks. The module is pure. */

import type { Network, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { nodeMatches, parseConstraints } from "../../model/constraint.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { DEFAULT_SUBNET_LENGTH } from "../../model/network/address.js";
import { largerNetworkAdvice } from "../../model/network/address-pressure.js";
import { subnetOf } from "../../model/network/address-use.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { wantedTasks } from "../../model/service-spec.js";
import { counted } from "../../model/text/format.js";
import type { StoreReader } from "../../store/tables.js";
import { isNodeLost } from "../task-rules/task-life.js";
import { heldAddresses } from "./address-use.js";
import { taskNetworkIds, virtualIpNetworkIds } from "./wanted-endpoint.js";

export interface AddressShortage {
  readonly service: Service;
  /** How many of its tasks get no address. */
  readonly tasks: number;
  readonly reason: string;
}

/** The network's own address, its gateway and its broadcast address. */
const RESERVED_ADDRESSES = 3;

/** @param services in their planned form; the first get their addresses first @param removedIds services whose addresses become free */
export function addressShortages(
  read: StoreReader,
  services: readonly Service[],
  removedIds: readonly string[] = [],
): readonly AddressShortage[] {
  const held = heldAddresses(read, new Set([...services.map(({ id }) => id), ...removedIds]));
  const ingressId = read.all("network").find(({ spec }) => spec?.ingress)?.id;
  const overlays = (ids: readonly string[]) =>
    [...new Set(ids)]
      .flatMap((id) => read.get("network", id) ?? [])
      .filter((one) => nodeLocalDriver(one) === undefined);
  const free = new Map<Network, number>();
  const freeOn = (network: Network) =>
    getOrAdd(free, network, () => capacityOf(read, network) - (held.get(network.id)?.[4] ?? 0));
  const take = (networks: readonly Network[], count: number) => {
    for (const network of networks) free.set(network, Math.max(0, freeOn(network) - count));
  };
  for (const service of services) take(overlays(virtualIpNetworkIds(service, ingressId)), 1);
  return services.flatMap((service) => {
    const networks = overlays(plannedNetworkIds(service, ingressId));
    const wanted = taskCount(read, service);
    const tooSmall = networks.filter((network) => freeOn(network) < wanted);
    const rooms = tooSmall.map((one) => `network ${one.spec?.annotations?.name} has room for ${freeOn(one)}`);
    const tasks = wanted - Math.min(wanted, ...tooSmall.map(freeOn));
    take(networks, wanted - tasks);
    const advice = largerNetworkAdvice(tooSmall.every(({ id }) => id === ingressId));
    const reason = `${tasks} of ${counted(wanted, "task")} would get no address (${rooms.join(", ")}): ${advice}`;
    return tasks > 0 ? { service, tasks, reason } : [];
  });
}

/** The ids of the networks on which each task of a service gets an address. */
export function plannedNetworkIds(service: Service, ingressId: string | undefined): readonly string[] {
  const forRoutes = ingressId && serviceRouting(service.spec)?.target ? [ingressId] : [];
  return [...new Set([...taskNetworkIds(service, ingressId), ...forRoutes])];
}

/** Counts the IPv4 addresses that a network gives out, also before it has its subnet. */
export function capacityOf(read: StoreReader, { ipam, spec }: Network): number {
  const sizes = ((ipam ?? spec?.ipam)?.configs ?? []).flatMap((config) => {
    const subnet = subnetOf(config);
    return subnet?.range.family === 4 ? subnet.size - Number(config.gateway === "" && config.range === "") : [];
  });
  if (sizes.length > 0) return sizes.reduce((sum, size) => sum + size);
  return 2 ** (32 - (read.all("cluster")[0]?.subnetSize || DEFAULT_SUBNET_LENGTH)) - RESERVED_ADDRESSES;
}

export function taskCount(read: StoreReader, { spec }: Service): number {
  const replicas = spec && wantedTasks(spec);
  if (replicas !== undefined) return replicas;
  const constraints = parseConstraints(spec?.task?.placement?.constraints ?? []);
  return read.all("node").filter((node) => !isNodeLost(node) && nodeMatches(constraints, node)).length;
}
