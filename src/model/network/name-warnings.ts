/** Finds the host names in a service's destinations that open less than their author expects. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { administersNetwork } from "../privileges/host-privileges.js";
import { readWorkload } from "../workload.js";
import { canonicalIp, contains, type IpRange, parseAddress, rangeOf, scopeOf } from "./address.js";
import {
  ALLOW_TO_LABEL,
  type AllowEntry,
  type AllowList,
  allowListOf,
  grantsOf,
  type PortScope,
  scopeText,
} from "./allow-lists.js";
import { HOST_GATEWAY, hostAddresses } from "./extra-hosts.js";
import { subtractRuns } from "./ip-ranges.js";
import { includesScope } from "./list-ports.js";
import { allowsAll, allowsPublic, NO_NODES } from "./list-widening.js";
import { listedNames } from "./listed-names.js";
import { isWildcard, matchesName, namePattern } from "./name-patterns.js";
import { publicRuns } from "./public-address.js";
import { RESOLVER_ADDRESS } from "./resolver-address.js";

const NO_EFFECT = `connections to the host names in label ${ALLOW_TO_LABEL} will be blocked`;

/** Lists the names that can open nothing, as far as the specification alone tells. */
export function namesWithoutEffect(spec: ServiceSpec): readonly string[] {
  const list = destinationsOf(spec);
  if (!list || listedNames(list).length === 0) return [];
  if (administersNetwork(spec.task)) {
    return [
      `${NO_EFFECT}, because the service has NET_ADMIN or is privileged; such a task could forge the DNS answers from which tswarm learns the addresses of these names; list IP addresses instead of names, or run the service without NET_ADMIN and privileged mode`,
    ];
  }
  const servers = serversOfNames(spec);
  if (servers.length > 0 && servers.every(isLoopback)) return [unusedServers("on the task's loopback")];
  return [...new Set(ofExtraHosts(list, readWorkload(spec.task).settings.hosts))];
}

/** Returns the DNS servers that a service has chosen, if it has names that depend on them. */
export function serversOfNames(spec: ServiceSpec | undefined): readonly string[] {
  if (listedNames(destinationsOf(spec)).length === 0) return [];
  return readWorkload(spec?.task).settings.dns.nameservers.filter((server) => server !== RESOLVER_ADDRESS);
}

/** Warns if only tasks answer a service's queries. @param subnets those of the service's overlay networks */
export function overlayServersWarning(spec: ServiceSpec | undefined, subnets: readonly IpRange[]): string | undefined {
  const servers = serversOfNames(spec).filter((server) => !isLoopback(server));
  const isOnOverlay = (server: string): boolean => {
    const address = parseAddress(server);
    return address !== undefined && subnets.some((subnet) => contains(subnet, address));
  };
  return servers.length > 0 && servers.every(isOnOverlay) ? unusedServers("on the service's own networks") : undefined;
}

/** A node looks a new name up before a changed list applies, which it cannot do with a wildcard. */
export function newWildcardWarning(before: ServiceSpec | undefined, after: ServiceSpec): string | undefined {
  const [had, has] = [before, after].map(destinationsOf);
  if (!before || !has || had === has) return undefined;
  const known = new Set(listedNames(had));
  const kept = new Set(listedNames(has));
  const removed = had?.entries.filter(({ name }) => name !== undefined && !kept.has(name)) ?? [];
  const losses = new Map<string, boolean>();
  const wildcard = has.entries.find(({ name, ports }) => {
    if (name === undefined || !isWildcard(name) || known.has(name) || allowsPublic(has, ports)) return false;
    const isRelated = (one: AllowEntry): boolean =>
      overlap(one.ports, ports) && (matchesName(name, one.name!) || matchesName(one.name!, name));
    if (!had || removed.some(isRelated)) return true;
    return getOrAdd(losses, scopeText(ports), () => losesPublicAddress(had, has, ports));
  });
  return (
    wildcard &&
    `open connections to hosts under ${wildcard.name} will drop when this change applies; a wildcard in ${ALLOW_TO_LABEL} allows a host only after the next DNS lookup of that host; to keep the connections open, also list each host by its full name`
  );
}

/** A wildcard opens only public addresses, so it replaces no others. */
function losesPublicAddress(had: AllowList, has: AllowList, scope: PortScope | undefined): boolean {
  return grantsOf(had, NO_NODES).some(({ addresses, ports }) => {
    if (!overlap(ports, scope)) return false;
    const ofInternet = subtractRuns(addresses, subtractRuns(addresses, publicRuns()));
    return !allowsAll(has, ofInternet, includesScope(ports, scope) ? scope : ports);
  });
}

/** A program finds such a name in /etc/hosts, and never asks the resolver for it. */
function* ofExtraHosts(list: AllowList, lines: readonly string[]): Iterable<string> {
  for (const { name, address } of hostAddresses(lines)) {
    const key = namePattern(name);
    // An address that leads nowhere is the usual way to block a name.
    if (key === undefined || isLoopback(address) || scopeOf(address) === "unspecified") continue;
    const entry = list.entries.find(
      (one) => one.name !== undefined && matchesName(one.name, key) && !allowsHost(list, address, one.ports),
    );
    if (!entry) continue;
    const host = address.includes(":") ? `[${canonicalIp(address)}]` : address;
    const instead = entry.ports ? `${host}:${scopeText(entry.ports)}` : host;
    yield `label ${ALLOW_TO_LABEL} does not allow ${key}, because the tasks find that name in their extra hosts and never ask DNS; add ${instead}`;
  }
}

function allowsHost(list: AllowList, address: string, scope: PortScope | undefined): boolean {
  if (address === HOST_GATEWAY) {
    return list.entries.some(({ addresses, ports }) => addresses === HOST_GATEWAY && includesScope(ports, scope));
  }
  const range = rangeOf(address);
  return !range || allowsAll(list, [range], scope);
}

function overlap(a: PortScope | undefined, b: PortScope | undefined): boolean {
  if (!a || !b) return true;
  return (!a.protocol || !b.protocol || a.protocol === b.protocol) && a.first <= b.last && b.first <= a.last;
}

function unusedServers(where: string): string {
  return `the host names in label ${ALLOW_TO_LABEL} do not work with a DNS server ${where}, so connections to those hosts will be blocked; remove the service's DNS setting (--dns, or "dns:" in Compose), or list IP addresses instead of names`;
}

function isLoopback(address: string): boolean {
  return scopeOf(address) === "host";
}

function destinationsOf(spec: ServiceSpec | undefined): AllowList | undefined {
  return allowListOf(ALLOW_TO_LABEL, spec?.annotations?.labels);
}
