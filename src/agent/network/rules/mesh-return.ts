/**
 * Routes the answers of a published port back without rewriting the client's address.
 *
 * A request from outside enters at some node, whose ingress sandbox picks a task and forwards the packet with the client's own source
 * address. The task's sandbox notes, by the MAC address of the frame, which ingress sandbox that was, and stores it as the mark of
 * the connection. Answers carry the mark and are routed back to that ingress sandbox, which reverts its choice of destination.
 *
 * ```
 *  connection mark   0x40000000 | host part of the ingress sandbox's address
 *  routing table     the same number; default route through that ingress sandbox
 * ```
 * What came in through the gateway bridge, at the ingress sandbox or at a port in host mode, leaves there too: the host part of its
 * mark is 0. A route alone would not be enough, because a client's LAN may use the addresses of a network. The ingress
 * sandbox needs no mark for that, because it forwards nothing but answers from the ingress network.
 *
 * A task's sandbox needs a routing rule and a route for each node. Beyond {@link RETURN_NODES_MAX} nodes the ingress sandboxes rewrite
 * the source instead: the mesh keeps working, but tasks see the address of the ingress sandbox instead of the client's. They do the
 * same while one of Docker's nodes is on the ingress network, since its tasks have no such routes.
 */

import type { PacketRule } from "../../../../netns/packet-filter/rules.js";
import { RETURN_TABLES } from "../../../../overlay/administered.js";
import { readIpv4 } from "../../../../overlay/ipv4.js";
import type { ReturnRoute } from "../../../../overlay/wanted.js";
import { EndpointKind } from "../../../api/generated/tswarm/v1/link.js";
import { RETURN_NODES_MAX } from "../../../model/network/mesh-limits.js";
import type { Endpoint } from "../../cluster-view.js";

export { RETURN_NODES_MAX };

/** The bit that identifies the mark of a return path. It lies above the 24 bits that the marks of services use. */
const RETURN_FLAG = RETURN_TABLES.first;

/** Returns the ingress sandboxes of all nodes, in the order of their addresses. */
export function ingressGateways(endpoints: Iterable<Endpoint>): readonly Endpoint[] {
  return [...endpoints]
    .filter((endpoint) => endpoint.kind === EndpointKind.ENDPOINT_INGRESS_GATEWAY)
    .sort((a, b) => addressNumber(a.address) - addressNumber(b.address));
}

export function keepsClientAddress(gateways: readonly Endpoint[]): boolean {
  return gateways.length <= RETURN_NODES_MAX;
}

/** Returns the route for answers to what came in through the gateway bridge. */
export function gatewayReturnRoute(bridgeAddress: string, interfaceName: string): ReturnRoute {
  return { mark: RETURN_FLAG, mask: 0xffffffff, table: RETURN_FLAG, via: bridgeAddress, interfaceName };
}

/** Marks connections from the gateway bridge in a task's sandbox, where the answers are the task's own. */
export function gatewayMarkRule(interfaceName: string): PacketRule {
  return {
    key: "return/note/gateway",
    hook: "prerouting",
    match: { inInterface: interfaceName, connectionState: ["new"] },
    action: { kind: "connection-mark", value: RETURN_FLAG },
  };
}

/** Matches the connections that have a return mark. On the ingress network, those are the ones from an ingress sandbox. */
export const HAS_RETURN_MARK = { connectionMark: { value: RETURN_FLAG, mask: RETURN_FLAG } } as const;

/** Matches more than new connections, so that a repeated SYN gets its answer if the first one came before the row of its ingress sandbox. */
export const LACKS_RETURN_MARK = { connectionMark: { value: 0, mask: RETURN_FLAG } } as const;

/** Copies the connection's mark to answers. This rule must follow the rules that set the marks. */
export const RESTORE_MARK: PacketRule = {
  key: "return/restore",
  hook: "output",
  match: HAS_RETURN_MARK,
  action: { kind: "restore-mark" },
};

/**
 * With these two, an accepted socket has its connection's mark, so that its answers are not routed twice. A transparent
 * proxy needs the marks of its sockets itself, so they are not for a task that administers its sandbox.
 */
export const ACCEPT_MARKS: Readonly<Record<string, string>> = { "net/ipv4/tcp_fwmark_accept": "1" };
export const MARK_HANDSHAKE: PacketRule = {
  key: "return/handshake",
  hook: "prerouting",
  match: { ...HAS_RETURN_MARK, protocol: "tcp" },
  action: { kind: "restore-mark" },
};

/** With these two, the kernel keeps the MTU of an ICMPv6 error for the return route, by which it fragments answers. */
export const REFLECT_MARKS: Readonly<Record<string, string>> = { "net/ipv6/fwmark_reflect": "1" };
export const MARK_IPV6_ERRORS: PacketRule = {
  key: "ip6/return/errors",
  family: "ip6",
  hook: "input",
  match: { ...HAS_RETURN_MARK, icmp6: "any" },
  action: { kind: "restore-mark" },
};

export function returnRoutes(
  gateways: readonly Endpoint[],
  ingressSubnet: string,
  interfaceName: string,
): readonly ReturnRoute[] {
  return gateways.slice(0, RETURN_NODES_MAX).map((gateway) => {
    const mark = returnMark(gateway.address, ingressSubnet);
    return { mark, mask: 0xffffffff, table: mark, via: gateway.address, interfaceName };
  });
}

/**
 * Returns the rules that give a connection from an ingress sandbox its zone and its mark.
 * @param limit how many ingress sandboxes get a mark. Those beyond {@link RETURN_NODES_MAX} have no return route, and need none.
 */
export function meshMarkRules(
  gateways: readonly Endpoint[],
  ingressSubnet: string,
  inInterface: string,
  limit = RETURN_NODES_MAX,
): readonly PacketRule[] {
  if (gateways.length === 0) return [];
  const marks: Record<string, number> = {};
  for (const { mac, address } of gateways.slice(0, limit))
    marks[mac.toLowerCase()] ??= returnMark(address, ingressSubnet);
  const hook = "prerouting";
  return [
    // A load balancer in front of the nodes may send requests to two of them from the same port at once, and both may pick the same task.
    { key: "return/zone", hook, match: { inInterface }, action: { kind: "zone" } },
    { key: "return/noted", hook, stage: "mark", match: HAS_RETURN_MARK, action: { kind: "skip" } },
    {
      key: "return/note",
      hook,
      match: { inInterface, ...LACKS_RETURN_MARK },
      action: { kind: "connection-mark-by-mac", marks },
    },
  ];
}

function returnMark(address: string, subnet: string): number {
  const prefixLength = Number(subnet.slice(subnet.indexOf("/") + 1));
  const hostBits = 32 - prefixLength;
  return RETURN_FLAG | (addressNumber(address) % 2 ** hostBits);
}

/**
 * Converts "10.0.0.1" to 167772161; 0 for what is not an address, which the rows of other nodes may hold. This uses the kernel
 * interface's own codec: hundreds of addresses are sorted in each pass, and ip-address takes twenty times as long (1.7 µs against 0.07).
 */
export function addressNumber(address: string): number {
  return readIpv4(address) ?? 0;
}
