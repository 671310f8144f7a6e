/** The part that gossips with the other nodes, and answers probes of the network. */

import type { MeshPort } from "../../../agent/network/data-plane/data-plane-protocol.js";
import { savedGatewayAddress } from "../../../agent/network/gateway-addresses.js";
import { membersAccess } from "../../../agent/probe/members.js";
import { probeAccess } from "../../../agent/probe/probes.js";
import { withTunnels } from "../../../agent/probe/routes/mesh-backends.js";
import type { TransportPort } from "../../../model/network/allow-lists.js";
import { AgentGossip, gossipObstacle } from "../agent-gossip.js";
import { isInDockerSwarm } from "../docker-swarm.js";
import type { Part, PartContext } from "../part.js";

export function gossip({ options, isLeaving, dataPlane, parts }: PartContext): Part<AgentGossip> {
  const { nodeId, identity, settings, underlay, log } = options;
  const offers = new AgentGossip({
    nodeId,
    tunnelAddress: underlay.address,
    identity,
    stateDir: settings.stateDir,
    log,
    obstacle: gossipObstacle(settings, isInDockerSwarm()),
    relay: parts.relay,
    networks: () => parts.network.networks,
    tasks: () => parts.network.tasks,
    assigned: () => parts.worker.tasks(),
    onManagerUnreachable: (address) => parts.managers.suspect(address),
  });
  const probing = {
    linkName: underlay.linkName,
    halfClosedSeconds: settings.timeouts?.tcpFinS,
    gatewayAddress: (sandboxId: string) => savedGatewayAddress(settings.stateDir, sandboxId),
    relayRule: (port: TransportPort, client: string) => parts.ipv6Clients.closed?.ruleAgainst(port, client),
    backendsOf: async (port: MeshPort) => withTunnels(await dataPlane.backendsOf(port), offers.view().paths),
  };
  return {
    offers,
    handlers: [
      ...probeAccess(nodeId, (name) => offers.sealedPing(name), probing),
      ...membersAccess(() => offers.view()),
    ],
    start: () => offers.start(),
    stop: () => offers.stop(isLeaving()),
  };
}
