/** The packet-filter rules of the host's namespace: they let published ports in and sandboxes out. */

import type { Family } from "../../../../ipvs/family.js";
import type { PacketRule, PacketRules, TransportProtocol } from "../../../../netns/packet-filter/rules.js";
import { isIpv6 } from "../../../../overlay/ipv6.js";
import type { PublishedPort } from "../local-task.js";
import { nodePortRules } from "./host-node-ports.js";
import { relayRules } from "./host-relay-rules.js";
import { PROXY_ADDRESS, RELAYED_IPV6, type RestrictedTarget, restrictedPortRules } from "./host-restricted-ports.js";
import { type Uplink, uplinkRules } from "./host-uplinks.js";
import { pairedRules } from "./paired-rules.js";
import { hostSegmentRules } from "./segment-size.js";

/** The key of the rule that follows the translations of ports in host mode, and comes before those of the mesh. */
export const DIRECT_FORWARD = "direct/forward";

export interface HostRulesInput {
  readonly bridge: string;
  /** The UDP port of the tunnels. */
  readonly vxlanPort: number;
  /** The subnet of the gateway bridge, such as "172.18.0.0/16". */
  readonly bridgeSubnet: string;
  /** The ingress sandbox's address on the bridge; absent until the sandbox exists. */
  readonly ingressAddress?: string;
  /** The ports that are published on every node, some of them only on their `addresses`. */
  readonly meshPorts: readonly {
    readonly protocol: TransportProtocol;
    readonly port: number;
    readonly addresses?: readonly string[] | undefined;
  }[];
  /** The ports that tasks of this node publish on this node alone. */
  readonly hostPorts: readonly (PublishedPort & { readonly address: string })[];
  /** Whether the packet filter can have direct paths. Their own rules are added later: see ../direct/host-shares.ts. */
  readonly hasDirectPaths?: boolean;
  /** Lists the sockets on the loopback that published ports leave to the host's programs. It is called only for protocols that have such ports. */
  readonly loopbackPrograms?: (
    protocol: "tcp" | "udp",
  ) => readonly { readonly address: string; readonly port: number }[];
  /** The addresses of the other nodes' tunnels. */
  readonly nodes?: readonly string[];
  /** The addresses on the bridge from which no connection may be opened, not even to the host. */
  readonly internalTasks?: readonly string[];
  readonly uplinks?: Readonly<Record<Family, readonly Uplink[]>>;
  /** Present while the bridge has IPv6. Its addresses are the IPv4 ones too. */
  readonly ipv6?: Pick<HostRulesInput, "meshPorts" | "hostPorts"> & {
    /** The sandboxes that have IPv6 only to answer on native ports. */
    readonly answeringOnly: readonly string[];
  };
}

export function hostRules(input: HostRulesInput): PacketRules {
  return [...ipv4Rules(input), ...ipv6Rules(input)];
}

function ipv4Rules(input: HostRulesInput): PacketRule[] {
  return [
    ...shortcuts(input.bridge),
    ...tunnels(input.vxlanPort),
    // 127/8 is routable on the bridge so that local clients reach published ports; no packet may come from there.
    {
      key: "bridge/loopback",
      hook: "prerouting",
      stage: "raw",
      match: { inInterface: input.bridge, destination: "127.0.0.0/8" },
      action: { kind: "drop" },
    },
    ...loopbackExceptions(input),
    ...relayRules(input.meshPorts.length + input.hostPorts.length > 0),
    ...bridgeRules(input, "ip"),
  ];
}

function ipv6Rules({ ipv6, ...input }: HostRulesInput): PacketRule[] {
  if (!ipv6) return [];
  const noWayOut = ipv6.answeringOnly.map(
    (source): PacketRule => ({
      key: `forward/answering-only/${source}`,
      hook: "forward",
      match: { inInterface: input.bridge, notOutInterface: input.bridge, source, connectionState: ["new"] },
      action: { kind: "reject" },
    }),
  );
  const rules = [...tunnels(input.vxlanPort), ...noWayOut, ...bridgeRules({ ...input, ...ipv6 }, "ip6")];
  return pairedRules([...shortcuts(input.bridge), ...linkScope(input.bridge), ...rules.map(sparingRelay)]);
}

/**
 * Most packets end at these rules. A handshake is not assured yet, so both of its halves still get their segment size.
 * Packets for the tunnel's port are not tracked, so its guard sees them all.
 */
function shortcuts(bridge: string): PacketRule[] {
  return [
    { key: "forward/assured", hook: "forward", match: { isAssured: true }, action: { kind: "skip" } },
    { key: "input/others", hook: "input", match: { notInInterface: bridge }, action: { kind: "skip" } },
  ];
}

/** The bridge's link-local address and groups serve neighbour discovery alone. Programs of the host take whoever reaches them there for a neighbour. */
function linkScope(inInterface: string): PacketRule[] {
  const rule = (name: string, match: PacketRule["match"], kind: "accept" | "drop"): PacketRule => ({
    key: `bridge/${name}`,
    hook: "input",
    match: { inInterface, ...match },
    action: { kind },
  });
  return [
    rule("neighbours", { icmp6: "neighbour-discovery" }, "accept"),
    rule("link-local", { destination: "fe80::/10" }, "drop"),
    rule("groups", { destination: "ff00::/8" }, "drop"),
  ];
}

function sparingRelay(rule: PacketRule): PacketRule {
  if (rule.action.kind !== "dnat") return rule;
  const notDestination = rule.hook === "output" ? RELAYED_IPV6.loopback : RELAYED_IPV6.linkLocal;
  return { ...rule, match: { ...rule.match, notDestination } };
}

function bridgeRules(input: HostRulesInput, family: Family): PacketRule[] {
  const nodes = input.nodes?.filter((address) => isIpv6(address) === (family === "ip6")) ?? [];
  return [
    ...(input.internalTasks ?? []).map(
      (source): PacketRule => ({
        key: `bridge/internal/${source}`,
        hook: "prerouting",
        match: { source, inInterface: input.bridge, connectionState: ["new"] },
        action: { kind: "drop" },
      }),
    ),
    ...hostSegmentRules(input.bridge),
    ...uplinkRules(input.bridge, input.uplinks?.[family] ?? []),
    {
      key: "forward/answers",
      hook: "forward",
      match: { outInterface: input.bridge, connectionState: ["established", "related"] },
      action: { kind: "accept" },
    },
    ...hostPortGroups(input.hostPorts).flatMap(hostPort),
    ...directRules(input),
    ...(input.ingressAddress === undefined ? [] : meshPorts(input, input.ingressAddress)),
    ...restrictedPortRules(restrictedTargets(input), family),
    ...nodePortRules(input.bridge, input.vxlanPort, nodes),
    ...forwarding(input),
    {
      key: "bridge/local-clients",
      hook: "postrouting",
      match: { outInterface: input.bridge, sourceLocal: true },
      action: { kind: "masquerade" },
    },
    // When a task calls a published port of its own host, the answer must come back through the host.
    {
      key: "bridge/hairpin",
      hook: "postrouting",
      match: { outInterface: input.bridge, source: input.bridgeSubnet },
      action: { kind: "masquerade" },
    },
    {
      key: "bridge/egress",
      hook: "postrouting",
      match: { notOutInterface: input.bridge, source: input.bridgeSubnet },
      action: { kind: "masquerade" },
    },
  ];
}

/**
 * Exempts tunnels from connection tracking. The packets inside are tracked where they arrive; each flow of the tunnel would be
 * one more connection of the host.
 */
function tunnels(port: number): PacketRule[] {
  const match = { protocol: "udp", destinationPorts: [port] } as const;
  return (["prerouting", "output"] as const).map((hook) => ({
    key: `tunnel/untracked/${hook}`,
    hook,
    match,
    action: { kind: "notrack" },
  }));
}

/** Keeps the rules that follow from translating what is meant for a program on its own loopback address, unless the port names exactly that address. */
function loopbackExceptions({ meshPorts, hostPorts, loopbackPrograms }: HostRulesInput): PacketRule[] {
  const published = [
    ...meshPorts,
    ...hostPorts.map(({ protocol, publishedPort: port, addresses, hostAddress }) => ({
      protocol,
      port,
      addresses: hostAddress === undefined ? addresses : [hostAddress],
    })),
  ];
  const rules = new Map<string, PacketRule>();
  for (const protocol of ["tcp", "udp"] as const) {
    const ports = published.filter((one) => one.protocol === protocol);
    for (const { address, port } of (ports.length > 0 && loopbackPrograms?.(protocol)) || []) {
      const rivals = ports.filter((one) => one.port === port);
      const isNamed = address === PROXY_ADDRESS || rivals.some(({ addresses }) => addresses?.includes(address));
      if (rivals.length === 0 || isNamed) continue;
      const key = `loopback/${protocol}/${address}:${port}`;
      const match = { protocol, destination: `${address}/32`, destinationPorts: [port] };
      rules.set(key, { key, hook: "output", match, action: { kind: "dnat", address } });
    }
  }
  return [...rules.keys()].sort().map((key) => rules.get(key)!);
}

/** The ports of a task that keep their numbers share their rules, so that a range needs no more than one port. */
function hostPortGroups(ports: HostRulesInput["hostPorts"]): HostRulesInput["hostPorts"][] {
  const open = ports.filter(({ addresses }) => !addresses);
  const groups = Map.groupBy(
    open,
    ({ protocol, address, hostAddress, publishedPort, targetPort }) =>
      `${protocol} ${address} ${hostAddress} ${publishedPort === targetPort ? "" : publishedPort}`,
  );
  return [...groups.values()];
}

function hostPort(group: HostRulesInput["hostPorts"]): PacketRule[] {
  const port = group[0]!;
  const { protocol, publishedPort, hostAddress } = port;
  const destinationMatch =
    hostAddress === undefined ? { destinationLocal: true } : { destination: `${hostAddress}/32` };
  const match = { protocol, ...destinationMatch, destinationPorts: group.map((one) => one.publishedPort) };
  const action = { kind: "dnat", address: port.address, ...(group.length === 1 && { port: port.targetPort }) } as const;
  const name = `${protocol}/${publishedPort}${hostAddress === undefined ? "" : `/${hostAddress}`}`;
  // The kernel drops what comes from outside for a loopback address, but only after this hook.
  const isLoopback = hostAddress?.startsWith("127.") === true;
  return [
    ...(isLoopback ? [] : [{ key: `host-port/in/${name}`, hook: "prerouting", match, action } as const]),
    { key: `host-port/local/${name}`, hook: "output", match, action },
    {
      key: `host-port/forward/${name}`,
      hook: "forward",
      match: {
        destination: `${port.address}/32`,
        protocol: port.protocol,
        destinationPorts: group.map((one) => one.targetPort),
        isTranslated: true,
      },
      action: { kind: "accept" },
    },
  ];
}

function meshPorts(input: HostRulesInput, ingressAddress: string): PacketRule[] {
  const rules: PacketRule[] = [];
  for (const protocol of ["tcp", "udp", "sctp"] as const) {
    const ports = input.meshPorts
      .filter((port) => port.protocol === protocol && !port.addresses)
      .map((port) => port.port);
    if (ports.length === 0) continue;
    const destinationPorts = ports.sort((a, b) => a - b);
    const match = { protocol, destinationLocal: true, destinationPorts };
    const action = { kind: "dnat", address: ingressAddress } as const;
    rules.push({ key: `mesh/in/${protocol}`, hook: "prerouting", match, action });
    rules.push({ key: `mesh/local/${protocol}`, hook: "output", match, action });
    rules.push({
      key: `mesh/forward/${protocol}`,
      hook: "forward",
      match: { destination: `${ingressAddress}/32`, protocol, destinationPorts, isTranslated: true },
      action: { kind: "accept" },
    });
  }
  return rules;
}

/** Returns the translations that lead the clients of some ports to the ingress sandbox. */
export function meshTranslations(
  input: HostRulesInput,
  ports: HostRulesInput["meshPorts"],
  family: Family,
): PacketRule[] {
  const own = { ...input, meshPorts: ports, hostPorts: [] };
  const rules = [...meshPorts(own, input.ingressAddress!), ...restrictedPortRules(restrictedTargets(own), family)];
  const translations = rules.filter(({ action }) => action.kind === "dnat");
  return family === "ip" ? translations : translations.map(sparingRelay);
}

/** These rules stay while there is no direct path, for the connections of an earlier one. */
function directRules({ bridge, ingressAddress, hasDirectPaths, meshPorts }: HostRulesInput): PacketRule[] {
  const tcp = meshPorts.flatMap(({ protocol, port }) => (protocol === "tcp" ? port : []));
  if (!hasDirectPaths || !ingressAddress || tcp.length === 0) return [];
  return [
    {
      key: DIRECT_FORWARD,
      hook: "forward",
      match: {
        outInterface: bridge,
        notDestination: ingressAddress,
        protocol: "tcp",
        destinationPorts: tcp,
        isTranslated: true,
      },
      action: { kind: "accept" },
    },
    // Once a connection is forgotten, its task's next segment would leave as a connection of the task, and so revive it.
    {
      key: "direct/ended",
      hook: "forward",
      match: {
        inInterface: bridge,
        notSource: ingressAddress,
        protocol: "tcp",
        lacksSyn: true,
        sourcePorts: tcp,
        connectionState: ["new", "invalid"],
      },
      action: { kind: "drop" },
    },
  ];
}

function restrictedTargets({ hostPorts, meshPorts, ingressAddress }: HostRulesInput): readonly RestrictedTarget[] {
  return [
    ...hostPorts.flatMap(({ addresses, ...port }) => (addresses ? [{ ...port, addresses }] : [])),
    ...meshPorts.flatMap(({ protocol, port, addresses }) =>
      addresses && ingressAddress ? [{ protocol, publishedPort: port, addresses, address: ingressAddress }] : [],
    ),
  ];
}

function forwarding(input: HostRulesInput): PacketRule[] {
  return [
    {
      key: "forward/out",
      hook: "forward",
      match: { inInterface: input.bridge, notOutInterface: input.bridge },
      action: { kind: "accept" },
    },
    // A neighbour on the host's network could route packets to the bridge's subnet, past the host's allow lists.
    {
      key: "forward/closed",
      hook: "forward",
      match: { outInterface: input.bridge },
      action: { kind: "drop" },
    },
  ];
}
