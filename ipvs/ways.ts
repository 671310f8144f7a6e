/**
 * Describes the frontends of services, their virtual addresses and published ports, as plain data. The wanted state (from services)
 * and the actual one (from the kernel's rules) have the same form.
 */
import type { VirtualService } from "./load-balancer.js";
import { portKey } from "./published-port.js";

/** The virtual addresses and published ports of one namespace, with the services that they map to. */
export interface Ways {
  /** The mark of the service behind each virtual address that takes new connections. */
  readonly virtualServices: ReadonlyMap<string, number>;
  /** The mark of the service behind each published port (`tcp/80`) that takes new connections. */
  readonly publishedServices: ReadonlyMap<string, number>;
  /** All virtual addresses. A packet for one of them that reaches the namespace itself without being translated is refused. */
  readonly virtualAddresses: ReadonlySet<string>;
  /** Published ports of services without a destination for new connections. */
  readonly refusedPorts: ReadonlySet<string>;
}

/** Whether any destination of the service takes new connections. */
export function isCallable(service: VirtualService): boolean {
  return service.destinations.some(({ weight }) => weight > 0);
}

export function wantedWays(services: readonly VirtualService[]): Ways {
  const virtualServices = new Map<string, number>();
  const publishedServices = new Map<string, number>();
  const virtualAddresses = new Set<string>();
  const refusedPorts = new Set<string>();
  for (const service of services) {
    const { mark, virtual, published } = service;
    const callable = isCallable(service);
    if (virtual) {
      virtualAddresses.add(virtual.address);
      if (callable) virtualServices.set(virtual.address, mark);
    }
    for (const port of published) {
      if (callable) publishedServices.set(portKey(port), mark);
      else refusedPorts.add(portKey(port));
    }
  }
  return { virtualServices, publishedServices, virtualAddresses, refusedPorts };
}

/** Joins the entries of both address families, which have no keys in common. */
export function joinWays(one: Ways, other: Ways): Ways {
  return {
    virtualServices: new Map([...one.virtualServices, ...other.virtualServices]),
    publishedServices: new Map([...one.publishedServices, ...other.publishedServices]),
    virtualAddresses: new Set([...one.virtualAddresses, ...other.virtualAddresses]),
    refusedPorts: new Set([...one.refusedPorts, ...other.refusedPorts]),
  };
}

export const NO_WAYS: Ways = wantedWays([]);
