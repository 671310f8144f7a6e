/** The packet-filter rules of a node's ingress sandbox. The load balancer, not these rules, chooses a backend. */
import type { PacketRule, PacketRules, TransportProtocol } from "../../../../netns/packet-filter/rules.js";

export interface IngressRulesInput {
  /** The interface on the ingress network. */
  readonly overlayInterface: string;
  readonly overlayAddress: string;
  /** The interface on the gateway bridge. */
  readonly gatewayInterface: string;
  readonly gatewaySubnet: string;
  readonly keepClientAddress: boolean;
  /** The ports of the mesh that are published on some addresses or for some clients only. */
  readonly restrictedPorts?: readonly { readonly protocol: TransportProtocol; readonly port: number }[];
}

/**
 * In a namespace with routing rules, the kernel looks up a second route for each IPv4 packet, only to drop those whose
 * source is the namespace's own. This setting saves that look-up, and {@link ownSources} makes it once for a connection.
 */
export const UNCHECKED_SOURCES: Readonly<Record<string, string>> = { "net/ipv4/conf/all/accept_local": "1" };

export function ingressRules(input: IngressRulesInput): PacketRules {
  const snat: PacketRule = {
    key: "mesh/source",
    hook: "postrouting",
    match: {
      outInterface: input.overlayInterface,
      // Clients on this node appear with the gateway bridge's address. Every node has that address, so it cannot be used between nodes.
      ...(input.keepClientAddress ? { source: input.gatewaySubnet } : { notSource: `${input.overlayAddress}/32` }),
    },
    action: { kind: "snat", address: input.overlayAddress },
  };
  const assured: PacketRule = {
    key: "mesh/assured",
    hook: "forward",
    match: { isAssured: true },
    action: { kind: "skip" },
  };
  // Only answers may come in from the overlay: a task must not reach the host's side through the mesh.
  const answersOnly: PacketRule = {
    key: "mesh/answers-only",
    hook: "forward",
    match: { inInterface: input.overlayInterface, connectionState: ["new", "invalid"] },
    action: { kind: "drop" },
  };
  // IPVS balances by mark on input, where it would take the answer to a proxy whose source port is a published one, or a task's own request.
  const notBalanced: PacketRule = {
    key: "mesh/not-balanced",
    hook: "input",
    match: { inInterface: input.overlayInterface },
    action: { kind: "mark", value: 0 },
  };
  const unmarked: PacketRule = {
    key: "mesh/unmarked",
    hook: "input",
    stage: "mark",
    match: { mark: { value: 0 } },
    action: { kind: "skip" },
  };
  return [snat, assured, ...ownSources(), answersOnly, unmarked, notBalanced, ...closedToTasks(input)];
}

/** Nobody else may send as this sandbox, because tasks take its address for that of the proxy or of the node's own clients. */
function ownSources(): PacketRule[] {
  const match = { connectionState: ["new", "invalid"], sourceLocal: true, notInInterface: "lo" } as const;
  return [
    { key: "mesh/own-source/input", hook: "input", stage: "mark", match, action: { kind: "drop" } },
    { key: "mesh/own-source/forward", hook: "forward", match, action: { kind: "drop" } },
  ];
}

/** Keeps tasks from calling a restricted port at this sandbox's address. IPVS would serve them, since what it balances is not forwarded. */
function closedToTasks({ overlayInterface, restrictedPorts = [] }: IngressRulesInput): PacketRule[] {
  return (["tcp", "udp", "sctp"] as const).flatMap((protocol): PacketRule[] => {
    const destinationPorts = restrictedPorts.filter((one) => one.protocol === protocol).map(({ port }) => port);
    if (destinationPorts.length === 0) return [];
    const match = { inInterface: overlayInterface, protocol, destinationPorts, connectionState: ["new"] } as const;
    return [{ key: `mesh/restricted/${protocol}`, hook: "prerouting", match, action: { kind: "drop" } }];
  });
}
