/**
 * Reads routes as releases up to 0.7.0 have stored them in a proxy's folder. They disguised a route that the first
 * proxies would have served wrongly: its shares had the weight 0 or were closed, and its path was a prefix without a
 * sign. This module is pure.
 */
import type { ProxyRoute, RouteShare } from "../../api/generated/tswarm/v1/ingress.js";

/** The reason with which a share was closed only as a disguise. */
const DISGUISE = "older proxy";

/** Returns the routes as they are meant. Those without a disguise stay the same. */
export function withoutDisguise(routes: readonly ProxyRoute[]): readonly ProxyRoute[] {
  return routes.map(({ hiddenPath, ...route }) => ({
    ...route,
    path: hiddenPath ?? route.path,
    shares: route.shares.map(trueShare),
  }));
}

function trueShare({ hiddenWeight, ...share }: RouteShare): RouteShare {
  return {
    ...share,
    weight: hiddenWeight ?? share.weight,
    ...(share.rules?.closedBecause === DISGUISE && { rules: { ...share.rules, closedBecause: "" } }),
  };
}
