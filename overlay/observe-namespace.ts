/**
 * Reads one namespace through a netlink socket in it, and turns the kernel's dumps into objects that have names in place of
 * indexes.
 */
import { readFileSync } from "node:fs";
import { AF_INET, AF_INET6 } from "../native-bindings/libc.js";
import { NetlinkError } from "../native-bindings/netlink/errors.js";
import {
  type FdbEntry,
  type Link,
  type Neighbour,
  type PortRange,
  type Route,
  type RouteSocket,
  type Rule,
  rt,
} from "../native-bindings/route/index.js";
import { sysctlFile } from "../netns/sysctl.js";
import type { ActualLink, ActualNamespace } from "./actual-state.js";
import { isReturnRule, isReturnTable } from "./administered.js";
import { droppedReceived } from "./cleartext-drop.js";
import { MAIN_TABLE, normalSysctl, RETURN_RULE_PRIORITY } from "./expected-state.js";
import { hasOwnIpv6, ipv6SwitchOf } from "./ipv6-settings.js";
import {
  type AddressObject,
  type FdbObject,
  HOST,
  isGroupMac,
  type NamespaceKey,
  type NeighbourObject,
  type RouteObject,
  type RuleObject,
  type SysctlObject,
} from "./kernel-objects.js";
import { isGatewayPort, isSharedNamespace, LOOPBACK, OWN_LINK_GROUP, VXLAN_SENDER } from "./names.js";
import type { ObservationTarget } from "./scope.js";

/** What a namespace is searched for, beyond the coverage. */
export interface NamespaceView {
  readonly nodeId: string;
  readonly gatewayBridge: string;
  /** A descriptor of the host's namespace. */
  readonly hostFd: number;
  /** The namespace that should have the UDP sockets of this one's VXLAN devices, when it is not the host's and exists. */
  readonly underlay?: { readonly name: NamespaceKey; readonly fd: number };
  /** Paths below /proc/sys of the settings to read. */
  readonly settings: readonly string[];
  /** Whether IPv6 objects are wanted. Elsewhere they are read only if some are left over, because each address family costs further dumps. */
  readonly ipv6: boolean;
}

/**
 * Reads the parts of a namespace that `target` covers.
 * @param socket a socket of the namespace that the calling thread is in
 * @throws NetlinkError, NetlinkTransportError, the error of reading a setting
 */
export function observeNamespace(socket: RouteSocket, target: ObservationTarget, view: NamespaceView): ActualNamespace {
  const { place, role, coverage } = target;
  const isShared = isSharedNamespace(place);
  const raw = findLinks(socket, target, view).filter(
    ({ name, group }) => !isShared || name === LOOPBACK || group === OWN_LINK_GROUP,
  );
  const nameOf = new Map(raw.map(({ index, name }) => [index, name]));
  const hasTunnel = raw.some(({ kind, linkNamespaceId }) => kind === "vxlan" && linkNamespaceId !== undefined);
  const underlaysById = new Map<number, NamespaceKey>();
  if (hasTunnel) {
    if (view.underlay) underlaysById.set(socket.namespaceId(view.underlay.fd), view.underlay.name);
    underlaysById.set(socket.namespaceId(view.hostFd), HOST);
  }
  const links = new Map(raw.map((link) => [link.name, toLink(link, nameOf, underlaysById)]));
  const sender = links.get(VXLAN_SENDER);
  if (sender?.vxlan?.lowerIndex) {
    const dropsReceived = droppedReceived(VXLAN_SENDER) !== undefined;
    // Before Linux 5.18 no port can be locked, and the rule alone has to do.
    const { locked = true } = raw.find(({ index }) => index === sender.index)?.port ?? {};
    const port = sender.port && { ...sender.port, locked };
    links.set(VXLAN_SENDER, { ...sender, vxlan: { ...sender.vxlan, dropsReceived }, ...(port && { port }) });
  }
  const devices = raw.filter(({ kind, name }) => kind === "vxlan" && covers(coverage.entries, name));
  const leftOn = coverage.sysctls ? findIpv6LeftOn(view.settings, raw) : [];
  const families = view.ipv6 || leftOn.length > 0 ? BOTH_FAMILIES : IPV4_ALONE;
  const routed = place === HOST ? raw.filter(({ name }) => name === view.gatewayBridge) : raw;
  const routes = coverage.routing
    ? families.flatMap((family) => findRoutes(socket, routed, place === HOST, family))
    : [];
  return {
    place,
    role,
    coverage,
    links,
    addresses: coverage.routing ? families.flatMap((family) => findAddresses(socket, routed, family)) : [],
    routes: isShared ? routes.filter(({ link }) => link !== LOOPBACK && links.has(link)) : routes,
    ...(coverage.routing && place !== HOST ? findRules(socket, families) : { rules: [] }),
    fdb: role === "network" ? findFdb(socket, raw, target) : [],
    neighbours: role === "network" ? devices.flatMap((device) => findNeighbours(socket, device, families)) : [],
    sysctls: coverage.sysctls ? [...findSettings(view.settings, raw), ...leftOn] : [],
  };
}

const IPV4_ALONE: readonly number[] = [AF_INET];
const BOTH_FAMILIES: readonly number[] = [AF_INET, AF_INET6];

function covers(names: "all" | ReadonlySet<string>, name: string): boolean {
  return names === "all" || names.has(name);
}

function findLinks(socket: RouteSocket, { place, coverage }: ObservationTarget, view: NamespaceView): readonly Link[] {
  const { links } = coverage;
  if (links !== "all") return [...links].flatMap((name) => socket.link({ name }) ?? []);
  const all = socket.links({ ipv6: true });
  if (place !== HOST) return all;
  return all.filter(({ name }) => name === view.gatewayBridge || isGatewayPort(view.nodeId, name));
}

/**
 * Converts a link as the kernel reports it, replacing indexes and namespace ids by names.
 * @param underlaysById the namespaces that can have the UDP socket of a VXLAN device, by their ids
 */
function toLink(
  link: Link,
  nameOf: ReadonlyMap<number, string>,
  underlaysById: ReadonlyMap<number, NamespaceKey>,
): ActualLink {
  const { name, index, kind, up, mtu, mac, master, peerIndex, bridge, vxlan, port, linkNamespaceId = -1 } = link;
  // The kernel uses the id -1 for every namespace that has none here.
  const underlay = linkNamespaceId < 0 ? undefined : underlaysById.get(linkNamespaceId);
  return {
    kind: "link",
    name,
    type: kind,
    index,
    up,
    mtu,
    mac,
    master: master === 0 ? "" : (nameOf.get(master) ?? `link ${master}`),
    peerIndex: kind === "veth" ? peerIndex : 0,
    // A kernel without a feature does not report its attribute, and behaves as if the feature were off.
    ...(bridge && {
      bridge: {
        stp: bridge.stp ?? false,
        vlanFiltering: bridge.vlanFiltering ?? false,
        multicastSnooping: bridge.multicastSnooping ?? false,
      },
    }),
    ...(vxlan && {
      vxlan: {
        vni: vxlan.vni ?? 0,
        port: vxlan.port ?? 0,
        sourcePort: onlyPort(vxlan.sourcePorts),
        local: vxlan.local ?? "",
        local6: vxlan.local6 ?? "",
        learning: vxlan.learning ?? false,
        proxy: vxlan.proxy ?? false,
        l2Miss: vxlan.l2Miss ?? false,
        l3Miss: vxlan.l3Miss ?? false,
        underlayIsHost: underlay === HOST,
        lowerIndex: vxlan.lowerIndex ?? 0,
        ...(underlay === HOST ? {} : { underlay: underlay ?? "" }),
      },
    }),
    ...(port && {
      port: {
        isolated: port.isolated ?? false,
        learning: port.learning ?? false,
        unicastFlood: port.unicastFlood ?? false,
        multicastFlood: port.multicastFlood ?? false,
        ...(port.hairpin && { hairpin: true }),
      },
    }),
  };
}

/** Returns the only port of a range, whose upper bound is exclusive, or 0 when the range is not a single port. */
function onlyPort({ low, high }: PortRange = { low: 0, high: 0 }): number {
  return high - low === 1 ? low : 0;
}

function findAddresses(socket: RouteSocket, links: readonly Link[], family: number): readonly AddressObject[] {
  const nameOf = new Map(links.map(({ index, name }) => [index, name]));
  const only = links.length === 1 ? { family, linkIndex: links[0]!.index } : { family };
  if (links.length === 0) return [];
  return socket.addresses(only).flatMap(({ linkIndex, address, prefixLength }) => {
    const link = nameOf.get(linkIndex);
    return link === undefined ? [] : [{ kind: "address" as const, link, prefix: `${address}/${prefixLength}` }];
  });
}

function findRoutes(
  socket: RouteSocket,
  links: readonly Link[],
  onHost: boolean,
  family: number,
): readonly RouteObject[] {
  const nameOf = new Map(links.map(({ index, name }) => [index, name]));
  if (onHost && links.length === 0) return [];
  const found = socket.routes({
    family,
    ...(onHost ? { linkIndex: links[0]!.index, table: MAIN_TABLE } : {}),
  });
  return found.filter(({ table }) => table !== rt.RT_TABLE_LOCAL).map((route) => toRoute(route, nameOf));
}

function toRoute(route: Route, nameOf: ReadonlyMap<number, string>): RouteObject {
  const { destination, table, type, linkIndex, gateway, preferredSource, priority, protocol, nextHops } = route;
  return {
    kind: "route",
    table: table ?? MAIN_TABLE,
    destination,
    metric: priority ?? 0,
    link: linkIndex === undefined ? "" : (nameOf.get(linkIndex) ?? `link ${linkIndex}`),
    type: type ?? "unicast",
    via: nextHops ? "several" : (gateway ?? ""),
    source: preferredSource ?? "",
    connected: protocol === rt.RTPROT_KERNEL && gateway === undefined,
  };
}

/**
 * Finds the rules that select by mark or link alone, and have our priority or lead to a return table. Of the kernel's rules and those of other programs, only the
 * place of the first counts.
 */
function findRules(
  socket: RouteSocket,
  families: readonly number[],
): Pick<ActualNamespace, "rules" | "firstOtherRule"> {
  const rules: RuleObject[] = [];
  let firstOtherRule = Number.POSITIVE_INFINITY;
  for (const rule of families.flatMap((family) => rulesOf(socket, family))) {
    const { priority = 0, mark, mask, table, source, destination, incomingLink, outgoingLink } = rule;
    const byMark = [source, destination, incomingLink, outgoingLink].every((selector) => selector === undefined);
    const isReturn = byMark && isReturnRule(rule);
    if (priority > 0 && !isReturn) firstOtherRule = Math.min(firstOtherRule, priority);
    const family = rule.family === AF_INET6 && { isIpv6: true };
    const byLink = incomingLink && [mark, source, destination, outgoingLink].every((one) => one === undefined);
    if (byLink && priority === RETURN_RULE_PRIORITY && isReturnTable(table ?? 0)) {
      rules.push({ kind: "rule", priority, mark: 0, mask: 0, incomingLink, table: table!, ...family });
    } else if (mark !== undefined && (isReturn || (byMark && priority === RETURN_RULE_PRIORITY))) {
      rules.push({ kind: "rule", priority, mark, mask: mask ?? 0xffffffff, table: table ?? 0, ...family });
    }
  }
  return { rules, firstOtherRule };
}

function rulesOf(socket: RouteSocket, family: number): readonly Rule[] {
  try {
    return socket.rules(family);
  } catch (error) {
    // A kernel can have IPv6 without CONFIG_IPV6_MULTIPLE_TABLES.
    if (family === AF_INET6 && error instanceof NetlinkError && error.code === "EAFNOSUPPORT") return [];
    throw error;
  }
}

function findFdb(socket: RouteSocket, links: readonly Link[], { coverage }: ObservationTarget): readonly FdbObject[] {
  const byIndex = new Map(links.map((link) => [link.index, link]));
  const covered = links.filter(({ name }) => covers(coverage.entries, name));
  const entries =
    coverage.entries === "all" ? socket.fdb() : covered.flatMap(({ index }) => socket.fdb({ linkIndex: index }));
  return entries.flatMap((entry) => toFdb(entry, byIndex.get(entry.linkIndex)) ?? []);
}

/**
 * Converts an FDB entry. A bridge's entries for the addresses of its own ports and for VLANs (which it does not filter) are left
 * out, as are the addresses that devices other than VXLAN list for themselves.
 */
function toFdb(entry: FdbEntry, link: Link | undefined): FdbObject | undefined {
  if (!link) return undefined;
  const { mac, state = 0, flags = 0 } = entry;
  if ((flags & rt.NTF_SELF) !== 0) {
    if (link.kind !== "vxlan") return undefined;
    const fixed = (state & (rt.NUD_PERMANENT | rt.NUD_NOARP)) !== 0;
    return { kind: "fdb", mac, link: link.name, table: "self", tunnel: tunnelOf(entry), fixed };
  }
  if (link.master === 0 || entry.vlan !== undefined || (state & rt.NUD_PERMANENT) !== 0) return undefined;
  return { kind: "fdb", mac, link: link.name, table: "master", tunnel: "", fixed: (state & rt.NUD_NOARP) !== 0 };
}

/** The other node's address, with the port and VNI where they differ from the device's own. */
function tunnelOf({ tunnelAddress, tunnelPort, vni, tunnelLinkIndex }: FdbEntry): string {
  const port = tunnelPort === undefined ? "" : ` port ${tunnelPort}`;
  const network = vni === undefined ? "" : ` vni ${vni}`;
  return `${tunnelAddress ?? ""}${port}${network}${tunnelLinkIndex === undefined ? "" : ` via ${tunnelLinkIndex}`}`;
}

function findNeighbours(socket: RouteSocket, device: Link, families: readonly number[]): readonly NeighbourObject[] {
  return families
    .flatMap((family) => socket.neighbours({ family, linkIndex: device.index }))
    .flatMap((neighbour) => toNeighbour(neighbour, device) ?? []);
}

/** Converts a neighbour entry. The entries that the kernel creates for group addresses are left out. */
function toNeighbour({ address, mac, state = 0 }: Neighbour, device: Link): NeighbourObject | undefined {
  if ((state & rt.NUD_NOARP) !== 0 || (mac !== undefined && mac !== "" && isGroupMac(mac))) return undefined;
  const permanent = (state & rt.NUD_PERMANENT) !== 0;
  return { kind: "neighbour", address, link: device.name, mac: mac ?? "", permanent };
}

/** Reads the wanted settings. A link's IPv6 settings were reported together with the link; the others are read from files. */
function findSettings(paths: readonly string[], links: readonly Link[]): readonly SysctlObject[] {
  const reported = new Map<string, number>();
  for (const { name, ipv6 } of links) {
    for (const [setting, value] of Object.entries(ipv6 ?? {})) reported.set(`net/ipv6/conf/${name}/${setting}`, value);
  }
  return paths.map((path) => {
    const value = reported.get(path);
    return value === undefined ? readSetting(path) : { kind: "sysctl", path, value: String(value) };
  });
}

/** Finds the links on which IPv6 was enabled for an earlier wanted state. */
function findIpv6LeftOn(wantedPaths: readonly string[], links: readonly Link[]): readonly SysctlObject[] {
  return links
    .filter(({ name, ipv6 }) => hasOwnIpv6(ipv6) && name !== LOOPBACK && !wantedPaths.includes(ipv6SwitchOf(name)))
    .map(({ name }) => ({ kind: "sysctl", path: ipv6SwitchOf(name), value: "0", leftOn: name }));
}

/** Reads a setting of the thread's namespace. */
export function readSetting(path: string): SysctlObject {
  try {
    return { kind: "sysctl", path, value: normalSysctl(readFileSync(sysctlFile(path), "utf8")) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { kind: "sysctl", path, value: undefined };
    throw error;
  }
}
