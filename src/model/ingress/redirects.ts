/** Follows the redirects of routes as a browser would, to find those that never end. This module is pure. */
import { getOrAdd } from "../../async/get-or-add.js";
import { barePath, matchOf, routeOfRequest } from "./route-paths.js";

/** Browsers give up after so many. */
const MAX_REDIRECTS = 20;

export interface RedirectSite {
  readonly host: string;
  /** With the signs of route-paths.ts. */
  readonly path: string;
  readonly isPlain: boolean;
  /** Absent for a route that does not redirect. */
  readonly location: string | undefined;
}

interface Request {
  readonly host: string;
  readonly path: string;
}

/** Returns whether a redirect's target ends in a segment of a path, which the rest of a request's segment can continue. */
export function continuesSegment(location: string): boolean {
  return /[^/]$/.test(location.replace(/^https?:\/\/[^/]*/, ""));
}

/** @returns for each route whose own path is redirected for ever, the first addresses: "a.com/x → a.com/y → a.com/x" */
export function redirectLoops<Site extends RedirectSite>(sites: readonly Site[]): ReadonlyMap<Site, string> {
  const byHost = new Map<string, Site[]>();
  for (const site of sites) getOrAdd(byHost, site.host, () => []).push(site);
  const siteOf = ({ host, path }: Request) =>
    routeOfRequest(
      [host, host.replace(/^[^.]+/, "*")].flatMap((name) => byHost.get(name) ?? []),
      host,
      path,
    );
  const loops = new Map<Site, string>();
  for (const start of sites.filter(({ location }) => location !== undefined)) {
    const passed: Site[] = [];
    const addresses: string[] = [];
    let request: Request | undefined = { host: start.host, path: barePath(start.path) };
    while (request && passed.length <= MAX_REDIRECTS) {
      const site: Site | undefined = siteOf(request);
      if (!site) break;
      passed.push(site);
      addresses.push(request.host + request.path);
      request = redirected(site, request, (host) => byHost.get(host)?.[0]);
    }
    // A route that only leads into a loop is not to blame.
    const again = passed.indexOf(start, 1);
    if (passed.length > MAX_REDIRECTS && again > 0) loops.set(start, addresses.slice(0, again + 1).join(" → "));
  }
  return loops;
}

/** @returns undefined if the request is not redirected to a route of the cluster */
function redirected(
  { path, location }: RedirectSite,
  request: Request,
  anySiteOf: (host: string) => RedirectSite | undefined,
): Request | undefined {
  if (location === undefined) return undefined;
  const [, origin, target = ""] = /^(https?:\/\/[^/]*)?(.*)$/.exec(location)!;
  const url = origin !== undefined && URL.canParse(origin) ? new URL(origin) : undefined;
  const host = url?.hostname ?? request.host;
  // A name that only a wildcard covers may lead to another machine, and so may another port, or HTTPS for a host without it.
  const known = anySiteOf(host);
  if (origin !== undefined && (!url || !known || url.port !== "" || (known.isPlain && url.protocol === "https:")))
    return undefined;
  if (request.path === barePath(path)) return { host, path: target || "/" };
  const rest = request.path.slice(barePath(path).replace(/\/$/, "").length);
  const slash = matchOf(path) === "starts-with" && !continuesSegment(location) && !rest.startsWith("/") ? "/" : "";
  return { host, path: target.replace(/\/$/, "") + slash + rest };
}
