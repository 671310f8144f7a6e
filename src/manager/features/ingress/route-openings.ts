/** Compares who is admitted before and after a write, whatever it has changed: labels, a policy, or the services that exist. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import type { ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { RouteRules } from "../../../api/generated/tswarm/v1/route_rules.js";
import { hostAndWildcard, matchesPath, routeOfRequest, sampleRequests } from "../../../model/ingress/route-paths.js";
import { isProtected } from "../../../model/ingress/route-protection.js";
import { includes, rangeOf } from "../../../model/network/address.js";

export interface Opening {
  /** The host and path. */
  readonly name: string;
  /** The service that gets its requests afterwards. */
  readonly serviceId: string;
  readonly text: string;
  /** The route that has had the requests so far. */
  readonly from: ProxyRoute;
}

const ALL = ["0.0.0.0/0", "::/0"];
const NO_RULES = RouteRules.fromPartial({});

/** The ways in which rules admit more clients. Nobody can tell which of two passwords or login services is stricter, so another one does not count. */
const LOSSES: readonly (readonly [text: string, isLost: (before: RouteRules, after: RouteRules) => boolean])[] = [
  ["was blocked (403 for every request), and this change lifts the block", (before) => before.denies === true],
  ["no longer asks for a password", (before, after) => Boolean(before.basicAuth && !after.basicAuth)],
  ["no longer asks for a login", (before, after) => Boolean(before.forwardAuth && !after.forwardAuth)],
  [
    "also admits clients that bypass the trusted proxies",
    (before, after) => Boolean(before.needsTrustedProxy && !after.needsTrustedProxy),
  ],
  ["admits clients from every address", (before, after) => before.allowed.length > 0 && after.allowed.length === 0],
  ["admits clients from more addresses", (before, after) => hasMore(before.allowed, after.allowed)],
  [
    "is no longer limited to its former listen addresses (label tswarm.http.listen), so it can be reached on more of the nodes' IP addresses",
    ({ listenAddresses: before }, { listenAddresses: after }) => hasMore(before, after.length > 0 ? after : ALL),
  ],
];

/** Finds the requests that both tables route, and that pass fewer access rules afterwards. */
export function openings(before: readonly ProxyRoute[], after: readonly ProxyRoute[]): readonly Opening[] {
  const known = Map.groupBy(before, ({ host }) => host);
  const wanted = Map.groupBy(after, ({ host }) => host);
  const found = new Map<string, Opening>();
  for (const host of new Set([...known.keys(), ...wanted.keys()])) {
    const old = routesOfHost(known, host);
    const next = routesOfHost(wanted, host);
    if (!old.some(({ shares }) => shares.some(({ rules }) => isProtected(rules)))) continue;
    const changed = changedPaths(old, next);
    for (const path of new Set([...old, ...next].flatMap((route) => sampleRequests(route.path)))) {
      if (!changed.some((marked) => matchesPath(marked, path))) continue;
      const was = routeOfRequest(old, host, path);
      const is = routeOfRequest(next, host, path);
      const loss = lossOf(was, is);
      if (!loss) continue;
      // The narrower of the two routes tells which requests are meant.
      const name = host + (was!.path.length > is!.path.length ? was : is)!.path;
      found.set(name, {
        name,
        from: was!,
        serviceId: loss.serviceId,
        text: `route ${name} becomes less protected: it ${loss.text}`,
      });
    }
  }
  return [...found.values()];
}

/** Lists the paths of the routes that differ. A host may have thousands, and only requests for these can open. */
function changedPaths(before: readonly ProxyRoute[], after: readonly ProxyRoute[]): readonly string[] {
  const pairs = Map.groupBy([...before, ...after], ({ host, path }) => host + path);
  return [...pairs.values()].flatMap(([one, other]) => (isDeepStrictEqual(one, other) ? [] : one!.path));
}

function lossOf(before: ProxyRoute | undefined, after: ProxyRoute | undefined) {
  // A closed route does not tell whom it would admit.
  const serving = (route: ProxyRoute | undefined) => route?.shares.filter(({ rules }) => !rules?.closedBecause) ?? [];
  const known = serving(before);
  if (known.length === 0) {
    const open = before && serving(after).find(({ rules }) => !isProtected(rules));
    return (
      open && {
        serviceId: open.serviceId,
        text: "was closed to all clients, and now admits every client because it has no access rules",
      }
    );
  }
  for (const { serviceId, rules = NO_RULES } of serving(after)) {
    if (rules.denies) continue;
    // A client that one share has admitted could try until it got that one.
    const lost = LOSSES.filter(([, isLost]) => known.every((share) => isLost(share.rules ?? NO_RULES, rules)));
    if (lost.length > 0) return { serviceId, text: lost.map(([text]) => text).join(", and ") };
  }
  return undefined;
}

/** Tells whether a list of prefixes has gained addresses. An empty one had all already. */
function hasMore(before: readonly string[], after: readonly string[]): boolean {
  const known = before.map((text) => rangeOf(text)!);
  return known.length > 0 && after.some((text) => !known.some((range) => includes(range, rangeOf(text)!)));
}

/** Lists the routes that can get a host's requests: its own, and those of its wildcard. */
function routesOfHost(routes: ReadonlyMap<string, readonly ProxyRoute[]>, host: string): readonly ProxyRoute[] {
  return [...new Set(hostAndWildcard(host))].flatMap((name) => routes.get(name) ?? []);
}
