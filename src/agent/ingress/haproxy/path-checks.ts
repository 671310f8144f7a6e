/**
 * Says how closely path-rules.ts has to look at the paths of each route, and writes the entries of the map of routes that it needs for that. This
 * module is pure.
 */
import { getOrAdd } from "../../../async/get-or-add.js";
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

export interface PathChecks {
  readonly byRoute: ReadonlyMap<PlacedRoute, PathCheck>;
  readonly entries: ReadonlyMap<string, string>;
}

export function pathChecks(routes: readonly PlacedRoute[]): PathChecks {
  const byRoute = new Map<PlacedRoute, PathCheck>();
  const entries = new Map<string, string>();
  for (const rivals of groupsOfRivals(routes)) {
    const check = checkOf(rivals);
    for (const route of rivals) {
      byRoute.set(route, check);
      const key = keyOf(route);
      for (const { index } of key.slice(0, -1).matchAll(/\//g)) entries.set(`${key.slice(0, index)}/./`, FORK);
    }
    if (check !== "case") continue;
    for (const [key, spellings] of groupBy(rivals, keyOf)) entries.set(key, admitted(spellings).map(prefixOf).join());
  }
  return { byRoute, entries };
}

/** Returns the path of a route with a final slash. */
export function prefixOf({ path }: PlacedRoute): string {
  return path === "/" ? "/" : `${path}/`;
}

/** Groups the routes between which a path may decide. A host without the route "/" leaves its other paths to its wildcard. */
function groupsOfRivals(routes: readonly PlacedRoute[]): Iterable<readonly PlacedRoute[]> {
  const hosts = new Set(routes.map(({ host }) => host));
  const whole = new Set(routes.filter(({ path }) => path === "/").map(({ host }) => host));
  return groupBy(routes, ({ host }) => {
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

function groupBy(routes: readonly PlacedRoute[], nameOf: (route: PlacedRoute) => string): Map<string, PlacedRoute[]> {
  const groups = new Map<string, PlacedRoute[]>();
  for (const route of routes) getOrAdd(groups, nameOf(route), () => []).push(route);
  return groups;
}
