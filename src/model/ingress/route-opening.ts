/** Finds the requests from which a change of a service's labels takes an access rule, and the labels that prevent that. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { entryTexts } from "../text/split-words.js";
import { HTTP_LABEL_PREFIX, type HttpRoute, httpRoutingOf, policiesOf, routeLabel } from "./http-routes.js";
import { isSwitchedOff, NONE } from "./http-settings.js";
import { hostAndWildcard, routeOfRequest, sampleRequests } from "./route-paths.js";

type Labels = Readonly<Record<string, string>>;
interface Site {
  readonly host: string;
  readonly path: string;
  readonly route: HttpRoute;
}
/** The routes of a service by host. */
type Routes = ReadonlyMap<string, readonly Site[]>;

export const RULE_KEYS = ["deny", "listen", "trusted-proxies-only", "allow", "basic-auth", "forward-auth"];

/**
 * Returns a host and path that both sets of labels route, and that loses a kind of access rule or a policy. A rule that only gets another value does not
 * count, since nobody can tell which of two passwords is stricter.
 */
export function openedRoute(before: Labels, after: Labels): string | undefined {
  const both = [routesOf(before), routesOf(after)];
  for (const host of new Set(both.flatMap((routes) => [...routes.keys()]))) {
    const opens = (request: string): boolean => {
      const [known, wanted] = both.map((routes) => routeOf(routes, host, request));
      const guards = wanted && guardsOf(wanted);
      if (!known || !guards || guards.includes("deny")) return false;
      return guardsOf(known).some((guard) => !guards.includes(guard));
    };
    const paths = new Set(both.flatMap((routes) => sitesOfHost(routes, host)).map(({ path }) => path));
    const opened = [...paths].find((path) => sampleRequests(path).some(opens));
    if (opened !== undefined) return host + opened;
  }
  return undefined;
}

/** Returns `base` with the access rules that `strict` adds. @returns undefined when their routes differ too much for that */
export function withAccessRulesOf(strict: Labels, base: Labels): Labels | undefined {
  const labels: Record<string, string> = { ...base };
  const take = (label: string, text = strict[label]) => {
    if (text === undefined) delete labels[label];
    else labels[label] = text;
  };
  const isAdded = (label: string) => strictness(strict[label]) > strictness(base[label]);
  // A path that the update exempts from the first rule of a kind was open before too, and its clients depend on that.
  const isFirst = (key: string) =>
    [key, "policy"].some((one) => isAdded(routeLabel("", one))) &&
    !Object.keys(base).some(
      (label) => label.startsWith(HTTP_LABEL_PREFIX) && [key, "policy"].includes(label.split(".").at(-1)!),
    );
  const known = httpRoutingOf(base)?.routes ?? [];
  const served = routesOf(base);
  // Such a route inherits its port from the main route, which has served its paths so far.
  const added = (httpRoutingOf(strict)?.routes ?? []).filter(
    ({ name, hosts, paths }) =>
      !known.some((one) => one.name === name) &&
      hosts.every((host) => paths.flatMap(sampleRequests).every((path) => isPlainMain(routeOf(served, host, path)))),
  );
  for (const route of [...known, ...added]) {
    const label = (key: string) => routeLabel(route.name, key);
    const isTaken = (key: string) => isAdded(label(key)) || (strictness(strict[label(key)]) === 0 && isFirst(key));
    const taken = [...RULE_KEYS, "policy"].filter(isTaken).map(label);
    if (taken.includes(label("forward-auth"))) taken.push(label("forward-auth-headers"));
    if (taken.length > 0 && added.includes(route)) taken.push(label("host"), label("path"), label("path-match"));
    for (const one of taken) take(one);
    const [had = [], has = []] = [labels, strict].map((one) => one[label("policy")]?.split(/\s*,\s*/));
    const more = has.filter((name) => name !== NONE && !had.includes(name));
    if (more.length > 0) take(label("policy"), [...had, ...more].join(","));
  }
  return httpRoutingOf(labels) && openedRoute(strict, labels) === undefined ? labels : undefined;
}

/** Returns `base` with each list of clients, or of the nodes' addresses, from which `strict` has taken an address. */
export function withClientListsOf(strict: Labels, base: Labels, key: "allow" | "listen" = "allow"): Labels {
  const lists = (httpRoutingOf(base)?.routes ?? []).flatMap(({ name }) => {
    const label = routeLabel(name, key);
    if (strictness(base[label]) < 2 || strictness(strict[label]) < 2) return [];
    const kept = entryTexts(strict[label]!);
    return entryTexts(base[label]!).every((entry) => kept.includes(entry)) ? [] : [[label, strict[label]!]];
  });
  return lists.length > 0 ? { ...base, ...Object.fromEntries(lists) } : base;
}

/** Whether a service has a route for any of the hosts and paths of another route. */
export function servesPartOf({ annotations }: Pick<ServiceSpec, "annotations">, { hosts, paths }: HttpRoute): boolean {
  const routes = routesOf(annotations?.labels ?? {});
  return hosts.some((host) => paths.flatMap(sampleRequests).some((path) => routeOf(routes, host, path)));
}

function isPlainMain(route: HttpRoute | undefined): boolean {
  return route?.name === "" && !route.redirect && !route.stripsPrefix;
}

/** Without its label a route has what it inherits. */
function strictness(text: string | undefined): number {
  return text === undefined ? 1 : isSwitchedOff(text) ? 0 : 2;
}

/** Whether the labels of a route restrict it, whatever its policies do. */
export function hasAccessRule(route: HttpRoute): boolean {
  return guardsOf(route).some((guard) => RULE_KEYS.includes(guard));
}

/** Names what protects a route, or may: the contents of its policies are not known here. */
function guardsOf(route: HttpRoute): readonly string[] {
  const settings: Labels = Object.assign({}, ...route.layers.filter((layer) => typeof layer !== "string"));
  const policies = [...policiesOf(route), ...(route.layers.includes(NONE) ? [] : ["default"])];
  return [
    ...policies.map((name) => `policy ${name}`),
    ...RULE_KEYS.flatMap((key) => [`${key} of policies`, key].slice(0, strictness(settings[key]))),
  ];
}

function routesOf(labels: Labels): Routes {
  const routes = new Map<string, Site[]>();
  for (const route of httpRoutingOf(labels)?.routes ?? []) {
    for (const host of route.hosts) {
      for (const path of route.paths) getOrAdd(routes, host, () => []).push({ host, path, route });
    }
  }
  return routes;
}

function sitesOfHost(routes: Routes, host: string): readonly Site[] {
  return hostAndWildcard(host).flatMap((name) => routes.get(name) ?? []);
}

function routeOf(routes: Routes, host: string, path: string): HttpRoute | undefined {
  return routeOfRequest(sitesOfHost(routes, host), host, path)?.route;
}
