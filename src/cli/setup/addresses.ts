/** Chooses the addresses at which the hosts reach each other, from their own addresses and routes. The name in an SSH login may be no address at all. Pure. */

import { about, type Finding, type Phrase, say } from "../../model/findings/finding.js";
import { contains, type IpFamily, type IpRange, parseAddress, rangeOf } from "../../model/network/address.js";
import { LOCAL_DEVICE, VPN_DEVICE } from "../../model/network/link-kinds.js";
import { isPlaceholder, isPublicAddress } from "../../model/network/public-address.js";

export interface OwnAddress {
  readonly device: string;
  readonly address: string;
  /** Whether the user has given it to this host. */
  readonly isNamed?: boolean;
  /** Whether it is the address of a router, which translates it to one on that device. */
  readonly isTranslated?: boolean;
}

export interface HostNetwork {
  /** The host as the user named it. */
  readonly label: string;
  readonly addresses: readonly OwnAddress[];
  readonly routes: readonly { readonly range: IpRange; readonly device: string }[];
}

/** A VPN's device may have any other name. */
const NETWORK_CARD = /^(eth|en|em\d|bond|venet)/;
const NAME_NAT = "if a host is behind 1:1 NAT, name its public address with --advertise-addr HOST=ADDRESS";
const CHOOSE = "use --advertise-addr to name an interface or a subnet that all hosts share";

/** @param addresses the lines of `ip -o addr` @param routes those of `ip -o route`, each after its family */
export function readNetwork(label: string, addresses: readonly string[], routes: readonly string[]): HostNetwork {
  const known = routes.flatMap((line) => {
    const [family, target = ""] = line.split(/\s+/);
    const range = rangeOf(target === "default" ? (family === "4" ? "0.0.0.0/0" : "::/0") : target);
    const device = / dev (\S+)/.exec(line)?.[1];
    return range && device ? [{ range, device }] : [];
  });
  return {
    label,
    addresses: addresses.flatMap((line) => {
      const [, device = "", , prefix = ""] = line.split(/\s+/);
      const address = prefix.split("/")[0]!;
      const isUsable = !LOCAL_DEVICE.test(device) && !/ (temporary|deprecated)\b/.test(line);
      const ranges = () => known.filter((one) => one.device === device).map(({ range }) => range);
      const leadsNowhere = NETWORK_CARD.test(device) && isPlaceholder(address, ranges);
      return isUsable && !leadsNowhere && parseAddress(address) ? [{ device, address }] : [];
    }),
    routes: known,
  };
}

export const familyOf = (address: string) => parseAddress(address)?.family;

/** Returns the address from which a host would reach another, and whether it has a route of its own for that. */
function sourceFor(host: HostNetwork, target: string): (OwnAddress & { readonly isDirect: boolean }) | undefined {
  const wanted = parseAddress(target);
  const [route] = host.routes
    .filter(({ range }) => wanted && contains(range, wanted))
    .sort((a, b) => b.range.length - a.range.length);
  const own = host.addresses.filter(
    ({ device, address }) => device === route?.device && familyOf(address) === wanted?.family,
  );
  const isDirect = route !== undefined && route.range.length > 1;
  const chosen =
    (isDirect ? own.find(({ address }) => contains(route.range, parseAddress(address)!)) : undefined) ??
    own.find(({ address }) => isPublicAddress(address) === isPublicAddress(target)) ??
    own[0];
  return chosen && { ...chosen, isDirect };
}

/** Returns the address of a new cluster's first host: in a private network that all share, or else the one by which it reaches the internet. */
function firstAddress([first, ...others]: readonly HostNetwork[], family: IpFamily): OwnAddress | undefined {
  const own = inFamily(first!, family).addresses;
  const publicOnes = own.filter(({ address }) => isPublicAddress(address));
  // A private address beside a public one on an interface serves the provider's own routing.
  const isCandidate = ({ device }: OwnAddress) => !publicOnes.some((one) => one.device === device);
  const isShared = ({ address }: OwnAddress) =>
    others.every((host) => {
      const source = sourceFor(host, address);
      return source?.isDirect && source.address !== address && !isPublicAddress(source.address);
    });
  const shared = own.filter(isCandidate).filter(isShared);
  const leadsOut = ({ device }: OwnAddress) =>
    first!.routes.some((one) => one.range.length <= 1 && one.device === device);
  return (
    shared.find(({ device }) => !VPN_DEVICE.test(device)) ??
    shared[0] ??
    publicOnes.find(leadsOut) ??
    own.find(leadsOut) ??
    own[0]
  );
}

/** Returns the host's address that the first fitting value of --advertise-addr names: an interface, a subnet or the address itself. */
export function namedAddress({ addresses }: HostNetwork, wanted: readonly string[]): OwnAddress | undefined {
  const given = addresses.find(({ isNamed }) => isNamed);
  if (given) return given;
  return wanted.flatMap((text) => {
    const range = rangeOf(text);
    return addresses.filter(({ device, address }) =>
      range ? contains(range, parseAddress(address)!) : device === text,
    );
  })[0];
}

/** Leaves out the host's addresses of the other family. */
export function inFamily(host: HostNetwork, family: IpFamily | undefined): HostNetwork {
  return { ...host, addresses: host.addresses.filter(({ address }) => familyOf(address) === family) };
}

/** Chooses the family of a new cluster, which all of its tunnels need. IPv4 comes first, unless --advertise-addr names IPv6 first. */
function newFamily(hosts: readonly HostNetwork[], wanted: readonly string[]): IpFamily {
  const [first, ...others] = hosts;
  const named = (host: HostNetwork, family: IpFamily) => namedAddress(inFamily(host, family), wanted);
  const connectsAll = (family: IpFamily) => {
    if (wanted.length > 0) return hosts.every((host) => named(host, family));
    const own = firstAddress(hosts, family);
    return own !== undefined && others.every((host) => sourceFor(host, own.address));
  };
  const preferred = familyOf((namedAddress(first!, wanted) ?? first!.addresses[0])?.address ?? "") ?? 4;
  return (wanted.length > 0 ? ([preferred, 4, 6] as const) : ([4, 6] as const)).find(connectsAll) ?? preferred;
}

/** Says why a host has no address for tunnels of a family. @param others the other hosts of a new cluster */
function familyProblem(family: IpFamily, isNamed: boolean, others: readonly HostNetwork[] | undefined): Phrase {
  const lack = isNamed
    ? `--advertise-addr matches no IPv${family} address of this host`
    : `this host has no IPv${family} address`;
  if (!others)
    return say`${lack}; the cluster's tunnels use IPv${family}; ${isNamed ? "name" : "give the host"} an IPv${family} address`;
  const otherFamily = family === 4 ? 6 : 4;
  const limited = isNamed ? undefined : others.find((host) => inFamily(host, otherFamily).addresses.length === 0);
  const why = limited ? `${limited.label} has no IPv${otherFamily} address` : `another host has to use IPv${family}`;
  return say`${lack}, and ${why}; all hosts need IPv4, or all need IPv6, from their provider or a VPN`;
}

/**
 * Chooses an address for each host that is to join.
 * @param manager the address of an existing cluster's manager
 * @param wanted the values of --advertise-addr, of which the first that a host has counts
 */
export function chooseAddresses(
  hosts: readonly HostNetwork[],
  manager: string | undefined,
  wanted: readonly string[],
): { readonly chosen: ReadonlyMap<string, OwnAddress>; readonly problems: readonly Finding[] } {
  const chosen = new Map<string, OwnAddress>();
  const problems: Finding[] = [];
  if (hosts.length === 0) return { chosen, problems };
  const family = familyOf(manager ?? "") ?? newFamily(hosts, wanted);
  let target = manager;
  for (const [at, host] of hosts.entries()) {
    const isFirst = at === 0 && manager === undefined;
    const automatic = () => (isFirst ? firstAddress(hosts, family) : sourceFor(host, target!));
    if (wanted.length === 0 && !isFirst && target === undefined) break;
    const own = wanted.length > 0 ? namedAddress(inFamily(host, family), wanted) : automatic();
    const refuse = (code: string, found: Phrase) => problems.push(about(host.label).error(code, found));
    const has = host.addresses.map(({ address, device }) => `${address} on ${device}`).join(", ") || "no address";
    const twin = [...chosen].find(([, { address }]) => address === own?.address)?.[0];
    const hasOtherFamily =
      wanted.length > 0
        ? namedAddress(host, wanted) !== undefined
        : host.addresses.length > 0 && inFamily(host, family).addresses.length === 0;
    if (!own && hasOtherFamily) {
      refuse("other-family", familyProblem(family, wanted.length > 0, manager === undefined ? hosts : undefined));
    } else if (!own) {
      if (wanted.length > 0)
        refuse("no-match", say`--advertise-addr matches none of this host's addresses; the host has ${has}`);
      else if (isFirst) refuse("no-address", say`no address was found that all hosts can reach; this host has ${has}`);
      else refuse("no-route", say`this host has no route to ${target!}; the host has ${has}; ${CHOOSE}`);
    } else if (!own.isNamed && namedAddress(host, [])) {
      refuse("other-family", familyProblem(family, true, manager === undefined ? hosts : undefined));
    } else if (twin !== undefined || own.address === manager) {
      refuse("taken", say`${twin ?? "a manager"} has the same address ${own.address}; ${CHOOSE}`);
    } else if (own.isTranslated && target && isPublicAddress(own.address) && !isPublicAddress(target)) {
      const remedy = manager ? "connect the hosts by a VPN" : NAME_NAT;
      const found = say`the host's address ${own.address} is public, but the cluster's tunnels use the private address ${target}`;
      refuse("public", say`${found}; ${remedy}`);
    } else if (wanted.length === 0 && target !== undefined && isBehindNat(host, own, target)) {
      const found = say`the packets between ${own.address} and ${target} would pass through NAT; one address is private, and the other is public`;
      refuse("behind-nat", say`${found}; ${NAME_NAT}; otherwise connect the hosts by a VPN, or ${CHOOSE}`);
    } else
      chosen.set(host.label, host.addresses.find((one) => one.device === own.device && one.address === own.address)!);
    if (isFirst) target = own?.address;
  }
  return { chosen, problems };
}

function isBehindNat(host: HostNetwork, own: OwnAddress, target: string): boolean {
  return isPublicAddress(own.address) !== isPublicAddress(target) && !sourceFor(host, target)?.isDirect;
}

/** Returns the value for --advertise-addr on the host. A node follows a change of its address only if it was given the interface. */
export function advertised(host: HostNetwork, { device, address, isNamed }: OwnAddress): string {
  if (isNamed) return address;
  const [first, second] = host.addresses.filter((one) => one.device === device).map((one) => one.address);
  return first === address && familyOf(address) === 4 && familyOf(second ?? "") !== 4 ? device : address;
}
