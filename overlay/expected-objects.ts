/** Types and constructors for the expected objects of any namespace. All functions are pure. */

import { bytesToIp, ipToBytes } from "../native-bindings/address-text.js";
import type { NamespaceRole } from "./actual-state.js";
import { type ConntrackTimeouts, timeoutSettings } from "./conntrack-timeouts.js";
import { parsePrefix } from "./ipv4.js";
import { isIpv6, parsePrefix6 } from "./ipv6.js";
import type {
  AddressObject,
  FdbObject,
  LinkObject,
  NamespaceKey,
  NeighbourObject,
  RouteObject,
  RuleObject,
  SysctlObject,
} from "./kernel-objects.js";
import { macFromAddress } from "./mac-address.js";
import { LOOPBACK } from "./names.js";

/** The other end of a veth pair. */
export interface Peer {
  /** The namespace that this end of the pair is in. */
  readonly place: NamespaceKey;
  readonly link: string;
}

export interface ExpectedLink extends LinkObject {
  /** The MAC address that the link is created with. Later changes to it are not corrected. */
  readonly firstMac?: string;
  readonly peer?: Peer;
  /** Id of the sandbox that the port serves, for a port in a network's or the host's namespace. */
  readonly sandboxId?: string;
}

export interface ExpectedNamespace {
  /** The namespace's name, or "host" for the host's. */
  readonly place: NamespaceKey;
  readonly role: NamespaceRole;
  /** Id of the network or the sandbox; "" for the host. */
  readonly id: string;
  /** Whether the namespace should have any IPv6 objects, so that they have to be read. */
  readonly ipv6: boolean;
  /** See administered.ts. */
  readonly isAdministered?: boolean;
  /** See lan-links.ts. */
  readonly hasLanLinks?: boolean;
  readonly links: readonly ExpectedLink[];
  readonly addresses: readonly AddressObject[];
  readonly routes: readonly RouteObject[];
  readonly rules: readonly RuleObject[];
  readonly fdb: readonly FdbObject[];
  readonly neighbours: readonly NeighbourObject[];
  readonly sysctls: readonly SysctlObject[];
}

/** The main routing table: RT_TABLE_MAIN of include/uapi/linux/rtnetlink.h. */
export const MAIN_TABLE = 254;
/** The metric that the kernel gives to an IPv6 subnet's route: IP6_RT_PRIO_ADDRCONF of include/net/ip6_route.h. */
const IPV6_SUBNET_METRIC = 256;
/** The metric that the kernel gives to an IPv6 route that is added without one: IP6_RT_PRIO_USER. */
const IPV6_ROUTE_METRIC = 1024;

const BE_LIBERAL = optional("net/netfilter/nf_conntrack_tcp_be_liberal", "1");
const PLAIN_BRIDGE = { stp: false, vlanFiltering: false, multicastSnooping: false };

/**
 * The default connection tracking settings of each namespace on the path of a published port. Without the first, a
 * segment that arrives twice, the second time outside of the window, would not be translated and would get a reset.
 */
const CONNTRACK_TCP_SETTINGS: readonly SysctlObject[] = [BE_LIBERAL, ...timeoutSettings()];

export function conntrackSettings(chosen: ConntrackTimeouts | undefined): readonly SysctlObject[] {
  return chosen ? [BE_LIBERAL, ...timeoutSettings(chosen)] : CONNTRACK_TCP_SETTINGS;
}

export const LOOPBACK_LINK: ExpectedLink = { kind: "link", name: LOOPBACK, type: "loopback", up: true };
export const LOOPBACK_ADDRESS: AddressObject = { kind: "address", link: LOOPBACK, prefix: "127.0.0.1/8" };

/** Describes a bridge. It gets an explicit MAC address, which the kernel then does not change when ports are added or removed. */
export function bridgeLink(name: string, prefix: string, mtu: number): ExpectedLink {
  const mac = macFromAddress(parsePrefix(prefix)!.address);
  return { kind: "link", name, type: "bridge", up: true, mtu, mac, bridge: PLAIN_BRIDGE };
}

export function address(link: string, prefix: string): AddressObject {
  return { kind: "address", link, prefix };
}

/**
 * Describes the link-local address of a link that sends IPv6 packets with another source than its own. Without one, the kernel sends no neighbour
 * solicitation for them (ndisc_send_ns of net/ipv6/ndisc.c). As a /128 it brings no route to other link-local addresses, so only neighbour discovery, which
 * needs none, works between two of them.
 * @param prefix the link's IPv4 address, from which it follows
 */
export function linkLocalAddress(link: string, prefix: string): AddressObject {
  const bytes = ipToBytes("fe80::");
  bytes.set(ipToBytes(parsePrefix(prefix)!.address), 12);
  return address(link, `${bytesToIp(bytes)}/128`);
}

/** The subnet's route that the kernel adds together with an address. For IPv6 it has no source and a metric of its own. */
export function connectedRoute(link: string, prefix: string): RouteObject {
  if (isIpv6(prefix)) {
    const { subnet } = parsePrefix6(prefix)!;
    const base = routeBase(MAIN_TABLE, link);
    return { ...base, metric: IPV6_SUBNET_METRIC, destination: subnet, via: "", source: "", connected: true };
  }
  const { address: source, subnet } = parsePrefix(prefix)!;
  return { ...routeBase(MAIN_TABLE, link), destination: subnet, via: "", source, connected: true };
}

export function defaultRoute(table: number, link: string, via: string, source: string): RouteObject {
  const route = { ...routeBase(table, link), destination: "0.0.0.0/0", via, source, connected: false };
  return isIpv6(via) ? { ...route, destination: "::/0", metric: IPV6_ROUTE_METRIC } : route;
}

function routeBase(table: number, link: string) {
  return { kind: "route", table, metric: 0, link, type: "unicast" } as const;
}

/** Describes a sysctl that must exist and have this value. */
export function exact(path: string, value: string): SysctlObject {
  return { kind: "sysctl", path, value: normalSysctl(value) };
}

/** Normalizes white space, because the kernel separates the numbers of one setting by tabs and people use spaces. */
export function normalSysctl(value: string): string {
  return value.trim().replace(/\s+/g, " ");
}

/** Describes a sysctl that is set only where the kernel has it. */
export function optional(path: string, value: string): SysctlObject {
  return { kind: "sysctl", path, value, optional: true };
}
