/** Computes the packet-filter rules of a task's sandbox, as a pure function. */

import type { PacketMatch, PacketRule, PacketRules, RuleFamily } from "../../../../netns/packet-filter/rules.js";
import type { RefusedGateway } from "../../../api/generated/tswarm/v1/link.js";
import type { Endpoint } from "../../cluster-view.js";
import { DNS_PORT, RESOLVER_ADDRESS } from "../../dns/constants.js";
import { directRules } from "../direct/direct-rules.js";
import type { PublishedPort } from "../local-task.js";
import type { HostReach } from "../wanted/ipv6-egress.js";
import {
  gatewayMarkRule,
  HAS_RETURN_MARK,
  LACKS_RETURN_MARK,
  MARK_HANDSHAKE,
  MARK_IPV6_ERRORS,
  meshMarkRules,
  RESTORE_MARK,
  RETURN_NODES_MAX,
} from "./mesh-return.js";
import { pairedRules } from "./paired-rules.js";
import { refusedGatewayRules } from "./refused-gateways.js";

const RESOLVER = `${RESOLVER_ADDRESS}/32`;

/** A route through a macvlan or ipvlan link, and the address that it gives to answers. */
export interface LanSource {
  readonly clients: string;
  readonly address: string;
}

export interface SandboxRulesInput {
  /** The interface and bare address on the ingress network; absent for a task that has neither published ports nor routes. */
  readonly ingress?: { readonly interfaceName: string; readonly address: string; readonly subnet: string };
  /** The interface and bare address on the gateway bridge, and the bridge's subnet. */
  readonly gateway?: {
    readonly interfaceName: string;
    readonly address: string;
    readonly subnet?: string;
    /** What the task can connect to through it; absent unless the interface has IPv6. */
    readonly reach?: HostReach;
    /** The families in which the task may open no connection through it. */
    readonly closedFamilies?: readonly RuleFamily[];
  };
  readonly ingressPorts: readonly PublishedPort[];
  readonly hostPorts: readonly PublishedPort[];
  /** The port of a routed task to which the proxies connect. */
  readonly httpPort?: number;
  /** The ports of its further routes. */
  readonly otherHttpPorts?: readonly number[];
  readonly gateways: readonly Endpoint[];
  /** Whether every ingress sandbox gets a return mark, so that a neighbour's connection without one is a task's. */
  readonly marksAllGateways?: boolean;
  /** Whether IPv6 clients reach the published ports through the kernel. */
  readonly hasNativePorts?: boolean;
  readonly lanSources?: readonly LanSource[];
  /** The address of the node's ingress sandbox on the ingress network; present if the task can have a direct path. */
  readonly directFrom?: string;
  /** Whether accepted sockets get the marks of their connections. */
  readonly marksSockets?: boolean;
  /** Returns whether a port has a list of clients. */
  readonly hasClientList?: (port: PublishedPort) => boolean;
  /** What the task's service refuses from nodes that are down. */
  readonly refused?: { readonly taskId: string; readonly gateways: readonly RefusedGateway[] };
}

type TargetPort = Pick<PublishedPort, "protocol" | "targetPort">;

export function sandboxRules(input: SandboxRulesInput): PacketRules {
  const native = input.hasNativePorts ? [...nativePortRules(input), MARK_IPV6_ERRORS] : [];
  return [
    ...resolverRules(),
    ...meshPortsToLanAddress(input),
    ...portRules(input),
    ...native,
    ...confinementRules(input),
    ...unreachableRules(input),
  ];
}

/**
 * The host's own programs are closed too, since a mail relay or a name server there would be a way out. The rules are in
 * the sandbox, so a reload of the host's firewall cannot lift them.
 */
function confinementRules({ gateway }: SandboxRulesInput): PacketRule[] {
  return (gateway?.closedFamilies ?? []).map((family) => ({
    key: `confined/${family}`,
    family,
    hook: "output",
    match: { outInterface: gateway!.interfaceName, connectionState: ["new"] },
    action: { kind: "reject" },
  }));
}

/**
 * Refuses the connections for which the host has no route, so that programs try the other family at once. The host's own ICMP errors are limited to a few
 * a second, and a program that misses one waits for its next attempt.
 */
function unreachableRules({ gateway }: SandboxRulesInput): PacketRule[] {
  return (["ip", "ip6"] as const).flatMap((family): PacketRule[] => {
    const destinations = gateway?.reach?.[family] ?? "all";
    if (!gateway || destinations === "all") return [];
    const key = `reach/${family}`;
    const match = { outInterface: gateway.interfaceName, connectionState: ["new"] } as const;
    // The bridge may not have existed when the routes were read.
    const bridge = family === "ip" && gateway.subnet !== undefined ? [gateway.subnet] : [];
    const accepted = [...new Set([...bridge, ...destinations])].map(
      (destination): PacketRule => ({
        key: `${key}/${destination}`,
        family,
        hook: "output",
        match: { ...match, destination },
        action: { kind: "accept" },
      }),
    );
    return [...accepted, { key, family, hook: "output", match, action: { kind: "reject" } }];
  });
}

/** The proxies connect over IPv4, so a task has IPv6 on the ingress network only for its ports. */
function nativePortRules({ ingress, ...input }: SandboxRulesInput): PacketRule[] {
  if (!ingress || input.ingressPorts.length === 0) return pairedRules(portRules(input));
  const neighbours: PacketRule = {
    key: "ingress/neighbours",
    hook: "input",
    match: { inInterface: ingress.interfaceName, icmp6: "neighbour-discovery" },
    action: { kind: "accept" },
  };
  return pairedRules([neighbours, ...portRules({ ...input, ingress })]);
}

function portRules(input: SandboxRulesInput): PacketRule[] {
  const { ingress, gateway, directFrom } = input;
  const rules: PacketRule[] = [];
  if (ingress) rules.push(...portTranslation(ingress.interfaceName, ingress.address, input.ingressPorts));
  rules.push(...returnPathRules(input));
  if (!ingress) return rules;
  if (input.refused) {
    const { ingressPorts, refused, gateways } = input;
    const task = { id: refused.taskId, inInterface: ingress.interfaceName, ingressPorts, httpPorts: httpPorts(input) };
    rules.push(...refusedGatewayRules(task, refused.gateways, gateways));
  }
  if (gateway && directFrom) {
    rules.push(
      ...directRules({ gateway, address: ingress.address, nodeAddress: directFrom, ports: input.ingressPorts }),
    );
  }
  rules.push(...onlyPublished(ingress.interfaceName, ingress.address, input), answersOnly(ingress.interfaceName));
  if (gateway) {
    rules.push(...hostPortsToIngressAddress(gateway, ingress.address, input.hostPorts));
    // The default route prefers the ingress address, so that UDP answers have it as their source; what leaves through the gateway
    // needs the gateway's address.
    rules.push({
      key: "egress/source",
      hook: "postrouting",
      match: { outInterface: gateway.interfaceName, source: `${ingress.address}/32` },
      action: { kind: "snat", address: gateway.address },
    });
  }
  return rules;
}

/** Returns the rules that route replies back along the path of their requests. */
function returnPathRules(input: SandboxRulesInput): readonly PacketRule[] {
  const { ingress, gateway, gateways, hostPorts } = input;
  // The marks also admit connections to guarded ports, so every node needs one then.
  const limit = guardedPorts(input).length > 0 ? gateways.length : RETURN_NODES_MAX;
  const markRules = [
    ...(ingress ? meshMarkRules(gateways, ingress.subnet, ingress.interfaceName, limit) : []),
    ...(gateway && (hostPorts.length > 0 || input.directFrom) ? [gatewayMarkRule(gateway.interfaceName)] : []),
  ];
  if (markRules.length === 0) return [];
  return [...markRules, ...(input.marksSockets ? [MARK_HANDSHAKE] : []), RESTORE_MARK];
}

function resolverRules(): PacketRule[] {
  return (["udp", "tcp"] as const).map((protocol) => ({
    key: `dns/${protocol}`,
    hook: "output",
    match: { protocol, destination: RESOLVER, destinationPorts: [53] },
    action: { kind: "dnat", address: RESOLVER_ADDRESS, port: DNS_PORT },
  }));
}

/** Translates published ports to target ports. The mesh never changes the destination port; that happens here, at the task. */
function portTranslation(interfaceName: string, address: string, ports: readonly PublishedPort[]): PacketRule[] {
  return ports
    .filter((port) => port.publishedPort !== port.targetPort)
    .map((port) => ({
      key: `port/${port.protocol}/${port.publishedPort}`,
      hook: "prerouting",
      match: {
        inInterface: interfaceName,
        destination: `${address}/32`,
        protocol: port.protocol,
        destinationPorts: [port.publishedPort],
      },
      action: { kind: "redirect", port: port.targetPort },
    }));
}

/** Returns the ports that admit only connections with a return mark, also where some ingress sandboxes get none. */
function guardedPorts(input: SandboxRulesInput): readonly TargetPort[] {
  const restricted = input.ingressPorts.filter((port) => isRestricted(port, input));
  return [...restricted, ...httpPorts(input).map((targetPort) => ({ protocol: "tcp" as const, targetPort }))];
}

function httpPorts({ httpPort, otherHttpPorts = [] }: SandboxRulesInput): readonly number[] {
  return httpPort === undefined ? [] : [httpPort, ...otherHttpPorts];
}

function isRestricted(port: PublishedPort, { hasClientList }: SandboxRulesInput): boolean {
  return port.addresses !== undefined || hasClientList?.(port) === true;
}

/** Restricts access from the ingress network to the task's published and guarded ports. */
function onlyPublished(interfaceName: string, address: string, input: SandboxRulesInput): PacketRule[] {
  const destination = `${address}/32`;
  const rules: PacketRule[] = [
    {
      key: "ingress/established",
      hook: "input",
      match: { connectionState: ["established", "related"] },
      action: { kind: "accept" },
    },
  ];
  if (input.marksAllGateways && input.ingressPorts.length > 0) {
    // This is no reject, because the SYN of an ingress sandbox may come before its row, and is then repeated.
    rules.push({
      key: "ingress/tasks",
      hook: "input",
      match: {
        source: input.ingress!.subnet,
        inInterface: interfaceName,
        connectionState: ["new"],
        ...LACKS_RETURN_MARK,
      },
      action: { kind: "drop" },
    });
  }
  for (const protocol of ["tcp", "udp", "sctp"] as const) {
    const isMoved = protocol === "udp" && input.lanSources?.length;
    const add = (name: string, ports: readonly TargetPort[], match: PacketMatch, kind: "accept" | "drop") => {
      const targets = new Set(ports.filter((port) => port.protocol === protocol).map((port) => port.targetPort));
      if (targets.size === 0) return;
      const destinationPorts = [...targets].sort((a, b) => a - b);
      rules.push({
        key: `ingress/${name}/${protocol}`,
        hook: "input",
        match: { inInterface: interfaceName, ...(!isMoved && { destination }), protocol, destinationPorts, ...match },
        action: { kind },
      });
    };
    add(
      "allow",
      input.ingressPorts.filter((port) => !isRestricted(port, input)),
      {},
      "accept",
    );
    add("guarded", guardedPorts(input), HAS_RETURN_MARK, "accept");
    // A segment outside of the window has no connection, and so no mark. A reset for it would end a sound connection.
    add("stray", guardedPorts(input), { connectionState: ["invalid"] }, "drop");
    // The rules below refuse TCP and UDP only.
    const restricted = [...input.ingressPorts, ...input.hostPorts].filter((port) => isRestricted(port, input));
    if (protocol === "sctp") add("restricted", restricted, {}, "drop");
  }
  for (const protocol of ["tcp", "udp"] as const) {
    rules.push({
      key: `ingress/refuse/${protocol}`,
      hook: "input",
      match: { inInterface: interfaceName, protocol },
      action: { kind: "reject" },
    });
  }
  // A routed task is on the ingress network for the proxies alone.
  if (input.httpPort !== undefined) {
    rules.push({
      key: "ingress/closed",
      hook: "input",
      match: { inInterface: interfaceName },
      action: { kind: "drop" },
    });
  }
  return rules;
}

/**
 * A task opens no connection on the ingress network, as in Docker, whose tasks would accept it. Only the first packet
 * of a connection passes the stage "nat", so the rule costs answers nothing.
 */
function answersOnly(interfaceName: string): PacketRule {
  return {
    key: "ingress/answers-only",
    hook: "output",
    stage: "nat",
    match: { outInterface: interfaceName, connectionState: ["new"] },
    action: { kind: "reject" },
  };
}

/**
 * Sends UDP and SCTP packets for host ports to the ingress address. That is the preferred source address, so their servers would otherwise
 * answer a host port's client from the wrong address. Clients on the node itself arrive from the bridge's subnet, and answers to
 * that have the gateway address as their source.
 */
function hostPortsToIngressAddress(
  gateway: NonNullable<SandboxRulesInput["gateway"]>,
  ingressAddress: string,
  ports: readonly PublishedPort[],
): PacketRule[] {
  return (["udp", "sctp"] as const).flatMap((protocol): PacketRule | [] => {
    const targets = new Set(ports.filter((port) => port.protocol === protocol).map((port) => port.targetPort));
    if (targets.size === 0) return [];
    return {
      key: `host-port/${protocol}`,
      hook: "prerouting",
      match: {
        inInterface: gateway.interfaceName,
        destination: `${gateway.address}/32`,
        ...(gateway.subnet !== undefined && { notSource: gateway.subnet }),
        protocol,
        destinationPorts: [...targets],
      },
      action: { kind: "dnat", address: ingressAddress },
    };
  });
}

/** Does the same for the routing mesh in a task with a LAN, whose routes prefer its address there. */
function meshPortsToLanAddress({ ingress, ingressPorts, lanSources = [] }: SandboxRulesInput): PacketRule[] {
  if (!ingress || lanSources.length === 0) return [];
  // The ports that keep their numbers share a rule.
  const byTarget = Map.groupBy(
    ingressPorts.filter(({ protocol }) => protocol === "udp"),
    ({ publishedPort, targetPort }) => (targetPort === publishedPort ? undefined : targetPort),
  );
  return lanSources.flatMap(({ clients, address }, index) =>
    [...byTarget].map(
      ([port, group]): PacketRule => ({
        key: `lan/${index}/${port ?? "same"}`,
        hook: "prerouting",
        match: {
          inInterface: ingress.interfaceName,
          ...(clients === "0.0.0.0/0" ? { notSource: ingress.subnet } : { source: clients }),
          protocol: "udp",
          destinationPorts: group.map(({ publishedPort }) => publishedPort),
        },
        action: { kind: "dnat", address, port },
      }),
    ),
  );
}
