import { AF_INET6 } from "../../native-bindings/libc.js";
import { RouteSocket, rt } from "../../native-bindings/route/index.js";
import type { Link } from "../../native-bindings/route/link.js";
import type { Route } from "../../native-bindings/route/route.js";
import type { RuleFamily } from "../packet-filter/rules.js";
import type { HostLinks } from "./forwarding-rules.js";

/** Kinds of links that connect containers and virtual machines to a bridge, and do not lead out of the host. */
const INNER_KINDS: ReadonlySet<string> = new Set(["veth", "tun"]);

/** Finds the bridges in the calling thread's namespace that connect only guests of this host, such as `docker0` and `virbr0`. */
export function otherBridges(bridge: string, family: RuleFamily = "ip"): string[] {
  using socket = RouteSocket.open();
  // Our own bridge has a port for each task, and none of them is read.
  const bridges = socket.links({ kind: "bridge" }).filter(({ name }) => name !== bridge);
  if (bridges.length === 0) return [];
  return guestBridges(
    [...bridges, ...bridges.flatMap(({ index }) => socket.links({ master: index }))],
    routesOf(socket, family),
  );
}

/** Returns whether one of those bridges has an IPv6 subnet, so that its guests may need IPv6 forwarding. */
export function hasIpv6Guests(bridge: string): boolean {
  using socket = RouteSocket.open();
  return otherBridges(bridge, "ip6").some((name) => {
    const linkIndex = socket.link({ name })?.index;
    if (linkIndex === undefined) return false;
    return socket.addresses({ family: AF_INET6, linkIndex }).some(({ scope }) => scope === rt.RT_SCOPE_UNIVERSE);
  });
}

/** An address of the host, with the name of its link. */
export interface OuterAddress {
  readonly link: string;
  readonly address: string;
  /** Whether the link is up, and the address has a wider scope than the link. */
  readonly isUsable: boolean;
}

/** Lists the addresses in the calling thread's namespace, except those of the loopback, of our bridge and of the bridges of guests. */
export function outerAddresses(bridge: string, family: RuleFamily): readonly OuterAddress[] {
  using socket = RouteSocket.open();
  const links = socket.links();
  const inner = [bridge, "lo", ...guestBridges(links, routesOf(socket, family))];
  return socket.addresses(family === "ip6" ? { family: AF_INET6 } : {}).flatMap(({ linkIndex, address, scope }) => {
    const link = links.find(({ index }) => index === linkIndex);
    return link && !inner.includes(link.name) ? { link: link.name, address, isUsable: link.up && !scope } : [];
  });
}

/** A bridge that leads out by IPv4 does so for IPv6 too. */
function routesOf(socket: RouteSocket, family: RuleFamily): readonly Route[] {
  return [...socket.routes(), ...(family === "ip6" ? socket.routes({ family: AF_INET6 }) : [])];
}

/** Lists the links of the calling thread's namespace that can have addresses. Our bridge is among them even before it exists. */
export function hostLinks(bridge: string, family: RuleFamily = "ip"): HostLinks {
  using socket = RouteSocket.open();
  const links = socket.links();
  const guests = [bridge, ...guestBridges(links, routesOf(socket, family))];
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
