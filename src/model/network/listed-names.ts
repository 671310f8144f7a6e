/** What the host names in a list of destinations allow. The module is pure. */
import { getOrAdd } from "../../async/get-or-add.js";
import { canonicalIp } from "./address.js";
import { type AllowList, type ClusterEdge, coversPort, hasAddress, type PortScope, scopeText } from "./allow-lists.js";
import { HOST_GATEWAY } from "./extra-hosts.js";
import { isWildcard, matchesName } from "./name-patterns.js";
import { privateRuns, publicRuns } from "./public-address.js";

/** Some ports at the addresses that a node's resolver has given for some names. */
export interface NameGrant {
  /** Patterns, in sorted order. */
  readonly names: readonly string[];
  /**
   * Whether it is about the nodes' own addresses, and so about a port of the HTTPS proxy. Otherwise they are left out.
   */
  readonly isOfNodes: boolean;
  readonly ports?: PortScope | undefined;
}

const knownNames = new WeakMap<AllowList, readonly string[]>();
const [PUBLIC, PRIVATE] = [publicRuns(), privateRuns()];

/** Returns the patterns of a list, each of them once. */
export function listedNames(list: AllowList | undefined): readonly string[] {
  if (!list) return [];
  return getOrAdd(knownNames, list, () => [...new Set(list.entries.flatMap(({ name }) => name ?? []))]);
}

/** Returns the patterns of a list that stand for a name. @param key as {@link matchesName} takes it */
export function patternsFor(list: AllowList | undefined, key: string): readonly string[] {
  return listedNames(list).filter((pattern) => matchesName(pattern, key));
}

/** Returns the first entry that is a host name or `host-gateway`. */
export function nameOrGatewayEntry(list: AllowList | undefined): string | undefined {
  return list?.entries.find(({ addresses }) => addresses === "name" || addresses === HOST_GATEWAY)?.text;
}

/** Whether outside names that the list does not have get NXDOMAIN. With any address in it, they may lead there. */
export function refusesOtherNames(list: AllowList | undefined): boolean {
  const isOfNames = list?.entries.every(({ addresses }) => addresses === "name" || addresses === HOST_GATEWAY);
  return isOfNames === true && listedNames(list).length > 0;
}

/** Returns one grant for each scope of ports, and one for each port of the HTTPS proxy that an entry covers. */
export function nameGrantsOf({ entries }: AllowList, { proxyPorts }: ClusterEdge): readonly NameGrant[] {
  const named = entries.filter(({ name }) => name !== undefined);
  const namesOf = (some: typeof named): readonly string[] => [...new Set(some.map(({ name }) => name!))].sort();
  const outside = [...Map.groupBy(named, ({ ports }) => scopeText(ports)).values()].map(
    (group): NameGrant => ({ names: namesOf(group), isOfNodes: false, ports: group[0]!.ports }),
  );
  const proxies = proxyPorts.map(({ protocol, port }): NameGrant => {
    const covering = named.filter(({ ports }) => coversPort(ports, { protocol, port }));
    return { names: namesOf(covering), isOfNodes: true, ports: { first: port, last: port, protocol } };
  });
  return [...outside, ...proxies].filter(({ names }) => names.length > 0);
}

/**
 * Whether a name may open an address at all. None opens the loopback, a link-local or a multicast address. Whoever owns
 * a name below a wildcard decides where it leads, so a wildcard opens no private address either.
 */
export function mayOpen(pattern: string, address: string): boolean {
  return hasAddress(PUBLIC, address) || (!isWildcard(pattern) && hasAddress(PRIVATE, address));
}

/** Returns a test of whether an address in its canonical form belongs to a node. */
export function nodeAddressTest({ nodeAddresses }: ClusterEdge): (address: string) => boolean {
  const addresses = new Set(nodeAddresses.map(canonicalIp));
  return (address) => addresses.has(address);
}
