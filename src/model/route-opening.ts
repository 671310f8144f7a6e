/** Finds the requests from which a change of a service's labels takes an access rule, and the labels that prevent that. The module is pure. */
import { getOrAdd } from "../async/get-or-add.js";
import { HTTP_LABEL_PREFIX, type HttpRoute, httpRoutingOf, policiesOf, routeLabel } from "./http-routes.js";
import { NONE } from "./http-settings.js";

type Labels = Readonly<Record<string, string>>;
/** The routes of a service by host, and then by path. */
type Routes = ReadonlyMap<string, ReadonlyMap<string, HttpRoute>>;

const RULE_KEYS = ["listen", "allow", "basic-auth", "forward-auth"];

/**
 * Returns a host and path that both sets of labels route, and that loses a kind of access rule or a policy. A rule that only gets another value does not
 * count, since nobody can tell which of two passwords is stricter.
 */
export function openedRoute(before: Labels, after: Labels): string | undefined {
  const both = [routesOf(before), routesOf(after)];
  for (const host of new Set(both.flatMap((routes) => [...routes.keys()]))) {
    const paths = both.flatMap((routes) => pathsOfHost(routes, host)).flatMap((byPath) => [...byPath.keys()]);
    for (const path of new Set(paths)) {
      const [known, wanted] = both.map((routes) => routeOf(routes, host, path));
      const guards = wanted && guardsOf(wanted);
      if (known && guards && guardsOf(known).some((guard) => !guards.includes(guard))) return host + path;
    }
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
      hosts.every((host) => paths.every((path) => isPlainMain(routeOf(served, host, path)))),
  );
  for (const route of [...known, ...added]) {
    const label = (key: string) => routeLabel(route.name, key);
    const isTaken = (key: string) => isAdded(label(key)) || (strict[label(key)] === NONE && isFirst(key));
    const taken = [...RULE_KEYS, "policy"].filter(isTaken).map(label);
    if (taken.includes(label("forward-auth"))) taken.push(label("forward-auth-headers"));
    if (taken.length > 0 && added.includes(route)) taken.push(label("host"), label("path"));
    for (const one of taken) take(one);
    const [had = [], has = []] = [labels, strict].map((one) => one[label("policy")]?.split(/\s*,\s*/));
    const more = has.filter((name) => name !== NONE && !had.includes(name));
    if (more.length > 0) take(label("policy"), [...had, ...more].join(","));
  }
  return httpRoutingOf(labels) && openedRoute(strict, labels) === undefined ? labels : undefined;
}

function isPlainMain(route: HttpRoute | undefined): boolean {
  return route?.name === "" && !route.redirect && !route.stripsPrefix;
}

/** Without its label a route has what it inherits. */
function strictness(text: string | undefined): number {
  return text === undefined ? 1 : text === NONE ? 0 : 2;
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
  const routes = new Map<string, Map<string, HttpRoute>>();
  for (const route of httpRoutingOf(labels)?.routes ?? []) {
    for (const host of route.hosts) {
      for (const path of route.paths) getOrAdd(routes, host, () => new Map()).set(path, route);
    }
  }
  return routes;
}

/** Those of the host itself come before those of its wildcard. */
function pathsOfHost(routes: Routes, host: string): readonly ReadonlyMap<string, HttpRoute>[] {
  return [host, host.replace(/^[^.]+/, "*")].flatMap((name) => routes.get(name) ?? []);
}

/** Chooses a route as the proxies do. */
function routeOf(routes: Routes, host: string, path: string): HttpRoute | undefined {
  const segments = path.split("/");
  const prefixes = segments.map((_, at) => segments.slice(0, segments.length - at).join("/") || "/");
  return pathsOfHost(routes, host).flatMap((byPath) => prefixes.flatMap((prefix) => byPath.get(prefix) ?? []))[0];
}
