import { RouteSocket } from "../../native-bindings/route/index.js";
import type { Link } from "../../native-bindings/route/link.js";
import type { Route } from "../../native-bindings/route/route.js";
import type { HostLinks } from "./forwarding-rules.js";

/** Kinds of links that connect containers and virtual machines to a bridge, and do not lead out of the host. */
const INNER_KINDS: ReadonlySet<string> = new Set(["veth", "tun"]);

/** Finds the bridges in the calling thread's namespace that connect only guests of this host, such as `docker0` and `virbr0`. */
export function otherBridges(bridge: string): string[] {
  using socket = RouteSocket.open();
  // Our own bridge has a port for each task, and none of them is read.
  const bridges = socket.links({ kind: "bridge" }).filter(({ name }) => name !== bridge);
  if (bridges.length === 0) return [];
  return guestBridges(
    [...bridges, ...bridges.flatMap(({ index }) => socket.links({ master: index }))],
    socket.routes(),
  );
}

/** Lists the links of the calling thread's namespace that can have addresses. Our bridge is among them even before it exists. */
export function hostLinks(bridge: string): HostLinks {
  using socket = RouteSocket.open();
  const links = socket.links();
  const guests = [bridge, ...guestBridges(links, socket.routes())];
  const others = links.filter(({ name, master }) => !guests.includes(name) && !master);
  return { guestBridges: guests, others: others.map(({ name, kind }) => ({ name, isBridge: kind === "bridge" })) };
}

/**
 * Selects the bridges that do not lead out of the host. A bridge leads out when it has a link of the host's own hardware, or when
 * a gateway is reached through it. The function is pure.
 */
export function guestBridges(
  links: readonly Pick<Link, "index" | "name" | "kind" | "master">[],
  routes: readonly Pick<Route, "linkIndex" | "gateway" | "nextHops">[],
): string[] {
  const leadingOut = new Set([
    ...links.filter(({ kind }) => !INNER_KINDS.has(kind)).map(({ master }) => master),
    ...routes.flatMap(({ linkIndex, gateway, nextHops = [] }) =>
      [{ linkIndex, gateway }, ...nextHops].filter((hop) => hop.gateway !== undefined).map((hop) => hop.linkIndex),
    ),
  ]);
  return links
    .filter(({ kind, index }) => kind === "bridge" && !leadingOut.has(index))
    .map(({ name }) => name)
    .sort();
}
