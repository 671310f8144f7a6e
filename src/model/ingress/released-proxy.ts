/**
 * A proxy of the release 87e7ad40 ignores the rules of a route. So the shares that it would serve wrongly travel, and are stored, with the weight 0, for
 * which it answers 503. Their true weight is in a field that only later proxies know.
 *
 * A proxy of 0.3.0 ignores the rules of route-conditions.ts, and cannot read a path with a sign. Left out, such a route would lose its requests to a
 * shorter one. So it travels as a closed route whose prefix covers its path, and later proxies open it again. This module is pure.
 */
import type { ProxyRoute, RouteShare } from "../../api/generated/tswarm/v1/ingress.js";
import { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";
import { hasConditions } from "./route-conditions.js";
import { enclosingPath, matchOf } from "./route-paths.js";

/** Why a route is closed for a proxy of 0.3.0. */
const TOO_OLD = "older proxy";

/** Returns whether rules keep some clients out. */
export function isProtected(rules: RouteRules | undefined): boolean {
  return Boolean(
    rules &&
      (rules.closedBecause ||
        rules.denies ||
        rules.listenAddresses.length > 0 ||
        rules.needsTrustedProxy ||
        rules.allowed.length > 0 ||
        rules.basicAuth ||
        rules.forwardAuth),
  );
}

/** Returns whether a proxy of 0.3.0 cannot serve a route. */
export function needsConditions({ path, shares }: ProxyRoute): boolean {
  return matchOf(path) !== "segments" || shares.some(({ rules }) => hasConditions(rules));
}

export function forReleasedProxy(wanted: readonly ProxyRoute[]): readonly ProxyRoute[] {
  const routes = withConditionsClosed(wanted);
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

function withConditionsClosed(routes: readonly ProxyRoute[]): readonly ProxyRoute[] {
  const prefixOf = ({ host, path }: ProxyRoute) => host + enclosingPath(path);
  // Of several routes with one prefix, such a proxy would serve any.
  const closed = new Set(routes.filter(needsConditions).map(prefixOf));
  return routes.map((route) => {
    if (!closed.has(prefixOf(route))) return route;
    const path = enclosingPath(route.path);
    const shares = route.shares.map(({ rules = RouteRules.create(), ...share }) => ({
      ...share,
      rules: { ...rules, closedBecause: rules.closedBecause || TOO_OLD },
    }));
    return { ...route, path, shares, ...(path !== route.path && { hiddenPath: route.path }) };
  });
}

/** Undoes {@link forReleasedProxy}. */
export function withTrueWeights(routes: readonly ProxyRoute[]): readonly ProxyRoute[] {
  return withShares(
    routes.map(({ hiddenPath, ...route }) => ({ ...route, path: hiddenPath ?? route.path })),
    ({ hiddenWeight, ...share }) => ({
      ...share,
      weight: hiddenWeight ?? share.weight,
      ...(share.rules?.closedBecause === TOO_OLD && { rules: { ...share.rules, closedBecause: "" } }),
    }),
  );
}

function withShares(routes: readonly ProxyRoute[], change: (share: RouteShare) => RouteShare): readonly ProxyRoute[] {
  return routes.map((route) => ({ ...route, shares: route.shares.map(change) }));
}
