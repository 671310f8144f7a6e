/** Finds the rules for IPv6 that keep other nodes, or the clients of a host without IPv4, from a port of this host. */
import { isIPv6 } from "node:net";
import { AF_INET, AF_INET6 } from "../../../native-bindings/libc.js";
import { RouteSocket } from "../../../native-bindings/route/index.js";
import { findBlockingRule } from "../../../netns/host-firewall/evaluate.js";
import { firewallsOf, readRuleset } from "../../../netns/host-firewall/firewalls.js";
import { guestBridges } from "../../../netns/host-firewall/other-bridges.js";
import { remedy } from "../../../netns/host-firewall/remedy.js";
import { describeBlockingRule, type Obstacle } from "../../../netns/host-firewall/traffic-paths.js";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { scopeOf } from "../../model/address.js";

/**
 * @param nodes the addresses of the other nodes, for a port that is only for them. Without them, only a host that has no IPv4 is examined
 * @throws PacketFilterError, NetlinkError
 */
export function ipv6Obstacles(protocol: "tcp" | "udp", port: number, nodes?: readonly string[]): readonly Obstacle[] {
  // The addresses become part of a command.
  const known = [...new Set(nodes)].filter((address) => isIPv6(address)).sort();
  if (nodes ? known.length === 0 : uplinks(AF_INET).length > 0) return [];
  const links = uplinks(AF_INET6);
  const packet = {
    hook: "input",
    family: "ip6",
    protocol,
    destinationPort: port,
    state: "new",
    translated: false,
  } as const;
  const firewalls = firewallsOf(readRuleset("ip6", GATEWAY_BRIDGE), (table) => table);
  return firewalls
    .filter(({ hook }) => hook === "input")
    .flatMap((firewall) => {
      const stopped = (nodes ? known : [undefined]).flatMap((source) => {
        const stops = links.map((inInterface) => findBlockingRule(firewall, { ...packet, inInterface, source }));
        return stops[0] && !stops.includes(undefined) ? [{ source, stop: stops[0] }] : [];
      });
      const [first] = stopped;
      if (!first) return [];
      const admitted = stopped.flatMap(({ source }) => source ?? []);
      const command = remedy({ protocol, port }, firewall, first.stop, admitted);
      return [{ found: `${describeBlockingRule(firewall, first.stop)} (IPv6)`, remedy: command }];
    });
}

/** Names the links through which other hosts are reached in a family. */
function uplinks(family: number): readonly string[] {
  using socket = RouteSocket.open();
  const links = socket.links();
  const inner = new Set([GATEWAY_BRIDGE, "lo", ...guestBridges(links, socket.routes({ family }))]);
  const addresses = socket.addresses({ family }).filter(({ address }) => scopeOf(address) === "global");
  return links
    .filter(({ name, index, up }) => up && !inner.has(name) && addresses.some(({ linkIndex }) => linkIndex === index))
    .map(({ name }) => name);
}
