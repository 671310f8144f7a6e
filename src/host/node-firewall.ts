/** Finds the rules that keep other nodes from this host's ports, in the address family that they use. */
import { isIPv6 } from "node:net";
import { findBlockingRule } from "../../netns/host-firewall/evaluate.js";
import { firewallsOf, readRuleset } from "../../netns/host-firewall/firewalls.js";
import { outerAddresses } from "../../netns/host-firewall/other-bridges.js";
import { remedy } from "../../netns/host-firewall/remedy.js";
import {
  type ClientPort,
  checkPort,
  checkPorts,
  checkTrafficPaths,
  describeBlockingRule,
  type NodeTraffic,
  type Obstacle,
  type TrafficPath,
  type TrafficPathName,
} from "../../netns/host-firewall/traffic-paths.js";
import { GATEWAY_BRIDGE } from "../../overlay/names.js";

/** Without nodes, a port is for everybody. Its rules for IPv6 then count only on a host without IPv4. */
type IncomingPort = readonly [protocol: "tcp" | "udp", port: number, nodes: readonly string[] | undefined];

/** Checks all paths of a node, in the network namespace that the calling thread is in. @throws PacketFilterError, NetlinkError */
export function checkNodeTraffic(traffic: NodeTraffic): readonly TrafficPath[] {
  const { vxlanPort, wireguardPort = 0, managerPort = 0, nodes = [], managerClients = nodes } = traffic;
  const ports: Partial<Record<TrafficPathName, IncomingPort>> = {
    tunnels: ["udp", vxlanPort, nodes],
    WireGuard: ["udp", wireguardPort, nodes],
    manager: ["tcp", managerPort, managerClients],
  };
  return checkTrafficPaths(traffic).map((path) => {
    const port = ports[path.name];
    return port ? { ...path, obstacles: withIpv6(path.obstacles, port) } : path;
  });
}

/** Does the same for one port. @throws PacketFilterError, NetlinkError */
export function checkNodePort(...port: IncomingPort): readonly Obstacle[] {
  return withIpv6(checkPort(GATEWAY_BRIDGE, ...port), port);
}

/** Finds the ports that are closed for everybody. One that is open for some sources, or on some links, is not. @throws PacketFilterError, NetlinkError */
export function findClosedPorts(ports: readonly ClientPort[]): (ClientPort & { readonly blockedBy: string })[] {
  const ofIpv4 = checkPorts(GATEWAY_BRIDGE, ports);
  return ports.flatMap((one, at) => {
    const [obstacle] = one.targetPort === 0 ? withIpv6(ofIpv4[at]!, [one.protocol, one.port, undefined]) : ofIpv4[at]!;
    return obstacle ? { ...one, blockedBy: obstacle.found } : [];
  });
}

/** The rules for IPv4 do not matter where all nodes use IPv6. */
function withIpv6(ofIpv4: readonly Obstacle[], port: IncomingPort): readonly Obstacle[] {
  const [, , nodes = []] = port;
  const isAllIpv6 = nodes.length > 0 && nodes.every((address) => isIPv6(address));
  return [...(isAllIpv6 ? [] : ofIpv4), ...ipv6Obstacles(port)];
}

function ipv6Obstacles([protocol, port, nodes]: IncomingPort): readonly Obstacle[] {
  // The addresses become part of a command.
  const known = [...new Set(nodes)].filter((address) => isIPv6(address)).sort();
  if (nodes ? known.length === 0 : uplinks("ip").length > 0) return [];
  const links = uplinks("ip6");
  if (links.length === 0) return [];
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
function uplinks(family: "ip" | "ip6"): readonly string[] {
  return [...new Set(outerAddresses(GATEWAY_BRIDGE, family).flatMap(({ link, isUsable }) => (isUsable ? link : [])))];
}
