/** Determines which ports and virtual IPs a service needs, and whether it has them. The functions are pure. */
import { isDeepStrictEqual } from "node:util";
import type { Endpoint, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { EndpointSpec_ResolutionMode as Mode } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { referencedNetworks } from "../../store/tables.js";
import { isAllocated } from "./published-ports.js";

/** Whether the service is reached through the ingress network. */
export function publishesOnIngress(service: Service): boolean {
  return (service.spec?.endpoint?.ports ?? []).some(isAllocated);
}

/** The ids of the networks that the service's tasks are on, the ingress network first. HTTP routes add that network to tasks, not to the service. */
export function taskNetworkIds(service: Service, ingressId: string | undefined): readonly string[] {
  const own = referencedNetworks(service);
  return publishesOnIngress(service) && ingressId !== undefined
    ? [ingressId, ...own.filter((id) => id !== ingressId)]
    : own;
}

/**
 * The ids of the networks on which the service has a virtual IP.
 * @param localIds the ids of the networks that are local to the nodes, which have none
 */
export function virtualIpNetworkIds(
  service: Service,
  ingressId: string | undefined,
  localIds: ReadonlySet<string> = new Set(),
): readonly string[] {
  const mode = service.spec?.endpoint?.mode ?? Mode.VIP;
  return mode === Mode.VIP ? taskNetworkIds(service, ingressId).filter((id) => !localIds.has(id)) : [];
}

/** Whether the service has the ports and virtual IPs that its specification asks for. */
export function isEndpointComplete(
  service: Service,
  ingressId: string | undefined,
  localIds: ReadonlySet<string> = new Set(),
): boolean {
  const { endpoint } = service;
  if (!endpoint || (publishesOnIngress(service) && ingressId === undefined)) return false;
  // A service that 0.3.0 stored still has its ports after a return to a specification without an endpoint.
  if (!endpoint.spec && endpoint.ports.length > 0) return false;
  const wanted = [...virtualIpNetworkIds(service, ingressId, localIds)].sort();
  // On a network of both families, the service has a virtual IP of each.
  const present = [...new Set(endpoint.virtualIps.map(({ networkId }) => networkId))].sort();
  return wanted.join() === present.join() && isDeepStrictEqual(endpoint.spec, service.spec?.endpoint);
}

/**
 * Returns the endpoint of a service that needs no virtual IP and no port of the cluster. It can be written with the service itself, which spares a second
 * write. @returns undefined when the allocator has to choose something
 */
export function endpointWithoutChoice(service: Service): Endpoint | undefined {
  const spec = service.spec?.endpoint;
  const needsAddress = virtualIpNetworkIds(service, undefined, NO_NETWORKS).length > 0;
  return needsAddress || publishesOnIngress(service) ? undefined : { spec, ports: spec?.ports ?? [], virtualIps: [] };
}

const NO_NETWORKS: ReadonlySet<string> = new Set();
