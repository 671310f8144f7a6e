/** Finds the host's addresses in the cluster: the address at which other nodes reach it, and the address and link that carry the overlays. */
import { lookup } from "node:dns/promises";
import { isIPv4 } from "node:net";
import { NetlinkError, RouteSocket } from "../../../native-bindings/index.js";
import { underlayPath } from "../../../overlay/underlay.js";
import { attempt } from "../../async/attempt.js";
import { scopeOf } from "../../model/network/address.js";
import { hostPathMtu } from "../../model/network/network-mtu.js";
import {
  DEFAULT_LISTEN,
  formatHostPort,
  isUnspecified,
  parseHostPort,
  systemAddress,
  withoutPlaceholders,
} from "./choose.js";
import { type AddressSettings, followInterfaces } from "./follow.js";
import { type HostInterface, hostInterfaces } from "./interfaces.js";
import { looksTranslated } from "./nat.js";
import { type VpnInterface, vpnAddress, vpnWith, withVpn } from "./vpn.js";

export interface Underlay {
  /** The address that other nodes send VXLAN packets to. */
  readonly address: string;
  /** The host's own address, to which a router translates that one; absent without NAT. */
  readonly boundAddress?: string;
  readonly linkName: string;
  /** The MTU of the link itself, in bytes. */
  readonly linkMtu: number;
  /** The smallest MTU of the paths to the manager and to other nodes, or that of the link where no path is known, in bytes. */
  readonly mtu: number;
}

/** Returns the address of the underlay that the host itself has. */
export function ownAddress({ address, boundAddress }: Underlay): string {
  return boundAddress ?? address;
}

export interface HostAddresses {
  /** The configured addresses; those that were given as interfaces are the interfaces' current ones. */
  readonly told: AddressSettings;
  /** The "HOST:PORT" that is advertised to other nodes. */
  readonly advertiseAddress: string;
  readonly underlay: Underlay;
  /** The advertised address, if it may be that of a NAT router and nothing has chosen the tunnels' address. */
  readonly natCandidate?: string;
  /** The VPN interface that has the data path address or the advertised one. */
  readonly vpn?: VpnInterface;
  /** Whether that interface is missing at present. The addresses stay the same meanwhile. */
  readonly isVpnMissing?: boolean;
}

export class HostFactsError extends Error {
  override readonly name = "HostFactsError";
}

export interface AddressQuery {
  /** The interfaces to choose from; by default those that the host has now. */
  readonly interfaces?: readonly HostInterface[];
  readonly settings: AddressSettings & { readonly vpn?: VpnInterface | undefined };
  /** Managers on other hosts, "HOST:PORT" each. */
  readonly managerAddresses: readonly string[];
  /** The tunnel addresses of other nodes. */
  readonly peers?: Iterable<string>;
  /** The addresses that were chosen before. They are kept for as long as the host has them. */
  readonly present?: HostAddresses;
}

/**
 * Chooses the addresses that this host uses in the cluster.
 * @throws HostFactsError or AddressError when no address fits, or more than one does
 */
export async function findHostAddresses(query: AddressQuery): Promise<HostAddresses> {
  const { present, interfaces: existing = hostInterfaces() } = query;
  const { vpn: lastVpn, natAddress } = query.settings;
  const interfaces = withVpn(existing, lastVpn);
  const configured = followInterfaces(query.settings, interfaces);
  const { listenAddress = DEFAULT_LISTEN } = configured;
  const own = (address: string) => linkWith(interfaces, address) !== undefined;
  // A VPN adds its routes and names after its address. Until then, the route to the manager is the default route.
  const manager = lastVpn ? undefined : await resolveFirst(query.managerAddresses.map(hostOf));
  const towards = lastVpn ? vpnAddress(interfaces, lastVpn) : manager && sourceTowards(manager);
  const kept = present && own(hostOf(present.advertiseAddress)) ? present.advertiseAddress : undefined;
  const advertiseAddress =
    configured.advertiseAddress ??
    kept ??
    formatHostPort(towards ?? systemAddress(interfaces), parseHostPort(listenAddress)!.port!);
  const listened = hostOf(listenAddress);
  // The advertised address may belong to another device that translates it to this host's. Then the source address that this host would use
  // towards it is also the one it uses towards other nodes.
  const advertised = hostOf(advertiseAddress);
  const outward = own(advertised) ? undefined : outwardAddress(advertised);
  // A VPN that has appeared with the advertised address replaces the link that was chosen without it.
  const first = vpnWith(interfaces, [advertised]) ? advertised : present && ownAddress(present.underlay);
  const behindNat = natAddress
    ? [natAddress, natAddress === advertised ? listened : "", outwardAddress(natAddress) ?? ""]
    : [];
  const candidates = [...behindNat, first ?? "", advertised, listened, towards ?? "", outward ?? ""].filter(
    (one) => one !== "" && !isUnspecified(one) && own(one),
  );
  const address =
    configured.dataPathAddress ?? chooseFamily(candidates, interfaces) ?? systemAddress(interfaces, "--data-path-addr");
  const underlay = underlayAt(interfaces, address, [
    ...(manager === undefined ? [] : [manager]),
    ...sample(query.peers),
  ]);
  const mtu = present ? steadyMtu(underlay, present.underlay) : underlay.mtu;
  const vpn = vpnWith(interfaces, [address, advertised]);
  const onVpn = vpn && { vpn, isVpnMissing: !linkWith(existing, vpn.address) };
  if (natAddress && !isIPv4(address)) {
    throw new HostFactsError(
      `${natAddress} cannot be the data path address; no interface of this host has that address, so tswarm assumes that the host is behind NAT; a host behind NAT needs a local IPv4 address, but none was found; give the host an IPv4 address, or set --data-path-addr to one of the host's own addresses`,
    );
  }
  const translated = natAddress && natAddress !== address ? { address: natAddress, boundAddress: address } : {};
  const isOpen = !natAddress && !configured.dataPathAddress && !vpn && !own(advertised);
  const candidate = isOpen && looksTranslated(advertised, address) && { natCandidate: advertised };
  return { told: configured, advertiseAddress, underlay: { ...underlay, mtu, ...translated }, ...candidate, ...onVpn };
}

/** Prefers IPv4, since all nodes need the same family: IPv6 carries overlays only between hosts that have nothing else. */
function chooseFamily(candidates: readonly string[], interfaces: readonly HostInterface[]): string | undefined {
  // The bridges of Docker and of tswarm have IPv4 on every host.
  const hasIpv4 = withoutPlaceholders(interfaces).some(
    ({ addresses, isUp, kind }) => isUp && kind !== "bridge" && addresses.some(isGlobalIpv4),
  );
  return candidates.find((one) => isIPv4(one)) ?? (hasIpv4 ? undefined : candidates[0]);
}

function isGlobalIpv4(address: string): boolean {
  return isIPv4(address) && scopeOf(address) === "global";
}

/** Raises the MTU only when the link or its MTU has changed, since the kernel forgets after a while what it has learned of a path. */
function steadyMtu(underlay: Underlay, before: Underlay): number {
  const isSameLink = underlay.linkName === before.linkName && underlay.linkMtu === before.linkMtu;
  return isSameLink ? Math.min(underlay.mtu, before.mtu) : underlay.mtu;
}

/** Describes a change of the host's addresses or MTU for the log. */
export function describeAddressChange(before: HostAddresses, now: HostAddresses): string {
  const changes = [
    ["advertised address", before.advertiseAddress, now.advertiseAddress],
    ["data path address", before.underlay.address, now.underlay.address],
    ["address behind NAT", ...[before, now].map((one) => one.underlay.boundAddress ?? "none")],
    ["link", before.underlay.linkName, now.underlay.linkName],
    ["MTU", before.underlay.mtu, now.underlay.mtu],
    [`${now.vpn?.name ?? before.vpn?.name}`, ...[before, now].map((one) => (one.isVpnMissing ? "missing" : "present"))],
  ];
  return changes.flatMap(([what, old, fresh]) => (old === fresh ? [] : [`${what} ${fresh} (was ${old})`])).join(", ");
}

/** In a large cluster only this many paths are checked, since their MTUs hardly ever differ. */
const MAX_PATHS = 64;

function sample(peers: Iterable<string> = []): readonly string[] {
  return [...peers].sort().slice(0, MAX_PATHS);
}

function pathMtu(peer: string): number | undefined {
  // The kernel refuses the look-up when no route leads to the address at present.
  return attempt(() => underlayPath(peer).mtu, NetlinkError);
}

/** Returns the source address that this host would use towards another address. */
function outwardAddress(peer: string): string | undefined {
  return attempt(() => {
    using socket = RouteSocket.open();
    return socket.routeTo({ destination: peer }).preferredSource;
  }, NetlinkError);
}

function underlayAt(interfaces: readonly HostInterface[], address: string, others: readonly string[]): Underlay {
  const link = linkWith(interfaces, address);
  if (!link) {
    throw new HostFactsError(
      `${address} cannot be the data path address; the value of --data-path-addr must be an address of this host, which has ${list(interfaces)}`,
    );
  }
  const known = (others.length > 0 ? others : [address]).flatMap((peer) => pathMtu(peer) ?? []);
  // Without the routes of a VPN, the paths that are known are those of another link.
  const limits = vpnWith(interfaces, [address]) ? [link.mtu] : [];
  return { address, linkName: link.name, linkMtu: link.mtu, mtu: hostPathMtu(link.mtu, [...known, ...limits]) };
}

function linkWith(interfaces: readonly HostInterface[], address: string): HostInterface | undefined {
  return interfaces.find(({ addresses }) => addresses.includes(address));
}

function list(interfaces: readonly HostInterface[]): string {
  const all = interfaces.flatMap(({ name, addresses }) =>
    addresses.filter((address) => scopeOf(address) === "global").map((address) => `${address} (${name})`),
  );
  return all.join(", ") || "none";
}

/** Returns the source address of the route to the manager; undefined for a loopback address. @throws HostFactsError when there is no route */
function sourceTowards(manager: string): string | undefined {
  using socket = RouteSocket.open();
  try {
    const source = socket.routeTo({ destination: manager }).preferredSource;
    return source?.startsWith("127.") ? undefined : source;
  } catch (error) {
    throw new HostFactsError(`no route to the manager: ${(error as Error).message}`);
  }
}

/** Resolves the first host that has an address; one is enough. @throws HostFactsError when there are hosts and none has an address */
async function resolveFirst(hosts: readonly string[]): Promise<string | undefined> {
  const known = hosts.find((host) => isIPv4(host));
  if (known !== undefined) return known;
  const errors: string[] = [];
  for (const host of hosts) {
    try {
      return (await lookup(host)).address;
    } catch (error) {
      errors.push(`cannot resolve ${host} (${(error as NodeJS.ErrnoException).code})`);
    }
  }
  if (errors.length === 0) return undefined;
  throw new HostFactsError(`cannot find a manager: ${errors.join(", ")}`);
}

function hostOf(address: string): string {
  return parseHostPort(address)?.host ?? address;
}
