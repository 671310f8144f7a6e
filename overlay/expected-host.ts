/** What the host's own namespace should have: the gateway bridge with a port for each sandbox, and the limits that all namespaces share. */
import {
  address,
  bridgeLink,
  connectedRoute,
  conntrackSettings,
  type ExpectedLink,
  type ExpectedNamespace,
  exact,
  linkLocalAddress,
  optional,
} from "./expected-objects.js";
import { ipv6SettingsOf } from "./ipv6-settings.js";
import { HOST, type PortAttributes, type SysctlObject } from "./kernel-objects.js";
import { gatewayPortName, sandboxNamespace } from "./names.js";
import type { GatewayBridge, NodeWanted, Sandbox } from "./wanted.js";

/** Settings of a sandbox's port on the gateway bridge. Isolated ports cannot reach each other, but the host can reach them all. */
const GATEWAY_PORT: PortAttributes = { isolated: true, learning: true, unicastFlood: true, multicastFlood: true };

/**
 * The neighbour entries of all namespaces share one table, whose default limit of 1,024 is soon reached. These settings exist only in
 * the initial network namespace. The values are those that Docker sets.
 */
const NEIGHBOUR_LIMITS = neighbourLimits("ipv4");
const NEIGHBOUR_LIMITS_IPV6 = neighbourLimits("ipv6");

function neighbourLimits(family: "ipv4" | "ipv6"): readonly SysctlObject[] {
  return [
    { ...optional(`net/${family}/neigh/default/gc_thresh3`, "65536"), atLeast: true },
    { ...optional(`net/${family}/neigh/default/gc_thresh2`, "49152"), atLeast: true },
    { ...optional(`net/${family}/neigh/default/gc_thresh1`, "8192"), atLeast: true },
  ];
}

/**
 * Size of the connection tracking table. When the table is full, the kernel drops the first packet of every new connection of the
 * host.
 */
export const TRACKED_CONNECTIONS = "net/netfilter/nf_conntrack_max";

export function expectedHost(wanted: NodeWanted, nodeId: string): ExpectedNamespace {
  const { gatewayBridge, networks, sandboxes, trackedConnections } = wanted;
  const ports = sandboxes
    .filter((sandbox) => sandbox.gateway)
    .map((sandbox) => gatewayPort(sandbox, gatewayBridge, nodeId));
  const { name, addressPrefix, addressPrefix6 } = gatewayBridge;
  const ipv6 = addressPrefix6 !== undefined;
  const prefixes = ipv6 ? [addressPrefix, addressPrefix6] : [addressPrefix];
  return {
    place: HOST,
    role: "host",
    id: "",
    ipv6,
    links: [bridgeLink(name, addressPrefix, gatewayBridge.mtu), ...ports],
    addresses: [
      ...prefixes.map((prefix) => address(name, prefix)),
      ...(ipv6 ? [linkLocalAddress(name, addressPrefix)] : []),
    ],
    routes: prefixes.map((prefix) => connectedRoute(name, prefix)),
    rules: [],
    fdb: [],
    neighbours: [],
    sysctls: [
      exact("net/ipv4/ip_forward", "1"),
      ...NEIGHBOUR_LIMITS,
      ...(ipv6 || networks.some(({ gatewayPrefix6 }) => gatewayPrefix6 !== undefined) ? NEIGHBOUR_LIMITS_IPV6 : []),
      exact(`net/ipv4/conf/${name}/route_localnet`, "1"),
      ...(ipv6 ? ipv6SettingsOf(name).map(([path, value]) => exact(path, value)) : []),
      // Where the packet filter isolates the sandboxes, it has to see their IPv6 too.
      ...(ipv6 && gatewayBridge.isolated === false ? [optional("net/bridge/bridge-nf-call-ip6tables", "1")] : []),
      ...conntrackSettings(wanted.timeouts),
      ...(trackedConnections === undefined
        ? []
        : [{ ...exact(TRACKED_CONNECTIONS, String(trackedConnections)), atLeast: true }]),
    ],
  };
}

function gatewayPort(sandbox: Sandbox, bridge: GatewayBridge, nodeId: string): ExpectedLink {
  const place = sandboxNamespace(nodeId, sandbox.id);
  const isolated = bridge.isolated ?? true;
  // Where bridged frames pass the packet filter, a translated one stays on the bridge instead of being routed.
  const hairpin = !isolated && sandbox.gateway!.callsItself;
  return {
    kind: "link",
    name: gatewayPortName(nodeId, place),
    type: "veth",
    up: true,
    mtu: bridge.mtu,
    master: bridge.name,
    port: { ...GATEWAY_PORT, isolated, ...(hairpin && { hairpin }) },
    peer: { place, link: sandbox.gateway!.name },
    sandboxId: sandbox.id,
  };
}
