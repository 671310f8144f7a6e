/**
 * Settles the routers of Traefik that overlap. Traefik chooses among them by any condition and by priority, the proxy only by the longest path. Where
 * that could let a request around an access rule, the route is closed.
 */
import { getOrAdd } from "../../async/get-or-add.js";
import { ACCESS_KEYS, policyName } from "../../model/traefik/middlewares.js";
import { covers, takerOf } from "../../model/traefik/rule.js";
import { type Draft, restricts } from "./drafts.js";
import type { KeptVariables } from "./kept-variables.js";

export interface Settled {
  readonly routes: readonly Draft[];
  /** The routers that have no route, with the reason. */
  readonly leftOut: readonly (readonly [Draft, string])[];
}

export function settleOverlaps(drafts: readonly Draft[], variables: KeptVariables): Settled {
  const close = (route: Draft | undefined, text: string): void => {
    route?.closures.push({ name: policyName(variables.named(route.router.name)), text, restricts: true });
  };
  const leftOut: (readonly [Draft, string])[] = [];
  const lost: Draft[] = [];
  const sites = new Map<string, Draft[]>();
  const secure = drafts.filter(({ isPlain, host }) => !isPlain && host !== "");
  for (const draft of drafts) {
    const { host, path, owner, isPlain, redirectsToHttps, keys } = draft;
    const isSecured = secure.some((other) => other.host === host);
    // The proxy redirects to HTTPS by itself.
    if (redirectsToHttps && (host === "" ? !restrictsByKey(draft) : isPlain && isSecured)) continue;
    if (isPlain && isSecured) {
      if (!takerOf(secure, draft)) leftOut.push([draft, `it serves plain HTTP, but ${host} has HTTPS`]);
    } else if (host === "" || !owner) {
      leftOut.push([
        draft,
        host === ""
          ? "its rule cannot be read, or has no host name that a route can have"
          : "its service was not found",
      ]);
      lost.push(draft);
    } else {
      if (isPlain && redirectsToHttps) close(draft, "it redirects to HTTPS, but no router for HTTPS was found");
      else if (isPlain) keys.set("certificate", "none");
      getOrAdd(sites, host + path, () => []).push(draft);
    }
  }
  const routes = [...sites.values()].map((rivals) => {
    const [route, ...others] = rivals.toSorted((a, b) => rank(b) - rank(a)) as [Draft, ...Draft[]];
    for (const other of others) {
      const isSameTarget = other.owner === route.owner && isWithin(other, route, ["port", "upstream", "redirect"]);
      if (!isSameTarget || !isAsStrict(route, other))
        close(route, `the router ${other.router.name} has the same host and path`);
      const isTwin =
        isSameTarget &&
        other.closures.every(({ text }) => route.closures.some((one) => one.text === text)) &&
        isWithin(
          other,
          route,
          [...other.keys.keys()].filter((key) => key !== "path"),
        ) &&
        isAsStrict(other, route);
      if (!isTwin && !(other.redirectsToHttps && !restrictsByKey(other))) {
        leftOut.push([other, `the router ${route.router.name} has the same host and path`]);
      }
    }
    return route;
  });
  for (const draft of lost.filter(restricts)) {
    const heirs = draft.host === "" ? routes.filter(({ owner }) => owner === draft.owner) : [takerOf(routes, draft)];
    for (const route of heirs) {
      if (route && !isAsStrict(route, draft))
        close(route, `it may get the requests of the router ${draft.router.name}, which has other middlewares`);
    }
  }
  for (const guard of drafts.filter((draft) => restricts(draft) && !draft.isPlain && draft.host !== "")) {
    for (const route of routes.filter((one) => one !== guard && !isAsStrict(one, guard))) {
      if (covers(guard, route) && guard.priority >= route.priority && !hasSameSite(guard, route)) {
        close(route, `Traefik prefers the router ${guard.router.name}, which has other middlewares`);
      } else if (
        ACCESS_KEYS.some((key) => guard.keys.has(key)) &&
        route.host === guard.host &&
        route.path !== guard.path &&
        covers(route, guard) &&
        !guard.keys.get("path")?.endsWith("/")
      ) {
        guard.remarks.push(
          `Traefik also applies its access rules to paths such as ${guard.path}.php, but a route matches whole segments`,
        );
      }
    }
  }
  return { routes, leftOut };
}

function restrictsByKey({ keys, policies }: Draft): boolean {
  return ACCESS_KEYS.some((key) => keys.has(key)) || policies.some(({ closures }) => closures.length > 0);
}

/** Of the routers for one site, the one that takes all requests and has the most access rules becomes the route. */
function rank(draft: Draft): number {
  const isConditional = draft.closures.some((one) => !one.restricts);
  return (
    ACCESS_KEYS.filter((key) => draft.keys.has(key)).length -
    8 * Number(isConditional) -
    Number(draft.redirectsToHttps) / 2
  );
}

function hasSameSite(a: Draft, b: Draft): boolean {
  return a.host === b.host && a.path === b.path;
}

/** Returns whether the second has each of these keys that the first has, with the same value. */
function isWithin(a: Draft, b: Draft, keys: readonly string[]): boolean {
  return keys.every((key) => !a.keys.has(key) || a.keys.get(key) === b.keys.get(key));
}

/** Returns whether a route keeps out all whom a router keeps out. */
function isAsStrict(route: Draft, other: Draft): boolean {
  const isShared = (text: string) => route.closures.some((one) => one.text === text);
  return (
    isWithin(other, route, ACCESS_KEYS) && other.closures.every(({ restricts, text }) => !restricts || isShared(text))
  );
}
