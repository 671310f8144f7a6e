/** Chooses the route checks of each service from the routes that it holds, or from its labels. This module is pure. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProxyRoute, RouteShare } from "../../../../api/generated/tswarm/v1/ingress.js";
import type { CheckRequest, CheckScope } from "../../../../api/generated/tswarm/v1/route_checks.js";
import { hostlessCheck } from "../../../../model/ingress/hostless-checks.js";
import { type HttpRoute, isWildcard, serviceRouting } from "../../../../model/ingress/http-routes.js";
import { NONE } from "../../../../model/ingress/http-settings.js";
import { barePath, matchesPath, routeOfRequest } from "../../../../model/ingress/route-paths.js";

/** Every node gets the requests, so these limit their size. */
const MAX_HOSTS = 3;
const MAX_SCOPE = 64;
/** It stands for the asterisk of a wildcard. */
const ANY_NAME = "tswarm-check";
/** Of a route's own request headers, a check sends only these, because others may hold credentials. */
const FORWARDED = /^(?:host|x-forwarded-(?:host|port|prefix|proto|scheme|ssl))$/;

type RoutesByHost = ReadonlyMap<string, readonly ProxyRoute[]>;

interface Candidate {
  readonly route: HttpRoute;
  readonly held: ProxyRoute;
  readonly share: RouteShare;
  readonly path: string;
}

/**
 * @param isStrict tells whether 403 and 404 fail a service's checks
 * @returns by service id; a service without checks is left out
 */
export function checkRequests(
  services: readonly Service[],
  routes: readonly ProxyRoute[],
  isStrict: (service: Service) => boolean = () => false,
): ReadonlyMap<string, readonly CheckRequest[]> {
  const byHost = Map.groupBy(routes, ({ host }) => host);
  const all = services.map((service) => {
    const byPort = Map.groupBy(candidates(service, byHost), ({ share }) => share.target!.port);
    const hostless = hostlessCheck(service.spec);
    const requests = hostless ? [hostless] : [...byPort.values()].flatMap(choose).map((one) => requestOf(one, byHost));
    if (requests.length === 0 || !isStrict(service)) return [service.id, requests] as const;
    return [service.id, requests.map((one) => ({ ...one, isStrict: true }))] as const;
  });
  return new Map(all.filter(([, requests]) => requests.length > 0));
}

/** Returns the best host and path of each route that may be checked. */
function candidates({ id, spec }: Service, byHost: RoutesByHost): readonly Candidate[] {
  return (serviceRouting(spec)?.routes ?? []).flatMap((route) => {
    // A maintenance page answers 503 on purpose.
    if (route.check === NONE || (route.fallbackFor && route.check === undefined)) return [];
    const own = route.hosts.flatMap((host) =>
      (byHost.get(host) ?? []).flatMap((held) => {
        const share = held.shares.find((one) => one.serviceId === id && (one.route ?? "") === route.name);
        if (!share || !reachesTasks(share)) return [];
        const path = route.check ?? frontPage(held, byHost.get(host)!);
        return path === undefined ? [] : { route, held, share, path };
      }),
    );
    return own.sort(byPreference).slice(0, 1);
  });
}

/** An exact route may take a route's own path, often to redirect it to the real front page. */
function frontPage(held: ProxyRoute, ofHost: readonly ProxyRoute[]): string | undefined {
  const routeOf = (path: string) => routeOfRequest(ofHost, held.host, path);
  const own = barePath(held.path);
  const redirected = routeOf(own)?.shares[0]?.rules?.redirect?.location;
  return [own, redirected].find((path) => path !== undefined && routeOf(path) === held);
}

/** Of the routes to one port, those whose label names a path are checked, or else the best one. */
function choose(ofPort: readonly Candidate[]): readonly Candidate[] {
  const custom = ofPort.filter(({ route }) => route.check !== undefined);
  return custom.length > 0 ? custom : ofPort.toSorted(byPreference).slice(0, 1);
}

function byPreference(a: Candidate, b: Candidate): number {
  const rank = ({ held }: Candidate): number => 2 * barePath(held.path).length + Number(isWildcard(held.host));
  return rank(a) - rank(b);
}

function reachesTasks({ target, rules }: RouteShare): boolean {
  return target !== undefined && !rules?.denies && !rules?.closedBecause;
}

function requestOf(candidate: Candidate, byHost: RoutesByHost): CheckRequest {
  const { route, held, share, path } = candidate;
  const origin = `${held.isPlain ? "http" : "https"}://${held.host.replace("*", ANY_NAME)}`;
  const headers = (share.rules?.requestHeaders ?? []).filter(({ name }) => FORWARDED.test(name));
  return {
    route: route.name,
    port: share.target!.port,
    url: origin + path,
    isCustom: route.check !== undefined,
    headers: Object.fromEntries(headers.map(({ name, value }) => [name, value])),
    scope: scopeOf(candidate, byHost),
  };
}

/** Lists the routes that lead to the same port, and those that take a part of their paths away. */
function scopeOf({ route, held, share }: Candidate, byHost: RoutesByHost): readonly CheckScope[] {
  const entryOf = ({ host, path, shares }: ProxyRoute): CheckScope => {
    const own = shares.find((one) => one.serviceId === share.serviceId && one.target?.port === share.target!.port);
    // Behind the sign-in of another route, the application may rely on headers that the check lacks.
    const needsLogin = own?.route !== share.route && Boolean(own?.rules?.basicAuth ?? own?.rules?.forwardAuth);
    const isFollowed = own !== undefined && reachesTasks(own) && !needsLogin;
    return { host, path, isFollowed, stripsPrefix: own?.rules?.stripsPrefix ?? false };
  };
  const hosts = [...new Set([held.host, ...route.hosts.filter((host) => !isWildcard(host))])].slice(0, MAX_HOSTS);
  const scope = hosts.flatMap((host) => {
    const entries = (byHost.get(host) ?? []).map(entryOf);
    const followed = entries.filter(({ isFollowed }) => isFollowed);
    return entries.filter((one) => followed.some(({ path }) => matchesPath(path, barePath(one.path))));
  });
  // Other names below a wildcard may belong to other services.
  const named = (one: CheckScope): CheckScope => ({ ...one, host: one.host.replace("*", ANY_NAME) });
  return (scope.length <= MAX_SCOPE ? scope : [{ ...entryOf(held), isFollowed: false }]).map(named);
}
