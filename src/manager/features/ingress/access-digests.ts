/** Sums up what decides who may call each service through a proxy. The module is pure. */
import type { IngressSettings, ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { hostAndWildcard } from "../../../model/ingress/route-paths.js";
import { digestOf } from "../../link/missed-limits.js";

/**
 * Returns a digest by service id. It covers all routes of the service's hosts, because another route may take a path or
 * a name below a wildcard, and protect it. The rules name the secrets of their password files.
 */
export function accessDigests(routes: readonly ProxyRoute[], settings: IngressSettings): ReadonlyMap<string, string> {
  const { isEnabled, constraints, trustedProxies, proxyProtocol } = settings;
  const digestsOfHosts = new Map<string, string[]>();
  const hostsOfServices = new Map<string, Set<string>>();
  for (const [host, own] of Map.groupBy(routes, (route) => route.host)) {
    const digest = digestOf(
      own.map(({ path, isPlain, shares }) => [host, path, isPlain, shares.map((one) => one.rules)]),
    );
    for (const name of new Set(hostAndWildcard(host))) getOrAdd(digestsOfHosts, name, () => []).push(digest);
    for (const { serviceId } of own.flatMap(({ shares }) => shares))
      getOrAdd(hostsOfServices, serviceId, () => new Set<string>()).add(host);
  }
  return new Map(
    [...hostsOfServices].map(([serviceId, hosts]) => {
      const ofHosts = [...hosts].map((host) => digestsOfHosts.get(host));
      return [serviceId, digestOf([isEnabled, constraints, trustedProxies, proxyProtocol, ofHosts])];
    }),
  );
}
