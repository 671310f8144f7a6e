/**
 * A proxy of the release 87e7ad40 ignores the rules of a route. So the shares that it would serve wrongly travel, and are stored, with the weight 0, for
 * which it answers 503. Their true weight is in a field that only later proxies know. This module is pure.
 */
import type { ProxyRoute, RouteShare } from "../api/generated/tswarm/v1/ingress.js";
import type { RouteRules } from "../api/generated/tswarm/v1/route_rules.js";

/** Returns whether rules keep some clients out. */
export function isProtected(rules: RouteRules | undefined): boolean {
  return Boolean(rules && (rules.closedBecause || rules.allowed.length > 0 || rules.basicAuth || rules.forwardAuth));
}

export function forReleasedProxy(routes: readonly ProxyRoute[]): readonly ProxyRoute[] {
  // Another spelling of a path could lead through an open route of the service to what a protected one guards.
  const guarded = new Set(
    routes.flatMap(({ shares }) => shares.filter(({ rules }) => isProtected(rules)).map(({ serviceId }) => serviceId)),
  );
  const isMisread = ({ serviceId, route, target, rules }: RouteShare) =>
    guarded.has(serviceId) ||
    Boolean(route || target?.isTls || rules?.redirect || rules?.upstream || rules?.stripsPrefix);
  return withShares(routes, (share) =>
    share.weight > 0 && isMisread(share) ? { ...share, weight: 0, hiddenWeight: share.weight } : share,
  );
}

/** Undoes {@link forReleasedProxy}. */
export function withTrueWeights(routes: readonly ProxyRoute[]): readonly ProxyRoute[] {
  return withShares(routes, ({ hiddenWeight, ...share }) => ({ ...share, weight: hiddenWeight ?? share.weight }));
}

function withShares(routes: readonly ProxyRoute[], change: (share: RouteShare) => RouteShare): readonly ProxyRoute[] {
  return routes.map((route) => ({ ...route, shares: route.shares.map(change) }));
}
