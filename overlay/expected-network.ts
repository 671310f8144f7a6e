/** What the namespace of one overlay network should have: a bridge, the tunnel, and the FDB and neighbour entries of the endpoints. */
import {
  address,
  bridgeLink,
  connectedRoute,
  type ExpectedLink,
  type ExpectedNamespace,
  exact,
  LOOPBACK_ADDRESS,
  LOOPBACK_LINK,
  optional,
} from "./expected-objects.js";
import { isIpv6 } from "./ipv6.js";
import { ipv6SettingsOf } from "./ipv6-settings.js";
import type { FdbObject, NeighbourObject, PortAttributes, SysctlObject, VxlanAttributes } from "./kernel-objects.js";
import { BRIDGE, networkNamespace, portName, sandboxNamespace, VXLAN, VXLAN_SENDER } from "./names.js";
import type { OverlayNetwork, Sandbox } from "./wanted.js";

/**
 * Settings of a sandbox's bridge port. Only broadcasts and frames for the sandbox's own, fixed MAC address reach it, and nothing
 * that it sends changes an FDB entry. Unknown addresses are remote by definition, so frames for them are flooded to the tunnel
 * port alone.
 */
const SANDBOX_PORT: PortAttributes = { isolated: false, learning: false, unicastFlood: false, multicastFlood: true };
const TUNNEL_PORT: PortAttributes = { isolated: false, learning: false, unicastFlood: true, multicastFlood: false };
/**
 * With IPv6, neighbour solicitations, which are multicasts, have to reach the tunnel port: the VXLAN device answers them. Other
 * multicasts end there, because the device has no FDB entry for a group.
 */
const TUNNEL_PORT_IPV6: PortAttributes = { ...TUNNEL_PORT, multicastFlood: true };
/**
 * Settings of the ports where one device receives and another one sends. Frames for unknown addresses go to the second one alone. Isolated ports
 * cannot reach each other, so that nothing that has come from a node goes on to the next. A locked port takes no frames that arrive by it.
 */
const splitTunnelPorts = (
  receiver: PortAttributes,
): { readonly receiver: PortAttributes; readonly sender: PortAttributes } => ({
  receiver: { ...receiver, isolated: true, unicastFlood: false },
  sender: { ...TUNNEL_PORT, isolated: true, locked: true },
});

/**
 * Frames between the ports of a network's bridge need no packet filter, and IPv6 is off for every link that does not enable it
 * explicitly.
 */
const NETWORK_SYSCTLS: readonly SysctlObject[] = [
  optional("net/bridge/bridge-nf-call-iptables", "0"),
  optional("net/bridge/bridge-nf-call-ip6tables", "0"),
  optional("net/bridge/bridge-nf-call-arptables", "0"),
  optional("net/ipv6/conf/all/disable_ipv6", "1"),
  optional("net/ipv6/conf/default/disable_ipv6", "1"),
];

const NETWORK_SYSCTLS_IPV6: readonly SysctlObject[] = [
  ...NETWORK_SYSCTLS,
  ...[BRIDGE, VXLAN].flatMap(ipv6SettingsOf).map(([path, value]) => exact(path, value)),
];

export function expectedNetwork(
  network: OverlayNetwork,
  attached: readonly Sandbox[],
  nodeId: string,
): ExpectedNamespace {
  const ports: ExpectedLink[] = [];
  const localEntries: FdbObject[] = [];
  const localAddresses = new Set<string>();
  const localAddresses6 = new Set<string>();
  const localMacs = new Set<string>();
  for (const sandbox of attached) {
    const place = sandboxNamespace(nodeId, sandbox.id);
    for (const { networkId, name, mac, addressPrefix, addressPrefix6 } of sandbox.interfaces) {
      if (networkId !== network.id) continue;
      const port = portName(place, name);
      ports.push({
        kind: "link",
        name: port,
        type: "veth",
        up: true,
        mtu: network.mtu,
        master: BRIDGE,
        port: SANDBOX_PORT,
        peer: { place, link: name },
        sandboxId: sandbox.id,
      });
      localEntries.push({ kind: "fdb", mac, link: port, table: "master", tunnel: "", fixed: true });
      localMacs.add(mac);
      localAddresses.add(withoutPrefixLength(addressPrefix));
      if (addressPrefix6 !== undefined) localAddresses6.add(withoutPrefixLength(addressPrefix6));
    }
  }
  // An endpoint that has just moved to this node may still be in the rows of another node; the local sandboxes take precedence.
  const remotes = network.remotes.filter((remote) => !localAddresses.has(remote.address) && !localMacs.has(remote.mac));
  const { gatewayPrefix6 } = network;
  const neighbours = remotes.map(({ address: remote, mac }) => neighbour(remote, mac));
  for (const { address6, mac } of remotes) {
    if (address6 !== undefined && !localAddresses6.has(address6)) neighbours.push(neighbour(address6, mac));
  }
  return {
    place: networkNamespace(nodeId, network.id),
    role: "network",
    id: network.id,
    ipv6: gatewayPrefix6 !== undefined,
    links: [
      LOOPBACK_LINK,
      {
        ...bridgeLink(BRIDGE, network.gatewayPrefix, network.mtu),
        ...(network.sender && { index: network.sender.lowerIndex }),
      },
      ...tunnelLinks(network),
      ...ports,
    ],
    addresses: [LOOPBACK_ADDRESS, ...onBridge(address, network)],
    routes: onBridge(connectedRoute, network),
    rules: [],
    fdb: [
      ...remotes.map(
        ({ mac, tunnelAddress }): FdbObject => ({
          kind: "fdb",
          mac,
          link: network.sender ? VXLAN_SENDER : VXLAN,
          table: "self",
          tunnel: network.sender ? `${tunnelAddress} via ${network.sender.lowerIndex}` : tunnelAddress,
          fixed: true,
        }),
      ),
      ...localEntries,
    ],
    neighbours,
    // The kernel accepts IPv6 neighbour entries only for a link with IPv6 enabled, so the VXLAN device needs it even without an
    // address.
    sysctls: gatewayPrefix6 === undefined ? NETWORK_SYSCTLS : NETWORK_SYSCTLS_IPV6,
  };
}

function tunnelLinks(network: OverlayNetwork): readonly ExpectedLink[] {
  const { vni, vxlanPort: port, mtu, underlay, sender, tunnelSourcePort: sourcePort } = network;
  const link = { kind: "link", type: "vxlan", up: true, mtu, master: BRIDGE } as const;
  const commonOptions = { ...sourceOf(network), learning: false, proxy: true, l2Miss: false, l3Miss: false };
  const sendOptions = { vni, port, ...(sourcePort !== undefined && { sourcePort }), ...commonOptions };
  const underlayOptions = underlay === undefined ? { underlayIsHost: true } : { underlay };
  const tunnelPort = network.gatewayPrefix6 === undefined ? TUNNEL_PORT : TUNNEL_PORT_IPV6;
  if (!sender) return [{ ...link, name: VXLAN, vxlan: { ...sendOptions, ...underlayOptions }, port: tunnelPort }];
  const ports = splitTunnelPorts(tunnelPort);
  const senderOptions = { ...sendOptions, ...sender, underlayIsHost: true, dropsReceived: true };
  return [
    { ...link, name: VXLAN, vxlan: { vni, port, ...commonOptions, ...underlayOptions }, port: ports.receiver },
    { ...link, name: VXLAN_SENDER, vxlan: senderOptions, port: ports.sender },
  ];
}

function sourceOf({ tunnelSource }: OverlayNetwork): Pick<VxlanAttributes, "local" | "local6"> {
  if (tunnelSource === undefined) return {};
  return isIpv6(tunnelSource) ? { local6: tunnelSource } : { local: tunnelSource, local6: "" };
}

function onBridge<T>(make: (link: string, prefix: string) => T, network: OverlayNetwork): readonly T[] {
  const first = make(BRIDGE, network.gatewayPrefix);
  return network.gatewayPrefix6 === undefined ? [first] : [first, make(BRIDGE, network.gatewayPrefix6)];
}

function neighbour(remote: string, mac: string): NeighbourObject {
  return { kind: "neighbour", address: remote, link: VXLAN, mac, permanent: true };
}

function withoutPrefixLength(prefix: string): string {
  return prefix.slice(0, prefix.indexOf("/"));
}
