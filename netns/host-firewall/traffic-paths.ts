/** Checks the paths that a node's packets take through the host's firewalls, and finds the rules that block them. */
import { isIPv4 } from "node:net";
import { AF_INET6 } from "../../native-bindings/libc.js";
import { RouteSocket } from "../../native-bindings/route/index.js";
import { type BlockingRule, findBlockingRule, type ProbePacket } from "./evaluate.js";
import { firewallsAt, firewallsOf, type ObservedFirewall, readRuleset, withOurs } from "./firewalls.js";
import { LOST_RULES, reopeningCommands } from "./lost-chain.js";
import { guestBridges, hostLinks, outerAddresses } from "./other-bridges.js";
import { type AllowedTraffic, narrowRemedy, remedy } from "./remedy.js";
import { findRestriction } from "./restrictions.js";

export interface NodeTraffic {
  readonly bridge: string;
  /** UDP port on which VXLAN packets of other nodes arrive. */
  readonly vxlanPort: number;
  /** TCP port on which other nodes reach this manager; absent on a node that does not manage the cluster. */
  readonly managerPort?: number;
  /** Whether other nodes send VXLAN packets that IPsec encrypts (IP protocol 50). */
  readonly esp?: boolean;
  /** UDP port on which the WireGuard packets of other nodes arrive; absent where no network uses it. */
  readonly wireguardPort?: number;
  /** The addresses of the other nodes, for which the incoming paths are checked and opened. Without the list, the remedies admit everybody. */
  readonly nodes?: readonly string[];
  /** The addresses from which they connect to this manager, where those are others. */
  readonly managerClients?: readonly string[];
}

/** Stands in a command for the address of a node, while none is known. */
const UNKNOWN_NODE = "NODE_ADDRESS";

export type TrafficPathName = "to tasks" | "from tasks" | "tunnels" | "IPsec" | "WireGuard" | "manager";

export interface TrafficPath {
  readonly name: TrafficPathName;
  /** Names the traffic that does not work when the path is blocked. */
  readonly describe: string;
  /** What blocks the path; empty when no known rule does. */
  readonly obstacles: readonly Obstacle[];
}

export interface Obstacle {
  /** Describes the rule or policy that blocks the path: "nft inet filter: policy of chain forward". */
  readonly found: string;
  /** The command that lets the packets pass. */
  readonly remedy: string;
  /** Set where only new connections to published ports are stopped, for {@link ObservedFirewall.hasLostRules}. */
  readonly hasLostRules?: true;
  /** Set where a command would cancel rules of the operator. The remedy is then advice in words. */
  readonly isRestricted?: true;
}

type Packet = Omit<ProbePacket, "hook">;

interface ProbePath extends Way {
  readonly name: TrafficPathName;
  readonly describe: string;
}

/** Packets that have to pass one hook, and what a firewall has to allow for them. */
interface Way {
  readonly hook: "input" | "forward";
  readonly opening: AllowedTraffic;
  /** The only hosts that need to pass; undefined for everybody. */
  readonly sources?: readonly string[] | undefined;
  /**
   * Builds the packets that have to pass.
   * @param outer name of a link that leads out of the host
   */
  readonly packets: (outer: string) => readonly Packet[];
}

/** Only the packets of published ports are translated. */
function bridgePaths(bridge: string): readonly ProbePath[] {
  return [
    {
      name: "to tasks",
      describe: "published ports, and replies to tasks' outbound traffic",
      hook: "forward",
      opening: { direction: "out", link: bridge },
      packets: (outer) => [
        { inInterface: outer, outInterface: bridge, protocol: "tcp", state: "new", translated: true },
        { inInterface: outer, outInterface: bridge, protocol: "tcp", state: "established", translated: false },
      ],
    },
    {
      name: "from tasks",
      describe: "tasks' outbound traffic, and replies from published ports",
      hook: "forward",
      opening: { direction: "in", link: bridge },
      packets: (outer) => [
        { inInterface: bridge, outInterface: outer, protocol: "tcp", state: "new", translated: false },
        { inInterface: bridge, outInterface: outer, protocol: "tcp", state: "established", translated: true },
      ],
    },
  ];
}

function probePaths(traffic: NodeTraffic): readonly ProbePath[] {
  const { bridge, vxlanPort, managerPort, esp, wireguardPort, nodes, managerClients = nodes } = traffic;
  return [
    ...bridgePaths(bridge),
    portPath("tunnels", "VXLAN traffic from other nodes", toPort("udp", vxlanPort, nodes)),
    ...(esp ? [espPath(nodes)] : []),
    ...(wireguardPort === undefined
      ? []
      : [portPath("WireGuard", "networks encrypted with WireGuard", toPort("udp", wireguardPort, nodes))]),
    ...(managerPort === undefined
      ? []
      : [portPath("manager", "nodes connecting to this manager", toPort("tcp", managerPort, managerClients))]),
  ];
}

function portPath(name: TrafficPathName, describe: string, way: Way): ProbePath {
  return { name, describe, ...way };
}

function toPort(protocol: "tcp" | "udp", port: number, sources: Way["sources"]): Way {
  const packet = { protocol, destinationPort: port, state: "new", translated: false } as const;
  const packets = (inInterface: string) => [{ ...packet, inInterface }];
  return { hook: "input", opening: { protocol, port }, sources, packets };
}

function espPath(sources: Way["sources"]): ProbePath {
  const packet = { protocol: "esp", state: "new", translated: false } as const;
  return {
    name: "IPsec",
    describe: "networks encrypted with IPsec: IP protocol 50 (ESP)",
    hook: "input",
    opening: { protocol: "esp" },
    sources,
    packets: (inInterface) => [{ ...packet, inInterface }],
  };
}

/**
 * Checks all paths in the network namespace that the calling thread is in.
 * @throws PacketFilterError, NetlinkError
 */
export function checkTrafficPaths(traffic: NodeTraffic): readonly TrafficPath[] {
  const outer = uplinks(traffic.bridge);
  const firewalls = { input: firewallsAt("input", traffic.bridge), forward: firewallsAt("forward", traffic.bridge) };
  return probePaths(traffic).map(({ name, describe, ...path }) => ({
    name,
    describe,
    obstacles: obstaclesOn(path, firewalls[path.hook], outer),
  }));
}

/**
 * Checks the paths of the IPv6 packets that the host forwards for tasks, in the network namespace that the calling thread is in.
 * @throws PacketFilterError, NetlinkError
 */
export function checkForwardedIpv6(
  bridge: string,
  { hasNativePorts, hasOutbound }: { readonly hasNativePorts: boolean; readonly hasOutbound: boolean },
): readonly (Omit<TrafficPath, "name"> & { readonly name: string })[] {
  const outer = uplinks(bridge, "ip6");
  const firewalls = firewallsAt("forward", bridge, "ip6");
  const isUsed = ({ translated }: Packet) => (translated ? hasNativePorts : hasOutbound);
  return bridgePaths(bridge).map(({ name, describe, ...way }) => {
    const packets = (link: string) =>
      way
        .packets(link)
        .filter(isUsed)
        .map((packet) => ({ ...packet, family: "ip6" as const }));
    return {
      name: `IPv6 ${name}`,
      describe: describe.replace("published ports", "native ports"),
      obstacles: obstaclesOn({ ...way, packets }, firewalls, outer, "ip6"),
    };
  });
}

/**
 * Finds what keeps other hosts from a port, in the network namespace that the calling thread is in.
 * @param nodes the addresses of the other nodes, for a port that is only for them
 * @throws PacketFilterError, NetlinkError
 */
export function checkPort(
  bridge: string,
  protocol: "tcp" | "udp",
  port: number,
  nodes?: readonly string[],
): readonly Obstacle[] {
  return obstaclesOn(toPort(protocol, port, nodes), firewallsAt("input", bridge), uplinks(bridge));
}

/** A port that is for any client. */
export interface ClientPort {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
  /** For a published port, the port to which the host forwards it; 0 for a port of the host itself. */
  readonly targetPort: number;
}

/**
 * Finds what keeps every other host from each port, in the network namespace that the calling thread is in. It reads the rules once.
 * @throws PacketFilterError, NetlinkError
 */
export function checkPorts(bridge: string, ports: readonly ClientPort[]): readonly (readonly Obstacle[])[] {
  const firewalls = firewallsOf(readRuleset("ip", bridge), (table) => withOurs(table, bridge));
  const outer = uplinks(bridge);
  const addresses = outerAddresses(bridge, "ip");
  return ports.map(({ protocol, port, targetPort }) => {
    const forwarded = (inInterface: string): readonly Packet[] => {
      const address = addresses.find(({ link }) => link === inInterface)?.address;
      const way = { inInterface, outInterface: bridge, ...(address && { original: { address, port } }) };
      return [{ ...way, protocol, destinationPort: targetPort, state: "new", translated: true }];
    };
    const way: Way =
      targetPort === 0
        ? toPort(protocol, port, undefined)
        : { hook: "forward", opening: { direction: "out", link: bridge }, packets: forwarded };
    const atHook = firewalls.filter(({ hook }) => hook === way.hook);
    return obstaclesOn(way, atHook, outer);
  });
}

function obstaclesOn(
  way: Way,
  firewalls: readonly ObservedFirewall[],
  outer: readonly string[],
  family?: Packet["family"],
): readonly Obstacle[] {
  // The addresses become part of a command, and only the rules for IPv4 are read.
  const known = [...new Set(way.sources)].filter((address) => isIPv4(address)).sort();
  const sources = known.length > 0 ? known : [undefined];
  return firewalls.flatMap((firewall) => {
    const stopped = sources.flatMap((source) => {
      const stops = outer.map((link) => {
        const packets = way.packets(link).map((packet) => ({ ...packet, source }));
        return firstBlockingRule(firewall, way.hook, packets);
      });
      // When the firewall lets the packets pass on only some links, its owner has chosen those, so nothing is reported.
      return stops[0] && !stops.includes(undefined) ? [{ source, stop: stops[0] }] : [];
    });
    // A remedy goes into the chain that has stopped the packets.
    return [...new Set(stopped.map(({ stop }) => stop.chain))].map((chain) => {
      const alike = stopped.filter(({ stop }) => stop.chain === chain);
      const { stop } = alike[0]!;
      const admitted = way.sources && alike.map(({ source }) => source ?? UNKNOWN_NODE);
      const found = describeBlockingRule(firewall, stop);
      if (firewall.hasLostRules && stop.rule === undefined) {
        const commands = reopeningCommands(firewall.program);
        return { found: `${found}, since ${LOST_RULES}`, remedy: commands, hasLostRules: true };
      }
      const { opening } = way;
      if ("link" in opening && opening.direction === "out" && findRestriction(firewall, opening.link, outer, family)) {
        return { found, remedy: narrowRemedy(opening.link), isRestricted: true };
      }
      return { found, remedy: remedy(opening, firewall, stop, admitted) };
    });
  });
}

/**
 * Finds two links of the host between which no firewall stops new connections, in the network namespace that the calling thread is in. They may
 * be the same link, since a neighbour can use the host as its gateway.
 * @throws PacketFilterError, NetlinkError
 */
export function findOpenRoute(bridge: string): { readonly from: string; readonly to: string } | undefined {
  const outer = uplinks(bridge);
  const bridges = new Set(hostLinks(bridge).others.flatMap(({ name, isBridge }) => (isBridge ? [name] : [])));
  const firewalls = firewallsAt("forward", bridge);
  const pairs = outer.flatMap((from) => outer.map((to) => ({ from, to })));
  // What stays on one bridge cannot be told from frames that it only switches.
  const routes = [
    ...pairs.filter(({ from, to }) => from !== to),
    ...pairs.filter(({ from, to }) => from === to && !bridges.has(to)),
  ];
  return routes.find(({ from, to }) => {
    const packet = { inInterface: from, outInterface: to, protocol: "tcp", state: "new", translated: false } as const;
    return firewalls.every((firewall) => firstBlockingRule(firewall, "forward", [packet]) === undefined);
  });
}

function firstBlockingRule(
  firewall: ObservedFirewall,
  hook: ProbePacket["hook"],
  packets: readonly Packet[],
): BlockingRule | undefined {
  return packets.map((packet) => findBlockingRule(firewall, { ...packet, hook })).find((stop) => stop !== undefined);
}

export function describeBlockingRule({ program, table }: ObservedFirewall, { chain, rule }: BlockingRule): string {
  return `${program} ${table}: ${rule ?? `policy of chain ${chain}`}`;
}

/** Names of the links through which other hosts are reached. */
function uplinks(bridge: string, family: "ip" | "ip6" = "ip"): readonly string[] {
  using socket = RouteSocket.open();
  const links = socket.links();
  const inner = new Set([bridge, "lo", ...guestBridges(links, socket.routes())]);
  const addresses =
    family === "ip" ? socket.addresses() : socket.addresses({ family: AF_INET6 }).filter(({ scope }) => !scope);
  const withAddress = new Set(addresses.map(({ linkIndex }) => linkIndex));
  return links
    .filter(({ name, index, up }) => up && withAddress.has(index) && !inner.has(name))
    .map(({ name }) => name);
}
