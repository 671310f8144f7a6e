/** Derives the settings with which a node runs from its saved membership, the daemon's flags and the defaults. */
import { hostname } from "node:os";
import type { JoinRequest } from "../../api/generated/tswarm/v1/node.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import { taskSockets } from "../../model/nodes/local-sockets.js";
import { addressesToJoin, DEFAULT_LISTEN, parseHostPort, type RequestedAddresses } from "../addresses/choose.js";
import { interfacesAfter } from "../addresses/follow.js";
import { hostInterfaces } from "../addresses/interfaces.js";
import { dataPathAfter } from "../addresses/nat.js";
import { withVpn } from "../addresses/vpn.js";
import type { AgentSettings } from "../agent/agent-options.js";
import type { NodeContext } from "../manager/node-manager.js";
import { withoutAbsent } from "../options.js";
import type { Membership, NodeSettings } from "../state/membership.js";

export function hostnameOf({ settings }: Membership): string {
  return settings.hostname ?? hostname();
}

export function listenAddressOf({ settings }: Membership): string {
  return settings.listenAddress ?? DEFAULT_LISTEN;
}

export function dataPathPortOf({ settings }: Membership): number {
  return settings.dataPathPort ?? DEFAULT_DATA_PATH_PORT;
}

export function agentSettings({ state, flags, sockets }: NodeContext, membership: Membership): AgentSettings {
  const { loadBalancer, packetFilter, containers, engineApi } = flags;
  return {
    stateDir: state.path,
    hostname: hostnameOf(membership),
    dataPathPort: dataPathPortOf(membership),
    noGossip: flags.noGossip,
    managerPort: parseHostPort(listenAddressOf(membership))?.port,
    loadBalancer,
    clusterLoadBalancer: membership.settings.clusterLoadBalancer,
    packetFilter,
    noDirectPath: flags.noDirectPath,
    timeouts: flags.timeouts,
    containers: { ...containers, apiSockets: engineApi.isOn ? taskSockets(sockets) : undefined },
  };
}

/** Returns the addresses of a request, and those of the daemon's flags where it has none. */
export function requestedAddresses(
  { flags }: NodeContext,
  { listenAddr, advertiseAddr, dataPathAddr }: Partial<JoinRequest>,
): RequestedAddresses {
  const { listen, advertise, dataPath } = flags.addresses;
  return { listen: listenAddr || listen, advertise: advertiseAddr || advertise, dataPath: dataPathAddr || dataPath };
}

/** Returns the requested addresses as settings, which replace the remembered ones. */
export function settingsOf(requested: RequestedAddresses, known: NodeSettings): NodeSettings {
  const links = withVpn(hostInterfaces(), known.vpn);
  const chosen = addressesToJoin(requested, links);
  const advertise = requested.advertise ? chosen.advertise : undefined;
  const given = withoutAbsent<NodeSettings>({
    listenAddress: requested.listen ? chosen.listen : undefined,
    advertiseAddress: advertise,
    interfaces: interfacesAfter(known.interfaces, requested, chosen.interfaces),
  });
  return { ...given, ...dataPathAfter(known, { ...chosen, advertise }, links) };
}
