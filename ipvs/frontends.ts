/**
 * Describes the frontends of services, their virtual addresses and published ports, as plain data. The wanted state (from services)
 * and the actual one (from the kernel's rules) have the same form.
 */

import type { TransportProtocol } from "../netns/packet-filter/rules.js";
import { type Family, familyOfService } from "./family.js";
import type { VirtualService } from "./load-balancer.js";

/**
 * The names of the links to the namespace's networks begin with this. What arrives there for a virtual address is refused: IPVS would carry it to
 * another network, even where forwarding is off. What arrives on any other link, such as a VPN's or an engine's bridge, is balanced.
 */
export const NEIGHBOUR_LINKS = "eth";
/** The same, in a namespace where an engine has taken the names above. */
export const SHARED_NEIGHBOUR_LINKS = "ov";

/** A port on which a service accepts connections from outside. */
export interface PublishedPort {
  readonly protocol: TransportProtocol;
  readonly port: number;
}

/** Formats a published port as a map key, which is also used in texts: `tcp/8080`. */
export function portKey({ protocol, port }: PublishedPort): string {
  return `${protocol}/${port}`;
}

/** Keeps the keys of the two families apart, in the way of netstat: for IPv6, `tcp/8080` becomes `tcp6/8080`. Other keys stay as they are. */
export function keyInFamily(key: string, family: Family): string {
  return family === "ip6" ? key.replace("/", "6/") : key;
}

export function familyOfPortKey(key: string): Family {
  return /^[a-z]+6\//.test(key) ? "ip6" : "ip";
}

/** Returns the keys of a service's published ports, in its family. */
export function portKeysOf(service: VirtualService): string[] {
  return service.published.map((port) => keyInFamily(portKey(port), familyOfService(service)));
}

/** The inverse of {@link portKey}, for keys of either family. */
export function portOfKey(key: string): PublishedPort {
  const [protocol, port] = key.split(/6?\//);
  return { protocol: protocol as TransportProtocol, port: Number(port) };
}

/** The IP protocol numbers: IPPROTO_* of include/uapi/linux/in.h. */
export const PROTOCOL_NUMBERS: Readonly<Record<TransportProtocol, number>> = { tcp: 6, udp: 17, sctp: 132 };

/** Formats a port that the kernel reported like {@link portKey}. A protocol that cannot be published keeps its number. */
export function portKeyOfNumbers(protocol: number, port: number): string {
  return `${Object.entries(PROTOCOL_NUMBERS).find(([, number]) => number === protocol)?.[0] ?? protocol}/${port}`;
}

/** The virtual addresses and published ports of one namespace, with the services that they map to. */
export interface Frontends {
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
export function hasActiveDestination(service: VirtualService): boolean {
  return service.destinations.some(({ weight }) => weight > 0);
}

export function wantedFrontends(services: readonly VirtualService[]): Frontends {
  const virtualServices = new Map<string, number>();
  const publishedServices = new Map<string, number>();
  const virtualAddresses = new Set<string>();
  const refusedPorts = new Set<string>();
  for (const service of services) {
    const { mark, virtual } = service;
    const callable = hasActiveDestination(service);
    if (virtual) {
      virtualAddresses.add(virtual.address);
      if (callable) virtualServices.set(virtual.address, mark);
    }
    for (const port of portKeysOf(service)) {
      if (callable) publishedServices.set(port, mark);
      else refusedPorts.add(port);
    }
  }
  return { virtualServices, publishedServices, virtualAddresses, refusedPorts };
}

/** Joins the entries of both address families, which have no keys in common. */
export function mergeFrontends(one: Frontends, other: Frontends): Frontends {
  return {
    virtualServices: new Map([...one.virtualServices, ...other.virtualServices]),
    publishedServices: new Map([...one.publishedServices, ...other.publishedServices]),
    virtualAddresses: new Set([...one.virtualAddresses, ...other.virtualAddresses]),
    refusedPorts: new Set([...one.refusedPorts, ...other.refusedPorts]),
  };
}

export const NO_FRONTENDS: Frontends = wantedFrontends([]);
