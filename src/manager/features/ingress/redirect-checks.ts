/** Finds the redirects that loop, among the routes of all services. The module is pure. */
import type { ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { type HttpRouting, redirectSites, routeLabel } from "../../../model/ingress/http-routes.js";
import { redirectLoops } from "../../../model/ingress/redirects.js";
import { matchOf } from "../../../model/ingress/route-paths.js";
import { invalidArgument } from "../../../rpc/status-error.js";

/** Refuses a service's redirects that loop, unless they did so before. @throws StatusError (INVALID_ARGUMENT) */
export function checkRedirects(
  routing: HttpRouting,
  before: HttpRouting | undefined,
  others: readonly HttpRouting[],
): void {
  if (!routing.routes.some(({ redirect }) => redirect)) return;
  const around = redirectSites(others.flatMap(({ routes }) => routes));
  const loopsOf = (own: HttpRouting | undefined) =>
    [...redirectLoops([...redirectSites(own?.routes ?? []), ...around])].filter(([{ route }]) =>
      own?.routes.includes(route),
    );
  const known = new Set(loopsOf(before).map(([, loop]) => loop));
  for (const [{ route, path }, loop] of loopsOf(routing)) {
    if (known.has(loop)) continue;
    const exact =
      matchOf(path) === "exact"
        ? ""
        : `, or set ${routeLabel(route.name, "path-match")}=exact, which redirects only the exact path of the route`;
    throw invalidArgument(
      `label ${routeLabel(route.name, "redirect")}: the redirect would loop (${loop}); ` +
        "the last of these URLs matches the same route, and so would be redirected again; " +
        `redirect to a URL that does not redirect back${exact}`,
    );
  }
}

/** A rollback, or the removal of the route that was a redirect's target, is never refused. */
export function loopingRoutes(routes: readonly ProxyRoute[]): { serviceId: string; text: string }[] {
  const sites = routes.map((route) => {
    const { rules } = route.shares[0] ?? {};
    const isRedirected = route.shares.every((share) => share.rules?.redirect && !share.rules.denies);
    return { ...route, location: isRedirected ? rules?.redirect?.location : undefined };
  });
  return [...redirectLoops(sites)].map(([{ host, path, shares }, loop]) => ({
    serviceId: shares[0]!.serviceId,
    text: `route ${host}${path} redirects in a loop (${loop}); the last of these URLs matches the same route, and so is redirected again; redirect to a URL that does not redirect back`,
  }));
}
