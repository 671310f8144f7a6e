/**
 * Looks up the routes of the HTTPS proxy in a snapshot: which services get a host's and a path's requests. This module
 * is pure.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { BackendStatus, CertificateStatus, ProxyStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { type HttpRouting, MAX_WEIGHT, serviceRouting } from "../../model/ingress/http-routes.js";
import { barePath, routeOfRequest } from "../../model/ingress/route-paths.js";
import { byName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";

/** One service's part of a route. Several services share a route by their weights. */
export interface RouteShare {
  readonly service: Service;
  /** The name of the service's route; empty for the main one. */
  readonly name: string;
  readonly weight: number;
  /** Unless the ingress is on, only a redirect, an upstream and the label deny are known. */
  readonly rules: RouteRules | undefined;
  /** Undefined unless the ingress is known to be on. */
  readonly backend: BackendStatus | undefined;
  /** The port of the tasks; absent for a route without tasks, and unless the ingress is known to be on. */
  readonly port?: number | undefined;
}

export interface HttpRoute {
  readonly host: string;
  readonly path: string;
  readonly isPlain: boolean;
  readonly shares: readonly RouteShare[];
  readonly hasOpenSuffixes?: boolean | undefined;
}

/** What a browser asks for. */
export interface Site {
  readonly host: string;
  /** Empty for the host as a whole. */
  readonly path: string;
}

export interface Routes {
  /** "unknown" while no leader that knows the ingress answers. The proxies then go on with what they have. */
  readonly state: "on" | "off" | "unknown";
  /** Those that are served; unless the ingress is on, those that the services' labels ask for. */
  readonly all: readonly HttpRoute[];
  readonly byHost: ReadonlyMap<string, readonly HttpRoute[]>;
  readonly byService: ReadonlyMap<string, readonly HttpRoute[]>;
  /** By host and by node id; both are empty unless the ingress is on. */
  readonly certificates: ReadonlyMap<string, CertificateStatus>;
  readonly proxies: ReadonlyMap<string, ProxyStatus>;
}

export const INGRESS_UNKNOWN =
  "the leader has not reported on the HTTPS proxy; there may be no leader, or the leader runs Docker";

const ROUTES = new WeakMap<ClusterSnapshot, Routes>();

export function routesOf(snapshot: ClusterSnapshot): Routes {
  return getOrAdd(ROUTES, snapshot, () => {
    const on = snapshot.ingress?.settings?.isEnabled ? snapshot.ingress : undefined;
    const all = on ? servedRoutes(snapshot) : labelledRoutes(snapshot);
    all.sort((a, b) => byName(a.host, b.host) || byName(a.path, b.path));
    const byService = new Map<string, HttpRoute[]>();
    for (const route of all) {
      for (const { service } of route.shares) getOrAdd(byService, service.id, () => []).push(route);
    }
    return {
      state: on ? "on" : snapshot.ingress ? "off" : "unknown",
      all,
      byHost: Map.groupBy(all, ({ host }) => host),
      byService,
      certificates: new Map(on?.certificates.map((one) => [one.host, one])),
      proxies: new Map(on?.proxies.map((one) => [one.nodeId, one])),
    };
  });
}

/** The status and the services were not read at the same moment, so a service may be gone. */
function servedRoutes({ ingress, services }: ClusterSnapshot): HttpRoute[] {
  return (ingress?.routes ?? []).flatMap(({ route, backends, hasOpenSuffixes }) => {
    const shares = (route?.shares ?? []).flatMap(({ serviceId, route: name = "", weight, rules, target }, at) => {
      const service = services.get(serviceId);
      return service ? { service, name, weight, rules, backend: backends[at], port: target?.port } : [];
    });
    return route && shares.length > 0
      ? { host: route.host, path: route.path, isPlain: route.isPlain, shares, hasOpenSuffixes }
      : [];
  });
}

function labelledRoutes({ services }: ClusterSnapshot): HttpRoute[] {
  const routes = new Map<string, HttpRoute & { readonly shares: RouteShare[] }>();
  for (const service of services.values()) {
    for (const routing of serviceRouting(service.spec)?.routes ?? []) {
      const { name, weight = MAX_WEIGHT, redirect, upstream, layers } = routing;
      const denies = layers.flatMap((layer) => (typeof layer === "string" ? [] : (layer.deny ?? []))).at(-1) === "true";
      const share = {
        service,
        name,
        weight,
        rules: RouteRules.fromPartial({ redirect, upstream, ...(denies && { denies }) }),
        backend: undefined,
      };
      const isPlain = routing.certificate.kind === "none";
      for (const site of claimsOf(routing)) {
        getOrAdd(routes, siteName(site), () => ({ ...site, isPlain, shares: [] })).shares.push(share);
      }
    }
  }
  return [...routes.values()];
}

export function claimsOf({ hosts, paths }: HttpRouting["routes"][number]): readonly Site[] {
  return hosts.flatMap((host) => paths.map((path) => ({ host, path })));
}

/** Names a route or a site: `shop.example.com`, `shop.example.com/api`. */
export function siteName({ host, path }: Site): string {
  return path === "/" ? host : host + path;
}

export function urlOf(route: HttpRoute): string {
  return `${route.isPlain ? "http" : "https"}://${siteName(route)}`;
}

/** Reads a host name, which may have a scheme, a port and a path, as the proxy would get them from a browser. */
export function parseSite(text: string): Site | undefined {
  const [, scheme, isWild, rest = ""] = /^([a-z][a-z\d+.-]*:\/\/)?(\*\.)?(.*)$/is.exec(text)!;
  if (scheme && !/^https?:|^wss?:/i.test(scheme)) return undefined;
  if (/\s/.test(rest) || !URL.canParse(`http://${rest}`)) return undefined;
  const { hostname, pathname } = new URL(`http://${rest}`);
  const host = hostname.replace(/\.$/, "");
  if (!/^[\w-]+(\.[\w-]+)*$/.test(host)) return undefined;
  return { host: (isWild ?? "") + host, path: rest.includes("/") ? pathname : "" };
}

/** Returns the routes of a host: its own, or else those of the wildcard that stands for it. */
export function routesOfHost({ byHost }: Routes, host: string): readonly HttpRoute[] {
  return byHost.get(host) ?? byHost.get(wildcardOf(host)) ?? [];
}

/** Returns all routes of a host, or the one that takes the requests for a path, or that has it as its name. */
export function routesOfSite(routes: Routes, { host, path }: Site): readonly HttpRoute[] {
  if (path === "") return routesOfHost(routes, host);
  const rivals = [host, wildcardOf(host)].flatMap((name) => routes.byHost.get(name) ?? []);
  const named = path !== barePath(path) && rivals.find((route) => route.path === path);
  const route = named || routeOfRequest(rivals, host, path);
  return route ? [route] : [];
}

function wildcardOf(host: string): string {
  return host.replace(/^[^.]+\./, "*.");
}

export function servicesOf(routes: readonly HttpRoute[]): readonly Service[] {
  return [...new Set(routes.flatMap(({ shares }) => shares.map(({ service }) => service)))];
}

/** Returns whether the requests of a share go to tasks, and not to a redirect, an upstream or a refusal. */
export function usesTasks({ rules }: RouteShare): boolean {
  return !rules?.redirect && !rules?.upstream && !rules?.denies;
}

export function isClosed({ shares }: HttpRoute): boolean {
  return shares.some(({ rules }) => rules?.closedBecause);
}

/** Counts the tasks that get a route's requests. */
export function activeTasksOf({ shares }: HttpRoute): number {
  return shares
    .filter(usesTasks)
    .reduce((sum, { weight, backend }) => sum + (weight > 0 ? (backend?.activeTasks ?? 0) : 0), 0);
}

/** Returns whether nothing takes the requests of a route that is open. */
export function lacksTasks(route: HttpRoute): boolean {
  return (
    !isClosed(route) &&
    activeTasksOf(route) === 0 &&
    route.shares.every((share) => share.weight === 0 || usesTasks(share))
  );
}

/** Returns a service's part of a route's requests by the weights, in whole percent. */
export function percentOf({ shares }: HttpRoute, { weight }: RouteShare): number {
  return weight === 0 ? 0 : Math.round((100 * weight) / shares.reduce((sum, share) => sum + share.weight, 0));
}
