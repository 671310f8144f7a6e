/** Computes the packet-filter rules of a task's sandbox, as a pure function. */
import type { PacketRule, PacketRules } from "../../../../netns/packet-filter/rules.js";
import type { Endpoint } from "../../cluster-view.js";
import { DNS_PORT } from "../../dns/constants.js";
import type { PublishedPort } from "../local-task.js";
import { gatewayMarkRule, RESTORE_MARK, returnMarkRules } from "./mesh-return.js";

const RESOLVER = "127.0.0.11/32";

export interface SandboxRulesInput {
  /** The interface and bare address on the ingress network; absent for a task that publishes nothing there. */
  readonly ingress?: { readonly interfaceName: string; readonly address: string; readonly subnet: string };
  /** The interface and bare address on the gateway bridge, and the bridge's subnet. */
  readonly gateway?: { readonly interfaceName: string; readonly address: string; readonly subnet?: string };
  readonly ingressPorts: readonly PublishedPort[];
  readonly hostPorts: readonly PublishedPort[];
  readonly gateways: readonly Endpoint[];
}

export function sandboxRules(input: SandboxRulesInput): PacketRules {
  const { ingress, gateway } = input;
  const rules: PacketRule[] = [...resolverRules()];
  if (ingress) rules.push(...portTranslation(ingress.interfaceName, ingress.address, input.ingressPorts));
  rules.push(...returnPathRules(input));
  if (!ingress) return rules;
  rules.push(...onlyPublished(ingress.interfaceName, ingress.address, input.ingressPorts));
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
function returnPathRules({ ingress, gateway, gateways, hostPorts }: SandboxRulesInput): readonly PacketRule[] {
  const markRules = [
    ...(ingress ? returnMarkRules(gateways, ingress.subnet, ingress.interfaceName) : []),
    ...(gateway && hostPorts.length > 0 ? [gatewayMarkRule(gateway.interfaceName)] : []),
  ];
  return markRules.length === 0 ? [] : [...markRules, RESTORE_MARK];
}

function resolverRules(): PacketRule[] {
  return (["udp", "tcp"] as const).map((protocol) => ({
    key: `dns/${protocol}`,
    hook: "output",
    match: { protocol, destination: RESOLVER, destinationPorts: [53] },
    action: { kind: "dnat", address: "127.0.0.11", port: DNS_PORT },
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

/** Restricts access from the ingress network to the task's published ports. */
function onlyPublished(interfaceName: string, address: string, ports: readonly PublishedPort[]): PacketRule[] {
  const destination = `${address}/32`;
  const rules: PacketRule[] = [
    {
      key: "ingress/established",
      hook: "input",
      match: { inInterface: interfaceName, connectionState: ["established", "related"] },
      action: { kind: "accept" },
    },
  ];
  for (const protocol of ["tcp", "udp", "sctp"] as const) {
    const targets = [...new Set(ports.filter((port) => port.protocol === protocol).map((port) => port.targetPort))];
    if (targets.length === 0) continue;
    rules.push({
      key: `ingress/allow/${protocol}`,
      hook: "input",
      match: { inInterface: interfaceName, destination, protocol, destinationPorts: targets.sort((a, b) => a - b) },
      action: { kind: "accept" },
    });
  }
  for (const protocol of ["tcp", "udp"] as const) {
    rules.push({
      key: `ingress/refuse/${protocol}`,
      hook: "input",
      match: { inInterface: interfaceName, protocol },
      action: { kind: "reject" },
    });
  }
  return rules;
}

/**
 * Sends UDP packets for host ports to the ingress address. That is the preferred source address, so a UDP server would otherwise
 * answer a host port's client from the wrong address. Clients on the node itself arrive from the bridge's subnet, and answers to
 * that have the gateway address as their source.
 */
function hostPortsToIngressAddress(
  gateway: NonNullable<SandboxRulesInput["gateway"]>,
  ingressAddress: string,
  ports: readonly PublishedPort[],
): PacketRule[] {
  const targets = new Set(ports.filter((port) => port.protocol === "udp").map((port) => port.targetPort));
  return [...targets].map((target) => ({
    key: `host-port/udp/${target}`,
    hook: "prerouting",
    match: {
      inInterface: gateway.interfaceName,
      destination: `${gateway.address}/32`,
      ...(gateway.subnet !== undefined && { notSource: gateway.subnet }),
      protocol: "udp",
      destinationPorts: [target],
    },
    action: { kind: "dnat", address: ingressAddress, port: target },
  }));
}
