/** Computes the wanted links, addresses and entries of a node, as a pure function of its tasks and of the rows. */

import { release } from "node:os";
import { BLACKHOLE_INDEX, decryptedNamespace, ENCRYPTED_SOURCE_PORT } from "../../../../ipsec/index.js";
import { isAtLeast } from "../../../../ipvs/fwmark/settings.js";
import { IPV6_MTU_MIN } from "../../../../overlay/ipv6.js";
import { IPV6_FORWARDING, IPV6_OFF_FOR_NEW_LINKS } from "../../../../overlay/ipv6-settings.js";
import { macFromAddress } from "../../../../overlay/mac-address.js";
import { ETHERNET_MTU } from "../../../../overlay/mtu.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import type {
  GatewayBridge,
  NodeWanted,
  OverlayInterface,
  OverlayNetwork,
  RemoteEndpoint,
  ReturnRoute,
  Sandbox,
} from "../../../../overlay/wanted.js";
import { tunnelNamespace } from "../../../../wireguard/wanted.js";
import { EndpointKind } from "../../../api/generated/tswarm/v1/link.js";
import { bareAddress } from "../../../model/network/address.js";
import { linkMtu } from "../../../model/network/network-mtu.js";
import { SANDBOX_SYSCTLS, UNPRIVILEGED_PORT_START } from "../../../model/network/sandbox-sysctls.js";
import { taskDetour } from "../direct/direct-plan.js";
import type { LocalAttachment, LocalTask } from "../local-task.js";
import type { NetworkFacts } from "../network-facts.js";
import type { RowTable } from "../rows/row-table.js";
import { UNCHECKED_SOURCES } from "../rules/ingress-rules.js";
import {
  ACCEPT_MARKS,
  gatewayReturnRoute,
  ingressGateways,
  REFLECT_MARKS,
  returnRoutes,
} from "../rules/mesh-return.js";
import { type HostReach, hasIpv6Egress } from "./ipv6-egress.js";
import { carriesIpv6 } from "./ipv6-support.js";

export const INGRESS_SANDBOX = "ingress";

export interface NodeNetworkState {
  readonly nodeId: string;
  readonly bridge: GatewayBridge;
  readonly vxlanPort: number;
  readonly tunnelAddress?: string;
  /** The host's own address, where a router translates the tunnel address to it. */
  readonly boundAddress?: string | undefined;
  /** The MTU of the link that carries VXLAN, in bytes. */
  readonly underlayMtu: number;
  /** Whether the kernel supports IPv6. */
  readonly hasIpv6: boolean;
  /** Whether the ingress network carries IPv6 on this node, for native ports. */
  readonly hasMeshIpv6?: boolean;
  /** Whether the packet filter can send connections straight to tasks. */
  readonly hasDirectPaths?: boolean;
  /** What the host can reach; absent while no task has a way out by IPv6, or native ports. */
  readonly hostReach?: HostReach | undefined;
  readonly networks: ReadonlyMap<string, NetworkFacts>;
  readonly tasks: ReadonlyMap<string, LocalTask>;
  /** This node's ingress sandbox; absent until the manager has given it an address. */
  readonly ingress?: { readonly networkId: string; readonly addressPrefix: string };
  /** Addresses on the gateway bridge by sandbox id, with prefix length. */
  readonly gatewayAddresses: ReadonlyMap<string, string>;
}

const INGRESS_SYSCTLS: Readonly<Record<string, string>> = {
  ...SANDBOX_SYSCTLS,
  ...UNCHECKED_SOURCES,
  "net/ipv4/ip_forward": "1",
};
const INGRESS_IPV6: Readonly<Record<string, string>> = { [IPV6_FORWARDING]: "1" };

/**
 * IPv6 is limited to a sandbox's own loopback and to links with an address of a network's IPv6 subnet: link-local addresses would
 * bypass the rules.
 */
const NO_IPV6 = IPV6_OFF_FOR_NEW_LINKS;
const IPV6_FOR_NEW_LINKS: Readonly<Record<string, string>> = { "net/ipv6/conf/default/disable_ipv6": "0" };
/** A sandbox on two networks must not forward packets from one to the other. */
const OVERLAY_IPV6: Readonly<Record<string, string>> = { [IPV6_FORWARDING]: "0" };

/** Programs may listen on ports below 1024 inside a sandbox without a privilege. */
const TASK_SYSCTLS: Readonly<Record<string, string>> = { ...SANDBOX_SYSCTLS, [UNPRIVILEGED_PORT_START]: "0" };

/**
 * Two connections with the same addresses and ports are distinguished by a new source port on their way in. Before Linux 6.7,
 * early demultiplexing delivers a packet to the socket of its old port, because it looks that up first.
 */
const PUBLISHED_SYSCTLS: Readonly<Record<string, string>> = isAtLeast(release(), [6, 7])
  ? {}
  : { "net/ipv4/tcp_early_demux": "0" };

/** @param unchanged sandboxes by their ids, which are not worked out again */
export function nodeWanted(
  state: NodeNetworkState,
  rows: RowTable,
  unchanged?: ReadonlyMap<string, Sandbox>,
): NodeWanted {
  const used = usedNetworks(state);
  const sandboxes = [...state.tasks.values()].map((task) => unchanged?.get(task.id) ?? taskSandbox(task, state, rows));
  const ingress = ingressSandbox(state);
  if (ingress) sandboxes.push(ingress);
  const hasIpv6 = sandboxes.some(({ gateway }) => gateway?.addressPrefix6);
  return {
    gatewayBridge: hasIpv6 ? { ...state.bridge, addressPrefix6: pairedIpv6(state.bridge.addressPrefix) } : state.bridge,
    networks: [...used].map((facts) => overlayNetwork(facts, state, rows)),
    sandboxes,
  };
}

/** Returns the networks that have an interface on this node. */
function usedNetworks(state: NodeNetworkState): ReadonlySet<NetworkFacts> {
  const used = new Set<NetworkFacts>();
  const add = (id: string) => {
    const facts = state.networks.get(id);
    if (facts) used.add(facts);
  };
  if (state.ingress) add(state.ingress.networkId);
  for (const task of state.tasks.values()) for (const attachment of task.attachments) add(attachment.networkId);
  return used;
}

/** Returns the IPv6 address of a network's bridge; undefined while the network has no IPv6 on this node. */
function gatewayPrefix6Of(facts: NetworkFacts, state: NodeNetworkState): string | undefined {
  if (facts.ingress) return state.hasMeshIpv6 ? pairedIpv6(facts.gatewayPrefix) : undefined;
  return carriesIpv6(facts, state) ? facts.gatewayPrefix6 : undefined;
}

export function overlayNetwork(facts: NetworkFacts, state: NodeNetworkState, rows: RowTable): OverlayNetwork {
  const gatewayPrefix6 = gatewayPrefix6Of(facts, state);
  const hasIpv6 = gatewayPrefix6 !== undefined;
  // The WireGuard device has the announced address, which is the only source that its peers accept.
  const tunnelSource = facts.encryption ? state.tunnelAddress : (state.boundAddress ?? state.tunnelAddress);
  return {
    id: facts.id,
    vni: facts.vni,
    gatewayPrefix: facts.gatewayPrefix,
    ...(hasIpv6 && { gatewayPrefix6 }),
    mtu: overlayLinkMtu(facts, state, rows, hasIpv6),
    vxlanPort: state.vxlanPort,
    ...(tunnelSource === undefined ? {} : { tunnelSource }),
    ...(facts.encryption === "ipsec" && {
      underlay: decryptedNamespace(state.nodeId),
      tunnelSourcePort: ENCRYPTED_SOURCE_PORT,
      sender: { lowerIndex: BLACKHOLE_INDEX },
    }),
    ...(facts.encryption === "wireguard" && { underlay: tunnelNamespace(state.nodeId) }),
    remotes: remoteEndpoints(facts.id, state.nodeId, rows, hasIpv6),
  };
}

/** Docker's nodes assume Ethernet's MTU on every path, and a link drops frames above its own. So beside them, this node assumes the same. */
export function overlayLinkMtu(
  facts: NetworkFacts,
  state: Pick<NodeNetworkState, "nodeId" | "underlayMtu" | "tunnelAddress">,
  rows: RowTable,
  hasIpv6: boolean,
): number {
  for (const { isDocker } of rows.endpointsOf(facts.id).values()) {
    if (isDocker) return linkMtu(facts, ETHERNET_MTU, [], hasIpv6);
  }
  return linkMtu(facts, state.underlayMtu, peerPathMtus(facts.id, state.nodeId, rows), hasIpv6, state.tunnelAddress);
}

function* peerPathMtus(networkId: string, nodeId: string, rows: RowTable): Iterable<number> {
  for (const row of rows.endpointsOf(networkId).values()) if (row.nodeId !== nodeId) yield row.pathMtu;
}

/** Returns the endpoints of a network on other nodes. @param hasIpv6 whether to include the IPv6 addresses */
function remoteEndpoints(
  networkId: string,
  nodeId: string,
  rows: RowTable,
  hasIpv6: boolean,
): readonly RemoteEndpoint[] {
  const remotes: RemoteEndpoint[] = [];
  for (const endpoint of rows.endpointsOf(networkId).values()) {
    if (endpoint.nodeId === nodeId) continue;
    const { kind, address, mac, tunnelAddress } = endpoint;
    const address6 =
      hasIpv6 && kind === EndpointKind.ENDPOINT_INGRESS_GATEWAY ? pairedIpv6(address) : endpoint.address6;
    remotes.push(
      hasIpv6 && address6 !== "" ? { address, address6, mac, tunnelAddress } : { address, mac, tunnelAddress },
    );
  }
  return remotes;
}

/** The interface names in a sandbox: the first overlay, the gateway bridge, then the other overlays. */
export interface InterfaceNames {
  readonly overlays: readonly string[];
  readonly gateway?: string;
}

export function interfaceNames(overlayCount: number, hasGateway: boolean): InterfaceNames {
  if (!hasGateway) return { overlays: Array.from({ length: overlayCount }, (_, index) => `eth${index}`) };
  if (overlayCount === 0) return { overlays: [], gateway: "eth0" };
  return {
    overlays: Array.from({ length: overlayCount }, (_, index) => (index === 0 ? "eth0" : `eth${index + 1}`)),
    gateway: "eth1",
  };
}

/** Returns the names of a task's interfaces. An engine calls its own eth0, eth1 and so on, whatever else is in the namespace. */
export function interfaceNamesOf({ attachments, shared, lan }: LocalTask, hasGateway: boolean): InterfaceNames {
  const numbers = attachments.map(({ interfaceNumber }, position) => interfaceNumber ?? position);
  if (shared?.hasLinks || lan)
    return { overlays: numbers.map((number) => `ov${number}`), ...(hasGateway && { gateway: "ovgw" }) };
  const all = interfaceNames(Math.max(-1, ...numbers) + 1, hasGateway);
  return { ...all, overlays: numbers.map((number) => all.overlays[number]!) };
}

/** Returns whether a task is on the gateway bridge. One whose networks are all internal is there only for ports in ingress mode. */
export function hasExternalAccess(task: LocalTask, networks: ReadonlyMap<string, NetworkFacts>): boolean {
  if (task.isIsolated || task.shared?.hasGateway || task.lan?.hasGateway) return false;
  // Routes bring a task to the ingress network, but give it no way out.
  const forRoutes = task.ingressPorts.length === 0 ? task.http?.networkId : undefined;
  const own = task.attachments.filter(({ networkId }) => networkId !== forRoutes);
  return (own.length === 0 && !task.lan) || own.some((one) => !networks.get(one.networkId)?.internal);
}

/** Returns whether the host has to keep a task on its internal networks, because the task can remove its sandbox's rules. */
export function isHeldByHost({ answersOnly, administersNetwork }: LocalTask): boolean {
  return answersOnly === true && administersNetwork === true;
}

/** Returns whether a task has IPv6 on the gateway bridge: as a way out, or to answer on native ports. */
export function hasGatewayIpv6(task: LocalTask, state: NodeNetworkState): boolean {
  if (!state.hasIpv6 || state.bridge.mtu < IPV6_MTU_MIN || !hasExternalAccess(task, state.networks)) return false;
  return task.hasNativePorts === true || hasIpv6Egress(task, state);
}

/** Returns the task's attachment to the ingress network, with the network. */
export function ingressAttachment(task: LocalTask, networks: ReadonlyMap<string, NetworkFacts>) {
  for (const attachment of task.attachments) {
    const facts = networks.get(attachment.networkId);
    if (facts?.ingress) return { attachment, facts };
  }
  return undefined;
}

/** Returns whether the sockets that a task accepts get the return marks of their connections. */
export function marksSockets({ ingressPorts, administersNetwork, shared }: LocalTask): boolean {
  return ingressPorts.length > 0 && !administersNetwork && !shared;
}

/** Returns whether a task's sandbox is prepared for a direct path. It stays so while the path is not used, for open connections. */
export function takesDirect(task: LocalTask, state: NodeNetworkState): boolean {
  if (!state.hasDirectPaths || !task.ingressPorts.some(({ protocol }) => protocol === "tcp")) return false;
  return taskDetour(task, hasExternalAccess(task, state.networks) && state.gatewayAddresses.has(task.id)) === undefined;
}

function taskSandbox(task: LocalTask, state: NodeNetworkState, rows: RowTable): Sandbox {
  const gatewayPrefix = hasExternalAccess(task, state.networks) ? state.gatewayAddresses.get(task.id) : undefined;
  const names = interfaceNamesOf(task, gatewayPrefix !== undefined);
  const ingress = ingressAttachment(task, state.networks);
  const gateways = ingress ? ingressGateways(rows.endpointsOf(ingress.facts.id).values()) : [];
  const ipv6PrefixOf = ({ networkId, addressPrefix6 }: LocalAttachment) => {
    const facts = state.networks.get(networkId);
    return facts && gatewayPrefix6Of(facts, state) ? addressPrefix6 : undefined;
  };
  const hasGateway6 = hasGatewayIpv6(task, state);
  const meshPrefix6 = ingress && ipv6PrefixOf(ingress.attachment);
  const isOnIpv6 = task.attachments.some((one) => one !== ingress?.attachment && ipv6PrefixOf(one));
  const meshRoutes = ingress ? returnRoutes(gateways, ingress.facts.subnet, names.overlays[0]!) : [];
  const isCalledByHost = gatewayPrefix !== undefined && (task.hostPorts.length > 0 || takesDirect(task, state));
  const hostRoutes = isCalledByHost ? [gatewayRoute(state, names)] : [];
  // A task that administers its sandbox could take the MAC address of an ingress sandbox.
  const guardedId = task.administersNetwork ? ingress?.facts.id : task.http?.networkId;
  const linksOfIpv4 = [
    ...names.overlays.filter((_, at) => !ipv6PrefixOf(task.attachments[at]!)),
    (!hasGateway6 && names.gateway) || [],
  ];
  const sysctls = task.shared
    ? { ...SANDBOX_SYSCTLS, ...ipv6Off(state.hasIpv6 ? linksOfIpv4.flat() : []) }
    : {
        ...(task.setsPortStart ? SANDBOX_SYSCTLS : TASK_SYSCTLS),
        ...(state.hasIpv6 && ipv6Settings(task, linksOfIpv4.flat(), isOnIpv6)),
        ...(ingress ? PUBLISHED_SYSCTLS : {}),
        ...(marksSockets(task) && ACCEPT_MARKS),
        ...(hasGateway6 && task.hasNativePorts && REFLECT_MARKS),
      };
  return {
    id: task.id,
    interfaces: task.attachments.map((attachment, index) => ({
      ...overlayInterface(attachment, names.overlays[index]!, ipv6PrefixOf(attachment)),
      ...(attachment.networkId === guardedId && { isGuarded: true }),
    })),
    ...(gatewayPrefix === undefined
      ? {}
      : {
          gateway: {
            name: names.gateway!,
            addressPrefix: gatewayPrefix,
            ...(ingress ? { sourceAddress: bareAddress(ingress.attachment.addressPrefix) } : {}),
            ...(hasGateway6 && { addressPrefix6: pairedIpv6(gatewayPrefix) }),
            ...(isCalledByHost && { callsItself: true }),
            ...((task.allowTo || isHeldByHost(task)) && { isGuarded: true }),
            ...(meshPrefix6 && { sourceAddress6: bareAddress(meshPrefix6) }),
          },
        }),
    returnRoutes: [
      ...inFamilies(meshRoutes, meshPrefix6 !== undefined),
      ...inFamilies(hostRoutes, hasGateway6 && task.hasNativePorts === true),
    ],
    sysctls,
    ...(task.lan && { hasLanLinks: true }),
    ...(task.isHandedOver && { isAdministered: true }),
  };
}

function ipv6Settings(
  task: LocalTask,
  linksOfIpv4: readonly string[],
  hasIpv6: boolean,
): Readonly<Record<string, string>> {
  const forwarding = hasIpv6 ? OVERLAY_IPV6 : {};
  // The engine sets the default for new links itself.
  if (task.lan) return { ...forwarding, ...ipv6Off(linksOfIpv4) };
  return {
    ...NO_IPV6,
    ...forwarding,
    ...(task.administersNetwork && { ...IPV6_FOR_NEW_LINKS, ...ipv6Off(linksOfIpv4) }),
  };
}

/** The links of an engine or of the task itself may need IPv6. In their sandboxes it is turned off on each of ours instead of by default. */
function ipv6Off(links: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(links.map((link) => [`net/ipv6/conf/${link}/disable_ipv6`, "1"]));
}

function ingressSandbox(state: NodeNetworkState): Sandbox | undefined {
  const gatewayPrefix = state.gatewayAddresses.get(INGRESS_SANDBOX);
  if (!state.ingress || gatewayPrefix === undefined) return undefined;
  const names = interfaceNames(1, true);
  const { hasIpv6, hasMeshIpv6 = false, ingress } = state;
  return {
    id: INGRESS_SANDBOX,
    interfaces: [
      overlayInterface(ingress, names.overlays[0]!, hasMeshIpv6 ? pairedIpv6(ingress.addressPrefix) : undefined),
    ],
    gateway: {
      name: names.gateway!,
      addressPrefix: gatewayPrefix,
      ...(hasMeshIpv6 && { addressPrefix6: pairedIpv6(gatewayPrefix) }),
    },
    returnRoutes: inFamilies([{ ...gatewayRoute(state, names), incomingLink: names.overlays[0]! }], hasMeshIpv6),
    sysctls: { ...INGRESS_SYSCTLS, ...(hasIpv6 && NO_IPV6), ...(hasMeshIpv6 && INGRESS_IPV6) },
  };
}

function inFamilies(routes: readonly ReturnRoute[], hasIpv6: boolean): readonly ReturnRoute[] {
  return hasIpv6 ? [...routes, ...routes.map((route) => ({ ...route, via: pairedIpv6(route.via) }))] : routes;
}

function gatewayRoute({ bridge }: NodeNetworkState, { gateway }: InterfaceNames): ReturnRoute {
  return gatewayReturnRoute(bareAddress(bridge.addressPrefix), gateway!);
}

function overlayInterface(
  { networkId, addressPrefix }: Pick<LocalAttachment, "networkId" | "addressPrefix">,
  name: string,
  addressPrefix6?: string,
): OverlayInterface {
  const six = addressPrefix6 === undefined ? {} : { addressPrefix6 };
  return { networkId, name, addressPrefix, ...six, mac: macFromAddress(bareAddress(addressPrefix)) };
}
