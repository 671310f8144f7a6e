/**
 * Settles the routers of Traefik that overlap. Traefik chooses among them by any condition and by priority, the proxy only by the host and the path.
 * So the paths that the routers of a host name cut it into regions, and each region gets the route of the router that wins there. A region without one
 * is denied, if another route would take its requests.
 */
import { policyName } from "../../model/traefik/middlewares.js";
import type { PathTest } from "../../model/traefik/rule.js";
import { type Contender, chooseRoute, isAsStrict, restricts } from "./contest.js";
import type { Draft } from "./drafts.js";
import { HostIndex } from "./host-index.js";
import type { KeptVariables } from "./kept-variables.js";
import { isIn, PathTable } from "./path-table.js";

export interface Settled {
  readonly routes: readonly Draft[];
  /** The routers that lose requests, with the reason. */
  readonly leftOut: readonly (readonly [Draft, why: string, lacksFile?: boolean])[];
  /** The routers to which Traefik gives no request. */
  readonly unused: readonly Draft[];
}

/** The routes of one host. The paths of their keys are not simplified yet. */
type Routes = PathTable<Draft>;

/** @param isPrinted tells whether a route will exist; if not, no other route may take its requests with fewer access rules */
export function settleOverlaps(
  drafts: readonly Draft[],
  variables: KeptVariables,
  isPrinted: (route: Draft) => boolean,
): Settled {
  const index = new HostIndex(drafts, variables);
  const resolver = new OverlapResolver(variables, isPrinted);
  for (const draft of drafts) {
    const isNeedless = draft.keys.has("deny") || (draft.redirectsToHttps && draft.policies.every(isHarmless));
    if (draft.host === "" && !isNeedless)
      resolver.leftOut.push([draft, "its rule cannot be read, or has no host name that is valid for a tswarm route"]);
    else if (!draft.owner && !isNeedless) resolver.leftOut.push([draft, "its service was not found", true]);
  }
  // A host falls back on its wildcard.
  const hosts = index.hosts.toSorted((a, b) => Number(b.startsWith("*")) - Number(a.startsWith("*")));
  const byHost = new Map(hosts.map((host) => [host, resolver.settle(host, index.contenders(host))]));
  const isUnused = ({ host, router, listener }: Draft) =>
    host !== "" && !listener.isPlain && !resolver.used.has(router);
  return {
    routes: index.hosts.flatMap((host) => byHost.get(host)!),
    leftOut: resolver.leftOut,
    unused: drafts.filter(isUnused),
  };
}

function isHarmless({ settings, closedReasons }: Draft["policies"][number]): boolean {
  return closedReasons.length === 0 && !["allow", "basic-auth", "forward-auth"].some((key) => settings.has(key));
}

class OverlapResolver {
  readonly leftOut: (readonly [Draft, why: string, lacksFile?: boolean])[] = [];
  readonly used = new Set<Draft["router"]>();
  readonly #variables: KeptVariables;
  readonly #isPrinted: (route: Draft) => boolean;
  readonly #wildcards = new Map<string, readonly Draft[]>();

  constructor(variables: KeptVariables, isPrinted: (route: Draft) => boolean) {
    this.#variables = variables;
    this.#isPrinted = isPrinted;
  }

  settle(host: string, contenders: readonly Contender[]): readonly Draft[] {
    const own = contenders.filter(({ draft }) => draft.host === host).map(({ draft }) => draft);
    const open = own.filter(
      ({ listener, redirectsToHttps }) => !listener.fault && !(listener.isPlain && redirectsToHttps),
    );
    const isPlain = (open.length > 0 ? open : own).every(({ listener }) => listener.isPlain);
    const byPath = new PathTable<Contender[]>();
    const regions = new PathTable<PathTest & { written: string }>();
    for (const contender of contenders) {
      const { draft } = contender;
      if (draft.host !== host && draft.listener.isPlain !== isPlain) continue;
      (byPath.get(draft) ?? byPath.set(draft, [])).push(contender);
      for (const region of [{ ...draft, written: draft.keys.get("path")! }, ...draft.excluded])
        regions.set(region, region);
    }
    const wildcard = this.#wildcards.get(host.replace(/^[^.]+/, "*")) ?? [];
    const routes: Routes = new PathTable();
    for (const region of regions.values()) {
      const covering = byPath.covering(region).flat();
      const named = covering.find(({ draft }) => draft.host === host)?.draft;
      if (!named) continue;
      const here = covering.filter(({ draft }) => !draft.excluded.some((test) => isIn(region, test)));
      const chosen = this.#choose(host, region, here, isPlain);
      const [parent] = routes.covering(region);
      if (parent && chosen && isSame(chosen, parent)) continue;
      const site = { host, path: region.path, isExact: region.isExact === true };
      const keys = (base: Draft) => {
        const all = new Map(base.keys).set("host", named.keys.get("host")!).set("path", region.written);
        return isPlain ? all.set("certificate", "none") : all;
      };
      if (chosen && !chosen.keys.has("deny")) {
        const route = { ...chosen, ...site, keys: keys(chosen) };
        const isMoved = chosen.path !== site.path || (chosen.keys.has("redirect") && chosen.host !== host);
        const text = `the router also matches ${host}${site.path}, and a tswarm route cannot rewrite the path of those requests as Traefik does`;
        routes.set(region, isMoved && movesPrefix(chosen) ? this.#closed(route, text) : route);
      } else if (parent ? !parent.keys.has("deny") : wildcard.length > 0) {
        const base = parent ?? named;
        routes.set(region, denied({ ...base, ...site, keys: keys(base) }));
      }
    }
    const all = routes.values();
    if (host.startsWith("*")) this.#wildcards.set(host, all);
    return [...simplified(routes, wildcard), ...this.#standIns(all, wildcard, isPlain)];
  }

  #choose(host: string, region: PathTest, all: readonly Contender[], isPlain: boolean): Draft | undefined {
    const choice = chooseRoute(
      host,
      all.filter(({ draft }) => draft.listener.isPlain === isPlain),
    );
    for (const { draft } of all.filter(({ draft }) => draft.listener.isPlain !== isPlain)) {
      if (draft.listener.fault) this.used.add(draft.router);
      // The proxy redirects to HTTPS by itself.
      if (draft.listener.fault) this.leftOut.push([draft, draft.listener.fault]);
      else if (!choice && !draft.redirectsToHttps && !draft.keys.has("deny"))
        this.leftOut.push([
          draft,
          `the router serves plain HTTP, but ${host} also has an HTTPS route, so tswarm redirects its HTTP requests to HTTPS`,
        ]);
    }
    if (!choice) return undefined;
    const { route, winners, losers, guards } = choice;
    for (const { router } of winners) this.used.add(router);
    for (const loser of losers) {
      if (loser.router === route.router && route.closedReasons.length > 0) continue;
      const isSameSite = loser.path === route.path && loser.isExact === route.isExact;
      const why = isSameSite
        ? `the router ${route.router.name} has the same host and path`
        : `both this router and the router ${route.router.name} match ${host}${region.path}, and tswarm's routes cannot tell their requests apart`;
      this.leftOut.push([loser, loser.listener.fault ?? why]);
    }
    const texts = guards.map(
      ({ router }) =>
        `its route may get the requests of the router ${router.name}, and would bypass that router's different access rules`,
    );
    return texts.reduce((one, text) => this.#closed(one, text), route);
  }

  /** Closes the paths of routes that are not printed, where a route that is would take their requests. */
  #standIns(routes: readonly Draft[], wildcard: readonly Draft[], isPlain: boolean): readonly Draft[] {
    const printed: Routes = new PathTable();
    const standIns: Draft[] = [];
    for (const route of routes) {
      const fallbacks = printed.covering(route).slice(0, 1);
      const fallback = (fallbacks.length > 0 ? fallbacks : wildcard.filter(this.#isPrinted)).find(
        (one) => !keepsOut(one, route),
      );
      if (this.#isPrinted(route)) printed.set(route, route);
      else if (fallback) {
        const { host, path, isExact } = route;
        const keys = new Map([...fallback.keys].filter(([key]) => !MOVING_KEYS.includes(key) && key !== "certificate"));
        for (const key of ["host", "path"]) keys.set(key, route.keys.get(key)!);
        if (isPlain) keys.set("certificate", "none");
        if (!keys.has("upstream") && !keys.has("port")) keys.set("port", "80");
        const standIn = { ...fallback, host, path, isExact, keys };
        const text = `${host}${path} belongs to the router ${route.router.name}, which has other access rules and is not converted here`;
        standIns.push(printed.set(route, route.keys.has("deny") ? denied(standIn) : this.#closed(standIn, text)));
      }
    }
    return standIns.map((route) => withMatch(route, route.isExact ? "exact" : "starts-with"));
  }

  #closed(route: Draft, text: string): Draft {
    const name = policyName(this.#variables.named(route.router.name));
    return { ...route, closedReasons: [...route.closedReasons, { name, text, restricts: true }] };
  }
}

const MOVING_KEYS = ["strip-prefix", "redirect", "redirect-status"];

/** Such a route depends on its own path. */
function movesPrefix({ keys }: Draft): boolean {
  return MOVING_KEYS.some((key) => keys.has(key));
}

/** It keeps the other keys, so that it needs no labels to switch off what it inherits. */
function denied(base: Draft): Draft {
  const keys = new Map([...base.keys].filter(([key]) => !MOVING_KEYS.includes(key))).set("deny", "true");
  return { ...base, keys, closedReasons: [], missing: [], remarks: [] };
}

function isSame(a: Draft, b: Draft): boolean {
  const textOf = ({ keys, closedReasons, path }: Draft) =>
    JSON.stringify([
      [...keys].filter(([key]) => !["host", "path", "certificate"].includes(key)),
      closedReasons,
      movesPrefix(a) && path,
    ]);
  return a.router === b.router && textOf(a) === textOf(b);
}

/** Returns whether a route admits nobody whom another keeps out, at any address. */
function keepsOut(route: Draft, other: Draft): boolean {
  const listen = other.keys.get("listen");
  // Also a condition that refuses nobody may leave requests to no router at all.
  const closedReasons = other.closedReasons.map((closedReason) => ({ ...closedReason, restricts: true }));
  const isAtSame = !listen || listen === route.keys.get("listen");
  return route.keys.has("deny") || (isAtSame && isAsStrict(route, { ...other, closedReasons }));
}

/** A route matches whole segments unless it says otherwise. That will do wherever the difference lets nobody in, and moves no path that a rule names. */
function simplified(routes: Routes, wildcard: readonly Draft[]): readonly Draft[] {
  const all = routes.values();
  const continued = new Set<Draft>();
  for (const route of all) {
    for (const above of routes.covering(route)) {
      const rest = route.path.slice(above.path.length);
      if (/^[^/]/.test(rest) && !above.path.endsWith("/")) continued.add(above);
    }
  }
  return all.flatMap((route) => {
    const { path, isExact } = route;
    if (isExact) return withMatch(route, "exact");
    if (path === "/") return route;
    const parent = routes.covering(route)[1];
    if (path.endsWith("/")) {
      const stem = path.slice(0, -1);
      const isAlike = parent && parent.path !== stem && keepsOut(route, parent) && keepsOut(parent, route);
      const isFree = !routes.get({ path: stem, isExact: true });
      return isAlike && isFree && !route.keys.has("deny") ? route : withMatch(route, "starts-with");
    }
    // A route that is not known here, as of another stack, may take the other paths.
    const isHarmless = !restricts(route) && !route.keys.has("listen");
    const fallbacks = parent ? [parent] : wildcard;
    const isSafe = isHarmless || (fallbacks.length > 0 && fallbacks.every((one) => keepsOut(one, route)));
    return isSafe && !continued.has(route) && /[^._~-]$/.test(path) ? route : withMatch(route, "starts-with");
  });
}

function withMatch(route: Draft, match: "exact" | "starts-with"): Draft {
  return route.path === "/" && !route.isExact
    ? route
    : { ...route, keys: new Map(route.keys).set("path-match", match) };
}
