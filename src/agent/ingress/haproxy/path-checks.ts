/**
 * Says how closely path-rules.ts has to look at the paths of each route, and writes the entries of the map of routes that it needs for that. This
 * module is pure.
 */
import { barePath, matchOf, routeOfRequest } from "../../../model/ingress/route-paths.js";
import type { PlacedRoute } from "./backends.js";

/**
 * With `none`, no path can lead to another route. With `path`, all readings of a path must have one route. With `case`, routes differ in their
 * access rules, so the readings include those that ignore case.
 */
export type PathCheck = "none" | "path" | "case";

/** Begins the keys of these entries. No host begins with it. */
export const LOWER_CASE = ":";
/** The value for a path below which a route begins. Its key ends with "/./", which no reading of a path has. */
export const FORK = "fork";

/** Follows a path and its added slash in a look-up. No path has it, so a key that ends with it matches one path only. */
export const END = "?";
/** Begins the keys of the exact paths that are guarded. No host begins with it. */
export const GUARDED = "=";

export interface PathChecks {
  readonly byRoute: ReadonlyMap<PlacedRoute, PathCheck>;
  readonly entries: ReadonlyMap<string, string>;
}

export function pathChecks(routes: readonly PlacedRoute[]): PathChecks {
  const byRoute = new Map<PlacedRoute, PathCheck>();
  const entries = new Map<string, string>();
  for (const group of groupsOfRivals(routes)) {
    // Only one spelling has an exact route, and all servers read it alike.
    const rivals = group.filter(({ path }) => matchOf(path) !== "exact");
    const guards = guardEntries(group, rivals);
    const check = guards.length > 0 ? "case" : checkOf(rivals);
    for (const route of group) byRoute.set(route, "none");
    for (const [key, value] of guards) entries.set(key, value);
    for (const route of rivals) {
      byRoute.set(route, check);
      for (const key of forksAbove(keyOf(route))) entries.set(key, FORK);
    }
    if (check !== "case") continue;
    for (const [key, spellings] of Map.groupBy(rivals, keyOf))
      entries.set(key, admitted(spellings).map(prefixOf).join());
  }
  return { byRoute, entries };
}

/** Returns how a path with an added slash and END begins if a route matches it. "/app/*" seems to match "/app" too: see route-maps.ts. */
export function prefixOf({ path }: PlacedRoute): string {
  if (matchOf(path) === "exact") return `${barePath(path)}/${END}`;
  return path === "/" || matchOf(path) === "starts-with" ? barePath(path) : `${path}/`;
}

/** Returns whether a route takes "/app/" and all below it, but not "/app". */
export function needsSlash({ path }: PlacedRoute): boolean {
  return matchOf(path) === "starts-with" && barePath(path).endsWith("/");
}

/**
 * Servers read "/app", "/app/" and "/APP" alike. Returns the entries that refuse such spellings of a protected path, if they would get to a route
 * without its protection.
 */
function guardEntries(group: readonly PlacedRoute[], rivals: readonly PlacedRoute[]): (readonly [string, string])[] {
  const lowered = rivals.map((route) => ({ host: route.host, path: route.path.toLowerCase(), route }));
  const isExposed = ({ host, access, limit }: PlacedRoute, path: string): boolean => {
    const matched = routeOfRequest(lowered, host, path);
    const twins = lowered.filter((one) => one.host === matched?.host && one.path === matched.path);
    return twins.some(({ route }) => (access && route.access !== access) || (limit && route.limit !== limit));
  };
  const protects = (route: PlacedRoute) => (route.access || route.limit) && !route.isRedirect;
  // Where both have a key, the entry of an exact route comes last, and counts.
  const candidates = [...group.filter(needsSlash), ...group.filter(({ path }) => matchOf(path) === "exact")];
  return candidates.filter(protects).flatMap((route) => {
    const stem = barePath(route.path).toLowerCase().replace(/\/$/, "");
    if (![stem || "/", `${stem}/`].some((path) => isExposed(route, path))) return [];
    const key = `${LOWER_CASE}${route.host}${stem}/`;
    if (needsSlash(route)) return [[key + END, `${prefixOf(route)}/`] as const];
    return [
      ...[key + END, `${key}/${END}`, `${GUARDED}${route.host}${stem}/`].map((one) => [one, prefixOf(route)] as const),
      ...forksAbove(key + END).map((one) => [one, FORK] as const),
    ];
  });
}

function forksAbove(key: string): string[] {
  return [...key.slice(0, -1).matchAll(/\//g)].map(({ index }) => `${key.slice(0, index)}/./`);
}

/** Groups the routes between which a path may decide. A host without the route "/" leaves its other paths to its wildcard. */
function groupsOfRivals(routes: readonly PlacedRoute[]): Iterable<readonly PlacedRoute[]> {
  const hosts = new Set(routes.map(({ host }) => host));
  const whole = new Set(routes.filter(({ path }) => path === "/").map(({ host }) => host));
  return Map.groupBy(routes, ({ host }) => {
    const wildcard = host.replace(/^[^.]+/, "*");
    return whole.has(host) || !hosts.has(wildcard) ? host : wildcard;
  }).values();
}

function checkOf(rivals: readonly PlacedRoute[]): PathCheck {
  if (rivals.every(({ path }) => path === "/")) return "none";
  return new Set(rivals.map(({ access }) => access)).size > 1 ? "case" : "path";
}

/** Of routes that differ only in case, returns those that have the access rules of the first that has any. */
function admitted(spellings: readonly PlacedRoute[]): readonly PlacedRoute[] {
  const strictest = spellings.find(({ access }) => access !== "")?.access ?? "";
  return spellings.filter(({ access }) => access === strictest);
}

function keyOf(route: PlacedRoute): string {
  return `${LOWER_CASE}${route.host}${prefixOf(route).toLowerCase()}`;
}
