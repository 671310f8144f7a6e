/**
 * Keeps tasks from the ports on which nodes tunnel and gossip. A task's packets leave with its host's address, so the
 * firewalls that admit only the nodes to these ports would admit it too.
 */
import type { PacketMatch, PacketRule } from "../../../../netns/packet-filter/rules.js";
import { wireguardPort } from "../../../model/network/data-path.js";
import { GOSSIP_PORT } from "../../../model/network/gossip-port.js";

/** Each new connection passes three rules for each node. A larger cluster closes the ports on all machines instead. */
const MAX_NAMED_NODES = 64;

/** @param nodes the addresses of the other nodes, in the family of the rules */
export function nodePortRules(inInterface: string, vxlanPort: number, nodes: readonly string[]): PacketRule[] {
  const refuse = (name: string, hook: PacketRule["hook"], match: PacketMatch): PacketRule => ({
    key: `node-ports/${name}`,
    hook,
    match: { inInterface, ...match },
    action: { kind: "reject" },
  });
  // A list of ports would be a set in the kernel, which every resync has to read by itself.
  const ports = [
    ["tcp", GOSSIP_PORT],
    ["udp", GOSSIP_PORT],
    ["udp", wireguardPort(vxlanPort)],
  ] as const;
  // Other programs use these numbers too, as Loki does 7946. So they stay open on machines that are no nodes.
  const authenticated = (name: string, hook: PacketRule["hook"], match: PacketMatch = {}): PacketRule[] =>
    ports.map(([protocol, port], index) =>
      refuse(`${name}/${index + 1}`, hook, {
        ...match,
        protocol,
        destinationPorts: [port],
        connectionState: ["new"],
      }),
    );
  return [
    // VXLAN believes every packet, at each address of a node. Not all of those are known here.
    ...(["input", "forward"] as const).map((hook) =>
      refuse(`vxlan/${hook}`, hook, { protocol: "udp", destinationPorts: [vxlanPort] }),
    ),
    ...authenticated("own", "input"),
    {
      key: "node-ports/established",
      hook: "forward",
      match: { inInterface, connectionState: ["established", "related"] },
      action: { kind: "accept" },
    },
    ...(nodes.length > MAX_NAMED_NODES
      ? authenticated("all", "forward")
      : nodes.flatMap((destination) => authenticated(destination, "forward", { destination }))),
  ];
}
