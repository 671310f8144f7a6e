/**
 * Manages virtual addresses as local routes: `local VIP dev lo table local src SOURCE`, /32 or /128.
 *
 * With such a route, a client inside the namespace can reach the virtual address and calls from its own address, whichever subnet
 * the virtual address is in. No interface has the virtual address, and nothing answers for it on the wire. For ARP this needs
 * `arp_ignore=1`, while neighbour solicitations (RFC 4861) are answered only for addresses of the interface itself, and for those
 * that proxy_ndp names.
 */

import { NetlinkError } from "../native-bindings/netlink/errors.js";
import * as rt from "../native-bindings/route/constants.js";
import {
  deleteRoute,
  type Route,
  type RouteOperation,
  type RouteSocket,
  replaceRoute,
} from "../native-bindings/route/index.js";
import { AF, familyOfAddress, kernelFamilies } from "./family.js";
import type { VirtualService } from "./load-balancer.js";

/** The protocol number that marks the routes as ours. The choice is arbitrary: RTPROT_* values 5…255 are left to routing daemons. */
const ROUTE_PROTOCOL = 84;
/** Interface index of `lo`, which is the first link of every namespace. */
const LOOPBACK_INDEX = 1;

/** The preferred source address of each virtual address. */
export type VirtualRoutes = ReadonlyMap<string, string>;

export interface RoutePlan {
  readonly remove: readonly string[];
  /** Routes to add or to change. */
  readonly write: readonly { readonly address: string; readonly source: string }[];
}

export function wantedRoutes(services: readonly VirtualService[]): VirtualRoutes {
  const routes = new Map<string, string>();
  for (const { virtual } of services) if (virtual) routes.set(virtual.address, virtual.sourceAddress);
  return routes;
}

export function planRoutes(actual: VirtualRoutes, wanted: VirtualRoutes): RoutePlan {
  const remove: string[] = [];
  const write: { address: string; source: string }[] = [];
  for (const address of actual.keys()) if (!wanted.has(address)) remove.push(address);
  for (const [address, source] of wanted) if (actual.get(address) !== source) write.push({ address, source });
  return { remove, write };
}

/**
 * Reads the routes of virtual addresses in the namespace.
 * @throws NetlinkError, NetlinkTransportError
 */
export function readRoutes(socket: RouteSocket): VirtualRoutes {
  const routes = new Map<string, string>();
  for (const family of kernelFamilies()) {
    const filter = { table: rt.RT_TABLE_LOCAL, type: "local", protocol: ROUTE_PROTOCOL, family: AF[family] } as const;
    for (const route of socket.routes(filter)) {
      if (route.protocol !== ROUTE_PROTOCOL || route.type !== "local") continue;
      routes.set(route.destination.slice(0, route.destination.indexOf("/")), route.preferredSource ?? "");
    }
  }
  return routes;
}

/**
 * Returns whether the kernel uses these routes. It looks each one up, which for a few is faster than reading all.
 * @throws NetlinkTransportError
 */
export function hasRoutes(socket: RouteSocket, routes: VirtualRoutes): boolean {
  try {
    return [...routes].every(([destination, source]) => {
      const { type, preferredSource } = socket.routeTo({ destination });
      return type === "local" && preferredSource === source;
    });
  } catch (error) {
    // The kernel has no route at all to one of the addresses.
    if (error instanceof NetlinkError) return false;
    throw error;
  }
}

/**
 * Removes routes. A route that does not exist counts as removed.
 * @returns the messages of what the kernel refused
 */
export function removeRoutes(socket: RouteSocket, addresses: readonly string[]): string[] {
  const refused = socket.executeAll(addresses.map((address) => deleteRoute(routeTo(address))));
  return [...refused.values()].filter(({ code }) => code !== "ESRCH").map(({ message }) => message);
}

/**
 * Adds or changes routes.
 * @returns the messages of what the kernel refused
 */
export function writeRoutes(socket: RouteSocket, routes: RoutePlan["write"]): string[] {
  const operations = routes.map(
    ({ address, source }): RouteOperation => replaceRoute({ ...routeTo(address), preferredSource: source }),
  );
  return [...socket.executeAll(operations).values()].map(({ message }) => message);
}

function routeTo(address: string): Route {
  return {
    destination: `${address}/${familyOfAddress(address) === "ip6" ? 128 : 32}`,
    type: "local",
    table: rt.RT_TABLE_LOCAL,
    protocol: ROUTE_PROTOCOL,
    linkIndex: LOOPBACK_INDEX,
  };
}
