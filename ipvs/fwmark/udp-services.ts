/**
 * Gives UDP an IPVS service of its own, beside that for the other protocols. All functions are pure.
 *
 * IPVS forgets a flow only when its destination is removed. A draining destination has to stay for its TCP connections, so a
 * UDP client that never pauses would stay with it to its end. From the service for UDP it can be removed at once.
 */
import { type Frontends, hasActiveDestination, mergeFrontends, wantedFrontends } from "../frontends.js";
import { drains, MARK_MAX, MARK_MIN, type VirtualService } from "../load-balancer.js";

/**
 * What is added to a service's mark for UDP. It is a round decimal number, because ipvsadm prints marks so: `FWM 100000256`
 * belongs to `FWM 256`. The sum stays below the bit 0x40000000, which marks return paths.
 */
export const UDP_MARK_OFFSET = 100_000_000;

/** Frontends in which published UDP ports have the marks of the services for UDP. */
export interface MarkedFrontends extends Frontends {
  /** The mark for UDP of each virtual address that takes new connections. */
  readonly udpServices?: ReadonlyMap<string, number>;
}

export function isUdpMark(mark: number): boolean {
  return mark >= UDP_MARK_OFFSET + MARK_MIN && mark <= UDP_MARK_OFFSET + MARK_MAX;
}

/** The services for UDP: one for each service that has a virtual address, which takes every protocol, or a published UDP port. */
export function udpServicesOf(services: readonly VirtualService[]): VirtualService[] {
  return services.flatMap((service) => {
    const published = service.published.filter(({ protocol }) => protocol === "udp");
    if (!service.virtual && published.length === 0) return [];
    // While all destinations drain, flows have nowhere else to go.
    const isMoving = hasActiveDestination(service) && service.destinations.some(drains);
    const destinations = isMoving ? service.destinations.filter((one) => !drains(one)) : service.destinations;
    return [{ ...service, mark: service.mark + UDP_MARK_OFFSET, published, destinations }];
  });
}

/** All services that IPVS needs for the wanted ones. */
export function withUdpServices(services: readonly VirtualService[]): readonly VirtualService[] {
  return [...services, ...udpServicesOf(services)];
}

export function markedFrontends(services: readonly VirtualService[]): MarkedFrontends {
  const all = wantedFrontends(services);
  const udp = wantedFrontends(udpServicesOf(services));
  const publishedServices = new Map([...all.publishedServices, ...udp.publishedServices]);
  return { ...all, publishedServices, udpServices: udp.virtualServices };
}

/** Joins the entries of both address families. */
export function mergeMarked(one: MarkedFrontends, other: MarkedFrontends): MarkedFrontends {
  const udpServices = new Map([...(one.udpServices ?? []), ...(other.udpServices ?? [])]);
  return { ...mergeFrontends(one, other), udpServices };
}
