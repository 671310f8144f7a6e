/**
 * Describes the wanted links, addresses, routes, neighbour and FDB entries of one node as plain data.
 *
 * Addresses are IPv4 in dotted form; `…Prefix` fields carry a prefix length ("10.0.1.4/24"). `…6` fields are IPv6, written as RFC
 * 5952 says ("fd00:1::4/64"). A network may have an IPv6 subnet beside its IPv4 one, but not alone.
 */
import type { ConntrackTimeouts } from "./conntrack-timeouts.js";

/** An endpoint on another node; local endpoints need no entry. */
export interface RemoteEndpoint {
  readonly address: string;
  /** The endpoint's IPv6 address, only on a network with {@link OverlayNetwork.gatewayPrefix6}. */
  readonly address6?: string;
  readonly mac: string;
  /**
   * Address of the other node's tunnel endpoint, to which the VXLAN packets are sent. It has the same family as
   * {@link OverlayNetwork.tunnelSource}.
   */
  readonly tunnelAddress: string;
}

/** A VXLAN device in the host's namespace that only sends, and drops what arrives at it. */
export interface SendingDevice {
  /**
   * Index of the link to which its packets are routed, whatever the host's routes say. The network's bridge has the same index in its own namespace,
   * since the kernel looks for the link of an FDB entry there, and then routes in the host's. When the link is removed, the device is removed too.
   */
  readonly lowerIndex: number;
}

export interface OverlayNetwork {
  /** Id of the network, unique in the cluster. */
  readonly id: string;
  /** VXLAN network identifier, 4096…16777215. */
  readonly vni: number;
  /** Address of the network's bridge, "10.0.1.1/24". */
  readonly gatewayPrefix: string;
  /** IPv6 address of the network's bridge, "fd00:1::1/64". Without it, IPv6 is disabled on every link of the network. */
  readonly gatewayPrefix6?: string;
  /**
   * MTU of every link of the overlay: the underlay's less 50 (IPv4 underlay) or 70 (IPv6 underlay). It is at least 1280 when the
   * network has an IPv6 subnet.
   */
  readonly mtu: number;
  readonly vxlanPort: number;
  /** Source address of the network's VXLAN packets, by which other nodes know this one; when absent, the route decides. */
  readonly tunnelSource?: string;
  /** UDP source port of the network's VXLAN packets; when absent, it differs from one connection inside to the other. */
  readonly tunnelSourcePort?: number;
  /**
   * Name of the namespace through whose network the VXLAN packets go, instead of the host's. It must exist before this network
   * does, and all packets are lost when it is removed.
   */
  readonly underlay?: string;
  /** The device that sends the network's VXLAN packets; when absent, the one that receives them does. */
  readonly sender?: SendingDevice;
  readonly remotes: readonly RemoteEndpoint[];
}

/** A sandbox's interface on an overlay network. */
export interface OverlayInterface {
  readonly networkId: string;
  /** Name of the interface: eth0, eth1 … */
  readonly name: string;
  readonly addressPrefix: string;
  /** The interface's IPv6 address, only on a network with {@link OverlayNetwork.gatewayPrefix6}. */
  readonly addressPrefix6?: string;
  readonly mac: string;
  /** Whether the network takes only packets with the interface's own addresses as their source; see source-guard.ts. */
  readonly isGuarded?: boolean;
}

/** A sandbox's interface on the gateway bridge, which has the default route. */
export interface GatewayInterface {
  readonly name: string;
  readonly addressPrefix: string;
  /** Preferred source address of the default route; the interface's own address when absent. */
  readonly sourceAddress?: string;
  /** The interface's IPv6 address, only with {@link GatewayBridge.addressPrefix6}. With it, the sandbox has an IPv6 default route too. */
  readonly addressPrefix6?: string;
  /** Preferred source address of the IPv6 default route. */
  readonly sourceAddress6?: string;
  /** Whether the host may translate the sandbox's own connections back to it. */
  readonly callsItself?: boolean;
  /** Whether the bridge takes only packets with the interface's own addresses as their source; see source-guard.ts. */
  readonly isGuarded?: boolean;
}

/** Routes the answers to marked connections back through the gateway that the connections came from. */
export interface ReturnRoute {
  readonly mark: number;
  readonly mask: number;
  readonly table: number;
  /** The gateway. Its family is that of the route and of its rule; each family has its own marks and tables. */
  readonly via: string;
  readonly interfaceName: string;
  /** With it, the route takes all that arrives on this link to be forwarded, and the mark only names the route. */
  readonly incomingLink?: string;
}

export interface Sandbox {
  /** Id of the sandbox, unique on the node and stable; it becomes a part of the namespace's name. */
  readonly id: string;
  readonly interfaces: readonly OverlayInterface[];
  readonly gateway?: GatewayInterface;
  readonly returnRoutes: readonly ReturnRoute[];
  /** Settings by their path below /proc/sys, for example "net/ipv4/conf/all/arp_ignore" → "1". */
  readonly sysctls: Readonly<Record<string, string>>;
  /**
   * Whether a program in the sandbox may change its network. Then only what is provably ours is removed or restored, and the default route and the
   * settings are written only into a new namespace. Its return routes must use the tables that administered.ts names.
   */
  readonly isAdministered?: boolean;
  /** Whether a container engine adds macvlan or ipvlan links, which are left alone with their addresses and routes. */
  readonly hasLanLinks?: boolean;
}

/**
 * The bridge in the host's namespace that connects sandboxes to the outside, and carries the traffic of published ports to them.
 */
export interface GatewayBridge {
  readonly name: string;
  readonly addressPrefix: string;
  /** The bridge's IPv6 address. With it, the MTU is at least 1280. */
  readonly addressPrefix6?: string;
  readonly mtu: number;
  /**
   * Whether the bridge itself isolates sandboxes from each other; true when absent. It must be false where the packet filter sees
   * bridged frames (see bridgedFramesAreFiltered), which then isolates the sandboxes: there, a task that calls a published port
   * of its own host is forwarded from port to port, which isolated ports do not allow.
   */
  readonly isolated?: boolean;
}

export interface NodeWanted {
  /** Minimum size of the host's connection tracking table; absent where this node cannot set it. */
  readonly trackedConnections?: number;
  /** For the host and every sandbox. */
  readonly timeouts?: ConntrackTimeouts | undefined;
  readonly gatewayBridge: GatewayBridge;
  readonly networks: readonly OverlayNetwork[];
  readonly sandboxes: readonly Sandbox[];
}
