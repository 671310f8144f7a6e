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
  return [snat, answersOnly, unmarked, notBalanced, ...closedToTasks(input)];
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
