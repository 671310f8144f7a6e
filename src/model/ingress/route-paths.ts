/**
 * The paths of routes. A final sign says how one matches, as in robots.txt: "/app$" is exact, "/app*" stands for all that start so, and "/app" for
 * whole segments. So routes that match differently have different names, in claims and wherever they are shown. This module is pure.
 */

export const PATH_MATCHES = ["segments", "exact", "starts-with"] as const;
export type PathMatch = (typeof PATH_MATCHES)[number];

const SIGNS: Readonly<Record<PathMatch, string>> = { segments: "", exact: "$", "starts-with": "*" };

/** @param path as a label writes it */
export function markedPath(path: string, match: PathMatch): string {
  if (match === "segments") return path.replace(/(?<=.)\/$/, "");
  return path === "/" && match === "starts-with" ? path : path + SIGNS[match];
}

export function matchOf(marked: string): PathMatch {
  return marked.endsWith(SIGNS.exact) ? "exact" : marked.endsWith(SIGNS["starts-with"]) ? "starts-with" : "segments";
}

/** Returns the path as a label writes it. */
export function barePath(marked: string): string {
  return matchOf(marked) === "segments" ? marked : marked.slice(0, -1);
}

/** Says in words what a path matches, for a sentence whose reader may not know the signs. */
function pathWords(marked: string): string {
  const kind = { segments: "the path", exact: "the exact path", "starts-with": "paths that begin with" }[
    matchOf(marked)
  ];
  return `${kind} ${barePath(marked)}`;
}

/** Names a route as the subject of a sentence. @param name its host and marked path */
export function routeWords(name: string): string {
  if (matchOf(name) === "segments") return `route ${name}`;
  const at = name.indexOf("/");
  return `the route for ${pathWords(name.slice(at))} of ${name.slice(0, at)}`;
}

/** @param path that of a request */
export function matchesPath(marked: string, path: string): boolean {
  const bare = barePath(marked);
  if (matchOf(marked) === "exact") return path === bare;
  return matchOf(marked) === "starts-with" || bare === "/" ? path.startsWith(bare) : `${path}/`.startsWith(`${bare}/`);
}

/** Lists the names whose routes can get the requests for a host. */
export function hostAndWildcard(host: string): readonly string[] {
  return [host, host.replace(/^[^.]+/, "*")];
}

/** Chooses the route of a request as the proxies do: the host's own before its wildcard's, an exact one first, and then that with the longest path. */
export function routeOfRequest<Route extends { readonly host: string; readonly path: string }>(
  routes: readonly Route[],
  host: string,
  path: string,
): Route | undefined {
  const rank = ({ path: marked }: Route): number =>
    matchOf(marked) === "exact"
      ? Number.MAX_SAFE_INTEGER
      : 2 * barePath(marked).length + Number(marked === barePath(marked));
  return hostAndWildcard(host).flatMap((name) =>
    routes.filter((route) => route.host === name && matchesPath(route.path, path)).sort((a, b) => rank(b) - rank(a)),
  )[0];
}

/** Lists paths of requests that stand for all that a path matches. Those of all routes together meet every route that can get a request. */
export function sampleRequests(marked: string): readonly string[] {
  const bare = barePath(marked);
  // No route has this sign in its path.
  const below = matchOf(marked) === "starts-with" || bare === "/" ? `${bare}%` : `${bare}/%`;
  return matchOf(marked) === "exact" ? [bare] : [bare, below];
}
