/** Turns routes into the entries of the two maps that request-rules.ts describes. This module is pure. */
import { getOrAdd } from "../../../async/get-or-add.js";
import { barePath, routeOfRequest } from "../../../model/ingress/route-paths.js";
import type { Backend, PlacedRoute } from "./backends.js";
import { GATE } from "./hold.js";
import { END, needsSlash, pathChecks, prefixOf } from "./path-checks.js";
import { BY_CLIENT, CLOSED, UNAVAILABLE } from "./request-rules.js";
import { digest } from "./servers.js";

export interface RouteMaps {
  readonly routes: ReadonlyMap<string, string>;
  readonly shares: ReadonlyMap<string, string>;
}

/** The value for a path that has no route, although the key of a route begins it. */
const NO_ROUTE = "none";

type Share = PlacedRoute["shares"][number];

/**
 * @param nameOf returns the name of a backend
 * @param taskless the names of the backends that have no server, of those that share a route, have a fallback or are one
 * @param gates the gates of the backends that have no server because their service is between two tasks, by their names
 */
export function routeMaps(
  wanted: readonly PlacedRoute[],
  nameOf: (backend: Backend) => string,
  taskless: ReadonlySet<string>,
  gates: ReadonlyMap<string, string>,
): RouteMaps {
  const checks = pathChecks(wanted);
  const routes = new Map(checks.entries);
  const values = new Map<PlacedRoute, string>();
  const shares = new Map<string, string>();
  const backendOf = ({ backend }: Share): string => (backend ? nameOf(backend) : CLOSED);
  const isAwaited = (share: Share): boolean => share.weight > 0 && gates.has(backendOf(share));
  const isAble = (share: Share): boolean => !taskless.has(backendOf(share)) && !isAwaited(share);
  for (const route of wanted) {
    const drawn = lotsOf(route.shares, isAble);
    // Requests wait only if neither another service of the route nor a fallback can answer them.
    const awaited = drawn.some(isAble) ? undefined : route.shares.find(isAwaited);
    const lots = (awaited ? [awaited] : drawn).map(backendOf);
    const draw = route.shares.some(({ backend }) => backend?.isByClient) ? BY_CLIENT : "";
    // Named after its contents, a table of shares never changes: a route moves from one to another in one step.
    const target = lots.length > 1 ? draw + digest(lots.join()) : (lots[0] ?? UNAVAILABLE);
    if (lots.length > 1) for (const [index, slot] of lots.entries()) shares.set(`${index}@${target}`, slot);
    const total = awaited ? gates.get(target) : Math.max(lots.length, 1);
    const value = [target, route.isPlain ? "http" : "https", total, prefixOf(route)];
    values.set(route, [...value, checks.byRoute.get(route)].join(":"));
  }
  for (const [key, route] of routesByKey(wanted)) routes.set(key, route ? values.get(route)! : NO_ROUTE);
  return { routes, shares };
}

/** A look-up adds a slash to the path. So beside "/app/*", the path "/app" has a key of its own, for the route that it belongs to. */
export function routesByKey(routes: readonly PlacedRoute[]): ReadonlyMap<string, PlacedRoute | undefined> {
  const keyOf = (route: PlacedRoute): string => route.host + prefixOf(route);
  const byKey = new Map<string, PlacedRoute | undefined>(routes.map((route) => [keyOf(route), route]));
  const byHost = new Map<string, PlacedRoute[]>();
  for (const route of routes) getOrAdd(byHost, route.host, () => []).push(route);
  for (const route of routes.filter(needsSlash)) {
    const { host, path } = route;
    const rivals = [host, host.replace(/^[^.]+/, "*")].flatMap((name) => byHost.get(name) ?? []);
    byKey.set(keyOf(route), route);
    byKey.set(keyOf(route) + END, routeOfRequest(rivals, host, barePath(path).slice(0, -1)));
  }
  return byKey;
}

/** Returns the value of a route with no backend but the one that every worker has, and that answers 503. */
export function unavailableRoute(value: string): string {
  return value.replace(/^[^:]*:(\w+):\w+/, `${UNAVAILABLE}:$1:1`);
}

/** Returns the present value of a route with the check of its paths that the wanted value has. A route with one backend also takes over its hold. */
export function withCheckAndHoldOf(present: string, wanted: string): string {
  if (!wanted.includes(":")) return wanted;
  const [, , wantedTotal = "", , check] = wanted.split(":");
  const fields = present.split(":", 4);
  if (fields[2] === "1" || fields[2]?.startsWith(GATE)) fields[2] = wantedTotal.startsWith(GATE) ? wantedTotal : "1";
  return [...fields, check].join(":");
}

/**
 * Returns the shortest list in which each share occurs in proportion to its weight. If none has a task, their fallbacks
 * stand in, and without any each gets its part of the 503s.
 */
function lotsOf(shares: readonly Share[], isAble: (share: Share) => boolean): Share[] {
  const weighted = shares.filter(({ weight }) => weight > 0);
  const able = weighted.filter(isAble);
  const fallbacks = weighted.flatMap(({ fallback, weight }) => (fallback ? { backend: fallback, weight } : []));
  const chosen: readonly Share[] = able.length > 0 ? able : fallbacks.length > 0 ? fallbacks : weighted;
  const unit = chosen.reduce((divisor, { weight }) => greatestCommonDivisor(divisor, weight), 0);
  return chosen.flatMap((share) => Array<Share>(share.weight / unit).fill(share));
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b);
}
