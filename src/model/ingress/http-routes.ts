/** Reads the service labels that route HTTP requests to a service. This module is pure. */

import { isIP } from "node:net";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { HttpTarget } from "../../api/generated/tswarm/v1/ingress.js";
import type { Redirect, Upstream } from "../../api/generated/tswarm/v1/route_rules.js";
import { attempt } from "../../async/attempt.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { quoted, readingFault } from "../labels/label-faults.js";
import { isJob } from "../service-spec.js";
import { DEFAULT_POLICY, HTTP_LABEL_PREFIX, HTTP_LABELS, HTTP_NAME, NAMED_ROUTE_PREFIX } from "./http-labels.js";
import {
  canonicalKey,
  combinationProblem,
  type HttpSettings,
  isHeaderKey,
  isSettingKey,
  NONE,
  readSwitch,
  settingOf,
  settingProblem,
} from "./http-settings.js";
import { type RedirectSite, redirectLoops } from "./redirects.js";
import { markedPath, matchOf, type PathMatch } from "./route-paths.js";

export { HTTP_LABEL_PREFIX, MAX_WEIGHT } from "./http-labels.js";
export const HTTP_HOST_LABEL = "tswarm.http.host";
export const HTTP_PORT_LABEL = "tswarm.http.port";
export const HTTP_PATH_LABEL = "tswarm.http.path";
export const HTTP_PROTOCOL_LABEL = "tswarm.http.protocol";
export const HTTP_WEIGHT_LABEL = "tswarm.http.weight";
export const HTTP_CERTIFICATE_LABEL = "tswarm.http.certificate";
export const HTTP_FALLBACK_FOR_LABEL = "tswarm.http.fallback-for";
export const HTTP_CHECK_LABEL = "tswarm.http.check";

export const MAX_HOSTS = 100;
export const MAX_PATHS = 20;
export const MAX_NAMED_ROUTES = 50;
const MAX_HOST_LENGTH = 253;
const MAX_PATH_LENGTH = 200;
const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
/** The unreserved characters of RFC 3986, none of which means anything to HAProxy. */
const PATH_SEGMENT = /^[A-Za-z0-9._~-]+$/;
/** The keys that a named route does not take from the main route. */
const OWN_KEYS = ["path", "path-match", "redirect", "redirect-status", "strip-prefix", "policy", "fallback-for"];
/** The keys of a service that has no host, because it is only a fallback or only checked. */
const HOSTLESS_KEYS = ["fallback-for", "check", "port", "protocol"];
/** The keys of a route without rules. */
const BASIC_KEYS = ["host", "port", "path", "protocol", "weight", "certificate"];

type Labels = Readonly<Record<string, string>>;

export type CertificateSource =
  { readonly kind: "acme" | "private" | "none" } | { readonly kind: "secret"; readonly name: string };

/** It stands for each of its hosts with each of its paths. */
export interface HttpRoute {
  /** Empty for the main route. */
  readonly name: string;
  /** In lower case. Empty for the main route of a service that is only a fallback, or only checked. */
  readonly hosts: readonly string[];
  /** With the signs of route-paths.ts. One without a sign has no final slash, but for "/". */
  readonly paths: readonly string[];
  /** Absent for a route without a port, which has a redirect or an upstream, or denies. */
  readonly target?: HttpTarget;
  /** Absent for a route that is not shared. */
  readonly weight?: number;
  readonly certificate: CertificateSource;
  readonly redirect?: Redirect;
  readonly upstream?: Upstream;
  readonly stripsPrefix?: true;
  /** The name of the service that answers while this route has no task. */
  readonly fallback?: string;
  /** The names of the services that may have this route's port as their fallback, or "*". */
  readonly fallbackFor?: readonly string[];
  /** The path of its route check, or "none". */
  readonly check?: string;
  /** The names of policies, and settings of the labels. Each overrides those before it, and the name "none" drops the policies before it. */
  readonly layers: readonly (string | HttpSettings)[];
}

export interface HttpRouting {
  /** The main route, and then the others by name. */
  readonly routes: readonly [HttpRoute, ...HttpRoute[]];
  /** Those of all routes. */
  readonly hosts: readonly string[];
  /** The ports of the tasks; absent when no route has one. */
  readonly target?: HttpTarget;
}

/** The labels cannot be read. The message names the label, and says what to write. */
export class HttpLabelError extends Error {}

/** @returns undefined when there is none of the labels @throws HttpLabelError */
export function parseHttpRouting(labels: Labels): HttpRouting | undefined {
  const keysByRoute = groupByRoute(labels);
  if (keysByRoute.size === 0) return undefined;
  const main = keysByRoute.get("") ?? {};
  const names = [...keysByRoute.keys()].filter((name) => name !== "").sort();
  if (names.length > MAX_NAMED_ROUTES) {
    throw new HttpLabelError(
      `label ${NAMED_ROUTE_PREFIX}*: ${names.length} routes, but the limit is ${MAX_NAMED_ROUTES}`,
    );
  }
  const routes = [
    parseRoute("", main, {}, names.length === 0),
    ...names.map((name) => parseRoute(name, keysByRoute.get(name)!, main)),
  ] as const;
  checkTogether(routes);
  const target = targetOf(routes);
  return { routes, hosts: [...new Set(routes.flatMap(({ hosts }) => hosts))], ...(target && { target }) };
}

/** Returns the label that has a key of a route. */
export function routeLabel(route: string, key: string): string {
  return route === "" ? HTTP_LABEL_PREFIX + key : `${NAMED_ROUTE_PREFIX}${route}.${key}`;
}

/** Checks each label by itself. @returns the texts by their keys, for each route's name */
function groupByRoute(labels: Labels): ReadonlyMap<string, Labels> {
  const routes = new Map<string, Record<string, string>>();
  for (const [label, text] of Object.entries(labels)) {
    if (!label.startsWith(HTTP_LABEL_PREFIX)) continue;
    const [, name = "", key = ""] = /^(?:routes\.([^.]*)\.)?(.*)$/s.exec(label.slice(HTTP_LABEL_PREFIX.length))!;
    const refuse = (problem: string) => new HttpLabelError(`label ${quoted(label).slice(1, -1)}: ${problem}`);
    if (label.startsWith(NAMED_ROUTE_PREFIX) && (!HTTP_NAME.test(name) || key.startsWith("routes."))) {
      throw refuse(
        `the route name in this label is invalid or incomplete; write ${NAMED_ROUTE_PREFIX}NAME.SETTING, where NAME has only letters, digits, - and _, as in ${routeLabel("api", "path")}`,
      );
    }
    const fault = readingFault(["service", HTTP_LABEL_PREFIX + key, text], HTTP_LABELS);
    if (fault)
      throw new HttpLabelError(fault.text.replace(/(?<=^label |did you mean )tswarm\.http\./g, routeLabel(name, "")));
    const problem = isHeaderKey(key) && settingProblem(key, text);
    if (problem) throw refuse(problem);
    const keys = getOrAdd(routes, name, () => ({}) as Record<string, string>);
    if (Object.hasOwn(keys, canonicalKey(key))) throw refuse("another label names the same header; remove one");
    keys[canonicalKey(key)] = text;
  }
  return routes;
}

/**
 * @param main the keys of the main route, for a named one
 * @param isAlone whether the service has no other route
 */
function parseRoute(name: string, own: Labels, main: Labels, isAlone = false): HttpRoute {
  const refuse = (key: string, problem: string) => new HttpLabelError(`label ${routeLabel(name, key)}${problem}`);
  if (own.port !== undefined && own.upstream !== undefined)
    throw refuse("upstream", ": a route cannot have both a port and an upstream; remove one of them");
  const replaced =
    own.upstream !== undefined ? ["port", "protocol"] : own.port !== undefined ? ["upstream", "upstream-verify"] : [];
  // The path of a check belongs to one route, while "none" stands for all.
  if (main.check !== NONE) replaced.push("check");
  const inherited = Object.entries(main).filter(([key]) => !OWN_KEYS.includes(key) && !replaced.includes(key));
  const keys: Labels = { ...Object.fromEntries(inherited), ...own };
  const { host, port, protocol, weight, redirect, upstream, fallback = NONE, "fallback-for": users } = keys;
  if (users !== undefined && name !== "")
    throw refuse("fallback-for", `: only the main route can be a fallback; write ${HTTP_FALLBACK_FOR_LABEL}`);
  const mayLackHost = keys.check === undefined ? users !== undefined : isAlone;
  if (host === undefined && (!mayLackHost || Object.keys(keys).some((key) => !HOSTLESS_KEYS.includes(key))))
    throw refuse("host", " is missing; a route needs a host, such as shop.example.com");
  if ((port ?? redirect ?? upstream) === undefined && keys.deny !== "true")
    throw refuse(
      "port",
      ` is missing; ${(host ?? users) === undefined ? "a check" : "a route"} needs a port, such as 8000`,
    );
  for (const [key, needed] of [
    ["protocol", "port"],
    ["fallback", "port"],
    ["fallback-for", "port"],
    ["redirect-status", "redirect"],
    ["upstream-verify", "upstream"],
  ] as const) {
    if (own[key] !== undefined && keys[needed] === undefined)
      throw refuse(key, ` has no effect without ${needed}; remove it`);
  }
  if ((own.check ?? NONE) !== NONE && (port === undefined || redirect !== undefined || keys.deny === "true"))
    throw refuse("check", " has no effect on a route that passes no requests to tasks; remove it");
  const problem = combinationProblem(keys);
  if (problem) throw refuse("*", `: ${problem}`);
  const skipsVerification = readSwitch(keys["upstream-verify"] ?? "true") === false;
  const match = (keys["path-match"] ?? "segments") as PathMatch;
  return {
    name,
    hosts: host === undefined ? [] : listOf(routeLabel(name, "host"), host, MAX_HOSTS, parseHost),
    paths: listOf(routeLabel(name, "path"), keys.path ?? "/", MAX_PATHS, (text, label) =>
      parsePath(text, label, match),
    ),
    ...(port !== undefined && {
      target: { port: Number(port), isH2c: protocol === "h2c", ...(protocol === "https" && { isTls: true }) },
    }),
    ...(weight !== undefined && { weight: Number(weight) }),
    certificate: parseCertificateSource(keys.certificate ?? "acme"),
    ...(redirect !== undefined && { redirect: { location: redirect, status: Number(keys["redirect-status"] ?? 308) } }),
    ...(upstream !== undefined && { upstream: { url: new URL(upstream).origin, skipsVerification } }),
    ...(keys["strip-prefix"] === "true" && { stripsPrefix: true }),
    ...(fallback !== NONE && port !== undefined && redirect === undefined && { fallback }),
    ...(users !== undefined && users !== NONE && { fallbackFor: users.split(",").map((user) => user.trim()) }),
    ...(keys.check !== undefined && { check: keys.check }),
    layers: [main, own].flatMap(layersOf),
  };
}

function layersOf(keys: Labels): HttpRoute["layers"] {
  const settings = Object.entries(keys).filter(([key]) => isSettingKey(key));
  const policies = keys.policy?.split(",").map((name) => name.trim()) ?? [];
  return settings.length > 0 ? [...policies, Object.fromEntries(settings)] : policies;
}

function checkTogether(routes: readonly HttpRoute[]): void {
  const owners = new Map<string, HttpRoute>();
  for (const route of routes) {
    const refuse = (key: string, problem: string) =>
      new HttpLabelError(`label ${routeLabel(route.name, key)}: ${problem}`);
    for (const host of route.hosts) {
      const source = formatCertificateSource(getOrAdd(owners, host, () => route).certificate);
      if (source !== formatCertificateSource(route.certificate)) {
        throw refuse(
          "certificate",
          `a host can have only one certificate, and another route already uses ${source} for ${host}; use the same certificate in both routes`,
        );
      }
      for (const path of route.paths) {
        const owner = getOrAdd(owners, host + path, () => route);
        const other = owner.name === "" ? "the main route" : `the route ${owner.name}`;
        if (owner !== route)
          throw refuse("path", `${other} already serves ${host + path}; give this route another path or host`);
        if (!redirectsToItself(route, host, path)) continue;
        const target = route.redirect?.location ?? "";
        const example = Object.entries({ host, path, "path-match": "exact", redirect: target })
          .map(([key, value]) => `${routeLabel("old", key)}=${value}`)
          .join(", ");
        const advice = target.endsWith(`${path}/`)
          ? `to redirect only ${path} itself, move the redirect to a second route, for example with the labels ${example}`
          : `give the redirect its own route with another host or path, in labels such as ${routeLabel("old", "host")} and ${routeLabel("old", "redirect")}`;
        throw refuse(
          "redirect",
          `${host + path} would redirect to itself; the target of the redirect matches the same route, so a visitor would be redirected forever; ${advice}`,
        );
      }
    }
  }
  // Any other loop depends on the routes of other services.
  for (const [{ route }, loop] of redirectLoops(redirectSites(routes).filter(({ path }) => matchOf(path) === "exact")))
    throw new HttpLabelError(
      `label ${routeLabel(route.name, "redirect")}: the redirect would loop (${loop}); change its target`,
    );
}

export function redirectSites(routes: readonly HttpRoute[]): (RedirectSite & { readonly route: HttpRoute })[] {
  return routes.flatMap((route) => {
    const shared = { route, isPlain: route.certificate.kind === "none", location: route.redirect?.location };
    return route.hosts.flatMap((host) => route.paths.map((path) => ({ ...shared, host, path })));
  });
}

function redirectsToItself({ redirect, certificate }: HttpRoute, host: string, path: string): boolean {
  const itself = `${certificate.kind === "none" ? "http" : "https"}://${host}${path}`;
  const withoutSlash = (url: string) => url.toLowerCase().replace(/\/$/, "");
  return redirect !== undefined && [itself, path].map(withoutSlash).includes(withoutSlash(redirect.location));
}

function targetOf(routes: readonly HttpRoute[]): HttpTarget | undefined {
  const first = routes.find(({ target }) => target)?.target;
  const others = routes.flatMap(({ name, target }) =>
    target && JSON.stringify(target) !== JSON.stringify(first) ? [[name, target] as const] : [],
  );
  return first && others.length > 0 ? { ...first, others: { routes: Object.fromEntries(others) } } : first;
}

/** Returns whether the labels ask for more than passing the requests for a host and a path to a port. */
export function needsRouteRules(labels: Labels = {}): boolean {
  const routing = httpRoutingOf(labels);
  if (!routing || hasHostlessCheck(labels)) return false;
  const isRule = (name: string) =>
    name.startsWith(HTTP_LABEL_PREFIX) && !BASIC_KEYS.includes(name.slice(HTTP_LABEL_PREFIX.length));
  const [{ certificate, hosts, target }] = routing.routes;
  return (
    Object.keys(labels).some(isRule) ||
    target?.isTls === true ||
    (certificate.kind === "acme" && hosts.some(isWildcard))
  );
}

const CONDITION_KEY = /^(?:path-match|deny|listen|trusted-proxies-only|retry)$|^request-header\./;

/** Returns the first label that says which requests a route takes, or how it passes them on. */
export function conditionLabel(labels: Labels = {}): string | undefined {
  return firstLabel(labels, (key) => CONDITION_KEY.test(key));
}

/** Returns the first label of a route that is about fallbacks. */
export function fallbackLabel(labels: Labels = {}): string | undefined {
  return firstLabel(labels, (key) => key === "fallback" || key === "fallback-for");
}

/** Returns the first label of a route check. */
export function checkLabel(labels: Labels = {}): string | undefined {
  return hasHostlessCheck(labels) ? undefined : firstLabel(labels, (key) => key === "check");
}

/** Returns whether the labels name a check, or "none", but no host. */
export function hasHostlessCheck(labels: Labels | undefined): boolean {
  return labels?.[HTTP_CHECK_LABEL] !== undefined && httpRoutingOf(labels)?.hosts.length === 0;
}

/** Names what a service has its HTTP port for. The text completes "the service has …". */
export function httpUse(labels: Labels | undefined): string {
  return hasHostlessCheck(labels) ? "a route check" : "HTTP routes";
}

function firstLabel(labels: Labels, isKey: (key: string) => boolean): string | undefined {
  const hasKey = (label: string) =>
    label.startsWith(HTTP_LABEL_PREFIX) && isKey(label.slice(HTTP_LABEL_PREFIX.length).replace(/^routes\.[^.]*\./, ""));
  return httpRoutingOf(labels) && Object.keys(labels).filter(hasKey).sort()[0];
}

/** Lists the labels that say allow=none. */
export function allowNoneLabels(spec: ServiceSpec | undefined): readonly string[] {
  const labels = serviceRouting(spec)?.routes.map(({ name }) => routeLabel(name, "allow")) ?? [];
  return [...new Set([routeLabel("", "allow"), ...labels])].filter(
    (label) => spec?.annotations?.labels[label] === NONE,
  );
}

/** Lists the policies that a route names. */
export function policiesOf({ layers }: HttpRoute): readonly string[] {
  return layers.slice(layers.lastIndexOf(NONE) + 1).filter((layer) => typeof layer === "string");
}

/** Whether a policy applies to one of a service's routes, by its name or as the default. */
export function usesPolicy(routing: HttpRouting | undefined, name: string): boolean {
  const applies = (route: HttpRoute): boolean =>
    policiesOf(route).includes(name) || (name === DEFAULT_POLICY && !route.layers.includes(NONE));
  return routing?.routes.some(applies) ?? false;
}

/** Lists the secrets that the labels name, as they write them: those of certificates and of passwords. */
export function secretsOfRouting(routing: HttpRouting | undefined): readonly string[] {
  const names = (routing?.routes ?? []).flatMap(({ certificate, layers }) => [
    ...(certificate.kind === "secret" ? [certificate.name] : []),
    ...layers.flatMap((layer) => (typeof layer === "string" ? [] : (settingOf(layer, "basic-auth") ?? []))),
  ]);
  return [...new Set(names)];
}

const ROUTINGS = new WeakMap<Labels, HttpRouting | undefined>();

/** Returns the routing that a service's labels ask for. Labels that cannot be read, which an earlier release may have stored, route nothing. */
export function httpRoutingOf(labels: Labels | undefined): HttpRouting | undefined {
  if (!labels || (labels[HTTP_HOST_LABEL] ?? labels[HTTP_FALLBACK_FOR_LABEL] ?? labels[HTTP_CHECK_LABEL]) === undefined)
    return undefined;
  if (!ROUTINGS.has(labels)) {
    const routing = attempt(() => parseHttpRouting(labels), HttpLabelError);
    ROUTINGS.set(labels, routing);
  }
  return ROUTINGS.get(labels);
}

/** Returns the routing of a service. A job has none, whatever labels an earlier release has stored. */
export function serviceRouting(spec: ServiceSpec | undefined): HttpRouting | undefined {
  return isJob(spec) ? undefined : httpRoutingOf(spec?.annotations?.labels);
}

export function hasSameHttpLabels(a: Labels = {}, b: Labels = {}): boolean {
  const names = a === b ? [] : [...Object.keys(a), ...Object.keys(b)];
  return names.every((name) => !name.startsWith(HTTP_LABEL_PREFIX) || a[name] === b[name]);
}

export function isWildcard(host: string): boolean {
  return host.startsWith("*.");
}

/** Returns the source as the label writes it. */
export function formatCertificateSource(source: CertificateSource): string {
  return source.kind === "secret" ? `secret:${source.name}` : source.kind;
}

function listOf(
  label: string,
  text: string,
  limit: number,
  parse: (item: string, label: string) => string,
): readonly string[] {
  const items = text.split(",");
  if (items.length > limit)
    throw new HttpLabelError(`label ${label}: ${items.length} items, but the limit is ${limit}`);
  return [...new Set(items.map((item) => parse(item.trim(), label)))];
}

/** @throws HttpLabelError */
export function parseHost(text: string, label = HTTP_HOST_LABEL): string {
  const refuse = (expected: string) => badValue(label, text, expected);
  if (/[^\0-\x7f]/.test(text)) throw refuse("ASCII; write an international name in Punycode (xn--…)");
  const host = text.toLowerCase().replace(/\.$/, "");
  // Browsers read a name that ends in a number as an address, even one such as 10.0.0.300.
  if (isIP(host) !== 0 || /(^|\.)\d+$/.test(host)) throw refuse("a host name; an IP address cannot be routed");
  const parts = (isWildcard(host) ? host.slice(2) : host).split(".");
  if (host.length > MAX_HOST_LENGTH || !parts.every((part) => DNS_LABEL.test(part))) {
    throw refuse("a host name such as shop.example.com or *.example.com, without scheme, port or path");
  }
  return host;
}

/** @throws HttpLabelError */
export function parsePath(text: string, label = HTTP_PATH_LABEL, match: PathMatch = "segments"): string {
  if (text === "/") return markedPath(text, match);
  const path = text.replace(/\/$/, "");
  const [root, ...segments] = path.split("/");
  const isSegment = (segment: string) => PATH_SEGMENT.test(segment) && segment !== "." && segment !== "..";
  if (root !== "" || segments.length === 0 || !segments.every(isSegment) || path.length > MAX_PATH_LENGTH) {
    const form = `up to ${MAX_PATH_LENGTH} letters, digits and . _ ~ - /`;
    const sign = /[*$]$/.test(text)
      ? `; remove the final ${text.at(-1)} from the path; to match ${text.endsWith("*") ? `every path that begins this way, set the label ${label}-match to starts-with` : `only this path, set the label ${label}-match to exact`}`
      : "";
    throw badValue(label, text, `a path prefix such as /api, of ${form}${sign}`);
  }
  return markedPath(text, match);
}

function parseCertificateSource(text: string): CertificateSource {
  if (text === "acme" || text === "private" || text === "none") return { kind: text };
  return { kind: "secret", name: text.slice("secret:".length) };
}

function badValue(label: string, text: string, expected: string): HttpLabelError {
  return new HttpLabelError(`label ${label}: ${quoted(text)} is not ${expected}`);
}

/** Whether a route of the service gets its certificate by ACME, for which the cluster needs an email address. */
export function usesAcme(spec: Parameters<typeof serviceRouting>[0]): boolean {
  return serviceRouting(spec)?.routes.some(({ certificate }) => certificate.kind === "acme") ?? false;
}
