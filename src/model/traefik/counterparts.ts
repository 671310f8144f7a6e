/** Finds the middlewares of Traefik that a service names, and that its own routes do nothing like. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { DEFAULT_POLICY } from "../ingress/http-labels.js";
import { type HttpRoute, policiesOf, serviceRouting } from "../ingress/http-routes.js";
import { HEADER_PREFIX, type HttpSettings, NONE } from "../ingress/http-settings.js";
import { barePath, routeOfRequest } from "../ingress/route-paths.js";
import { entryPointSettingsOf, readConfig, sourceOfSpec, type TraefikConfig } from "./config.js";
import { ACCESS_KEYS, type Middleware, policyName, readMiddleware } from "./middlewares.js";
import { covers, type Match, readRule } from "./rule.js";

export interface MiddlewareLookUp {
  /** Any service may define a middleware. It is called only for a routed service that has Traefik's labels. */
  config(): TraefikConfig;
  policy(name: string): HttpSettings | undefined;
}

export function middlewareLookUp(
  services: () => readonly Service[],
  policy: MiddlewareLookUp["policy"],
): MiddlewareLookUp {
  let config: TraefikConfig | undefined;
  return { config: () => (config ??= readConfig(services().map(({ spec }) => sourceOfSpec(spec)))), policy };
}

interface Site {
  readonly host: string;
  readonly path: string;
  readonly route: HttpRoute;
}

const MAX_NAMES = 5;
/** The limit on the routers, and on the hosts and paths of each, that are looked at. */
const MAX_CHECKED = 50;
/** The labels of Traefik 1 that keep clients out. */
const GUARDS_OF_VERSION_1 = /^(?:[\w-]+\.)?frontend\.(auth|whitelist)/i;

/** @returns a text that names a route and the middlewares that it is served without; undefined if nothing is lacking */
export function lackingMiddlewares(spec: ServiceSpec | undefined, around: MiddlewareLookUp): string | undefined {
  const routes = serviceRouting(spec)?.routes ?? [];
  const source = routes.length > 0 ? sourceOfSpec(spec) : undefined;
  if (!source?.pairs.length) return undefined;
  const config = around.config();
  const sites = routes.flatMap((route) =>
    route.hosts.flatMap((host) => route.paths.map((path) => ({ host, path, route }))),
  );
  const routers = readConfig([source])
    .routers.slice(0, MAX_CHECKED)
    .map((router) => ({ ...entryPointSettingsOf(config, router), rule: router.options.get("rule") ?? "" }));
  const isSecure = routers.some(({ kind }) => kind !== "http");
  const ofVersion1 = source.pairs.flatMap(([key]) => GUARDS_OF_VERSION_1.exec(key)?.[1]?.toLowerCase() ?? []);
  const wants = [
    ...routers.filter(({ kind }) => kind !== "http" || !isSecure),
    { rule: "", middlewares: [...new Set(ofVersion1)].map((name) => `frontend.${name}`) },
  ];
  const lacking = wants.flatMap(({ rule, middlewares }) => {
    const wanted = new Map(middlewares.slice(0, MAX_CHECKED).map((name) => [name, readMiddleware(config, name)]));
    const matches = wanted.size === 0 ? [] : (readRule(rule) ?? [{ others: [] }]).slice(0, MAX_CHECKED);
    const covering = new Map(matches.flatMap((match) => coveringSites(match, sites)).map((site) => [site.route, site]));
    return [...covering.values()].flatMap((site) =>
      lackedBy(site.route, wanted, routes, around).map((name) => ({ name, site })),
    );
  });
  if (lacking.length === 0) return undefined;
  const { host, path, route } = lacking[0]!.site;
  const names = [...new Set(lacking.map(({ name }) => name.slice(0, 100)))];
  const quoted = names.slice(0, MAX_NAMES).map((name) => `"${name}"`);
  const listed = quoted.join(", ") + (names.length > MAX_NAMES ? ", …" : "");
  const others = lacking.some(({ site }) => site.route !== route) ? " and others are" : " is";
  return `tswarm ignores Traefik's labels, so route ${host}${path === "/" ? "" : path}${others} served without the middleware${names.length > 1 ? "s" : ""} ${listed}`;
}

/** Finds the routes that let in what a router did. Under another host name they still lead to the same application. */
function coveringSites({ host = "", path: written = "/" }: Match, sites: readonly Site[]): readonly Site[] {
  const path = written.replace(/(?<=.)\/$/, "");
  const ofHost = sites.filter((site) => covers({ host: site.host, path: "/" }, { host, path }));
  const byHost = new Map<string, Site[]>();
  for (const site of ofHost.length > 0 ? ofHost : sites) getOrAdd(byHost, site.host, () => []).push(site);
  return [...byHost].flatMap(
    ([name, some]) =>
      routeOfRequest(some, name, written) ??
      some.filter((site) => covers({ host: name, path }, { ...site, path: barePath(site.path) })),
  );
}

function lackedBy(
  route: HttpRoute,
  wanted: ReadonlyMap<string, readonly Middleware[]>,
  routes: readonly HttpRoute[],
  { policy }: MiddlewareLookUp,
): readonly string[] {
  const named = policiesOf(route);
  // A route whose policy is missing is closed.
  if (route.redirect || named.some((name) => !policy(name))) return [];
  const layers = route.layers.map((layer) =>
    typeof layer !== "string" ? layer : named.includes(layer) && policy(layer),
  );
  const own: HttpSettings = Object.assign({}, ...layers);
  const all = { ...(route.layers.includes(NONE) ? {} : policy(DEFAULT_POLICY)), ...own };
  if (all.deny === "true") return [];
  const has = (settings: HttpSettings, key: string) =>
    key in settings && (key.startsWith(HEADER_PREFIX) || ![NONE, "false"].includes(settings[key]!));
  // One way to sign in may replace another.
  const alike = (key: string) => (key.includes("-auth") ? ["basic-auth", "forward-auth"] : [key]);
  const isMet = ({ settings, strippedPrefixes, redirect }: Middleware) =>
    [...settings.keys()].every((key) => alike(key).some((one) => has(all, one))) &&
    (!strippedPrefixes || routes.some((one) => one.stripsPrefix)) &&
    (!redirect || routes.some((one) => one.redirect));
  const needed = [...wanted.values()].flat().flatMap(({ settings }) => [...settings.keys()]);
  const spare = ACCESS_KEYS.filter((key) => has(own, key) && !needed.includes(key));
  // What a middleware does that is not at hand, nobody can tell. A policy of its name stands for it, or an access rule that nothing else explains.
  const hasPolicy = (name: string) =>
    named.some((one) => one === policyName(name) || one.endsWith(`-${policyName(name)}`));
  const unknown = [...wanted].filter(
    ([name, members]) => members.some(({ faults }) => faults.length > 0) && !hasPolicy(name),
  );
  const explained = named.flatMap((one) =>
    [...wanted.keys()].some((name) => policyName(name) === one) ? Object.keys(policy(one)!) : [],
  );
  const hasEnoughSpareKeys = unknown.length <= spare.filter((key) => !explained.includes(key)).length;
  return [...wanted].flatMap(([name, members]) =>
    !members.every(isMet) || (!hasEnoughSpareKeys && unknown.some(([one]) => one === name)) ? name : [],
  );
}
