/** Reads the properties of the host's own network that matter to overlays. The calling thread must be in the host's namespace. */
import { readFileSync } from "node:fs";
import { AF_INET, AF_INET6 } from "../native-bindings/libc.js";
import { RouteSocket } from "../native-bindings/route/index.js";
import { MAIN_TABLE } from "./expected-state.js";
import { ETHERNET_MTU, type UnderlayPath } from "./mtu.js";

const FILTER_SETTING = "/proc/sys/net/bridge/bridge-nf-call-iptables";

/**
 * The path to another node's tunnel address or, given one of the host's own addresses, the link that has it. An address that is
 * routed to this host can be on a link that leads nowhere (loopback or dummy); then the links that lead to the host's gateways
 * count instead.
 * @throws NetlinkError ENETUNREACH when there is no route
 */
export function underlayPath(address: string): UnderlayPath {
  using socket = RouteSocket.open();
  const route = socket.routeTo({ destination: address });
  const index = route.type === "local" ? linkWith(socket, address) : route.linkIndex;
  const link = index === undefined ? undefined : socket.link({ index });
  const mtus = link && LOCAL_ONLY_KINDS.has(link.kind) ? gatewayMtus(socket, address) : [link?.mtu];
  const limits = [route.mtu, ...mtus].filter((mtu) => mtu !== undefined && mtu > 0);
  const family = address.includes(":") ? 6 : 4;
  return { family, ...(limits.length === 0 ? {} : { mtu: Math.min(...(limits as number[])) }) };
}

/**
 * The destinations of the host's IPv4 routes, such as "192.168.1.0/24", except for the default route. No network of the cluster
 * may use these addresses.
 * @param except name of a link whose routes are ignored
 */
export function hostRoutes(except = ""): readonly string[] {
  using socket = RouteSocket.open();
  const own = except === "" ? undefined : socket.link({ name: except })?.index;
  return socket
    .routes()
    .filter(({ destination, linkIndex }) => destination !== "0.0.0.0/0" && (own === undefined || linkIndex !== own))
    .map(({ destination }) => destination);
}

/** Whether IPv4 frames between the ports of a bridge pass through the packet filter (br_netfilter) */
export function bridgedFramesAreFiltered(): boolean {
  try {
    return readFileSync(FILTER_SETTING, "utf8").trim() === "1";
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
    throw error;
  }
}

const LOCAL_ONLY_KINDS: ReadonlySet<string> = new Set(["loopback", "dummy"]);

function gatewayMtus(socket: RouteSocket, address: string): readonly (number | undefined)[] {
  const family = address.includes(":") ? AF_INET6 : AF_INET;
  const links = socket
    .routes({ family, table: MAIN_TABLE })
    .flatMap(({ gateway, linkIndex, nextHops = [] }) => [
      ...(gateway !== undefined && linkIndex !== undefined ? [linkIndex] : []),
      ...nextHops.map((hop) => hop.linkIndex),
    ]);
  return links.length === 0 ? [ETHERNET_MTU] : [...new Set(links)].map((index) => socket.link({ index })?.mtu);
}

function linkWith(socket: RouteSocket, address: string): number | undefined {
  return socket.addresses({ family: address.includes(":") ? AF_INET6 : AF_INET }).find((one) => one.address === address)
    ?.linkIndex;
}
