/**
 * Computes the cluster's HTTP routes from the labels of its services. The module is pure.
 *
 * Writes are checked, but a rollback or an earlier release can store claims that contradict each other. The service that came first then keeps the route,
 * or its choice of a certificate, and the next one takes over when it lets go.
 */

import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProxyRoute, RouteShare, UnmetRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { type PasswordFile, RouteRules } from "../../../api/generated/tswarm/v1/route_rules.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import {
  type CertificateSource,
  formatCertificateSource,
  hasSameHttpLabels,
  MAX_WEIGHT,
  serviceRouting,
} from "../../../model/ingress/http-routes.js";
import { barePath, hostAndWildcard, routeOfRequest } from "../../../model/ingress/route-paths.js";
import { isProtected } from "../../../model/ingress/route-protection.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { ALGORITHM_LABEL } from "../../../model/network/load-balancing.js";
import { ALLOW_LABEL } from "../../../model/rehearsal.js";
import { isStopped } from "../../../model/stacks/handover-stop.js";
import type { StoreReader } from "../../../store/tables.js";
import { isHeld } from "../../recovery-holds.js";
import { type LeftRoute, leftRoutes } from "./left-routes.js";
import { ownLoginAdvice } from "./own-login.js";
import { loopingRoutes } from "./redirect-checks.js";
import { namesOf, type RoutedService, routedServices, routeNames } from "./route-claims.js";
import { fallbackOf, serviceNamed } from "./route-fallbacks.js";
import { closedRules, type ResolvedRoute, resolveRoutes } from "./route-rules.js";
import { resolvedSource } from "./route-secrets.js";

/** With these limits, and names and paths of the greatest length, a proxy's config stays below the 4 MiB of a gRPC message. */
export const MAX_CLUSTER_HOSTS = 2000;
/** A route that services share counts once for each. */
export const MAX_CLUSTER_ROUTES = 5000;
/** The rules of all routes, each counted for every host and path, and the password files. */
const MAX_RULES_BYTES = 768 * 1024;
const TOO_LARGE = `the settings of all routes exceed ${MAX_RULES_BYTES / 1024} KiB; shorten some settings, or use wildcards`;
const HELD =
  "its service is held since the cluster was recovered, so only the surviving nodes serve the route; to see how to release the service, run 'tsctl why'";

export interface RouteTable {
  /** Sorted by host, then by path. */
  readonly routes: readonly ProxyRoute[];
  /** Where each host's certificate comes from, with the full name of a secret. It changes with the secrets too. */
  readonly sources: ReadonlyMap<string, CertificateSource>;
  readonly passwordFiles: readonly PasswordFile[];
  /** What the labels of services ask for, but do not get. */
  readonly unmet: readonly UnmetClaim[];
}

export type UnmetClaim = Readonly<Omit<UnmetRoute, "serviceName">>;

/** One route of a service. */
type Claimant = RoutedService & ResolvedRoute;

/**
 * @param services by default all; the routes of a host are right if all that claim it are among them
 * @param releasedIds services whose routes are computed as they will be when their holds have ended
 */
export function routeTable(
  read: StoreReader,
  services?: readonly Service[],
  releasedIds?: ReadonlySet<string>,
): RouteTable {
  const unmet: UnmetClaim[] = [];
  const routes: ProxyRoute[] = [];
  const sources = new Map<string, CertificateSource>();
  const sourceOf = ({ service, route }: Claimant) => resolvedSource(read, service.spec, route.certificate);
  const all = claimantsOf(read, routedServices(read, services), unmet, releasedIds);
  const byHost = new Map<string, Claimant[]>();
  for (const one of all) for (const host of one.route.hosts) getOrAdd(byHost, host, () => []).push(one);
  for (const [host, claimants] of sortedByKey(byHost)) {
    const [chooser, ...others] = inQueue(claimants, host);
    const source = sourceOf(chooser!);
    const chosen = formatCertificateSource(source);
    sources.set(host, source);
    for (const serviceId of new Set(
      others.filter((one) => formatCertificateSource(sourceOf(one)) !== chosen).map(idOf),
    )) {
      const text = `the certificate setting for host ${host} is ignored, because service ${nameOf(chooser!)} had the host first and sets ${chosen}`;
      unmet.push({ serviceId, text });
    }
    const byPath = new Map<string, Claimant[]>();
    for (const one of claimants) for (const path of one.route.paths) getOrAdd(byPath, path, () => []).push(one);
    for (const [path, queue] of sortedByKey(byPath)) {
      const shares = sharesOf(host + path, inQueue(queue, host + path), unmet);
      routes.push({ host, path, shares, isPlain: source.kind === "none" });
    }
  }
  for (const left of leftRoutes(read)) denyLeftRoute(routes, left, unmet);
  unmet.push(...loopingRoutes(routes).map((one) => ({ ...one, hasRemedy: true })));
  const passwordFiles = new Map(
    all.flatMap(({ passwordFile: file }) => (file ? [[file.secretId, file] as const] : [])),
  );
  return { routes, sources, passwordFiles: [...passwordFiles.values()], unmet };
}

/**
 * Returns whether the creation, change or removal of a service can have changed the table.
 * @param previous undefined for a service that was created or removed
 */
export function changesRoutes(service: Service | undefined, previous: Service | undefined): boolean {
  if (!serviceRouting(service?.spec) && !serviceRouting(previous?.spec)) return false;
  const [labels, before] = [service, previous].map((one) => one?.spec?.annotations?.labels);
  return (
    !hasSameHttpLabels(labels, before) ||
    isStopped(service?.spec) !== isStopped(previous?.spec) ||
    [STACK_LABEL, ALGORITHM_LABEL, ALLOW_LABEL].some((name) => labels?.[name] !== before?.[name])
  );
}

/** Lists the routes of all services. Services that would exceed the cluster's limits are left out. */
function claimantsOf(
  read: StoreReader,
  routed: readonly RoutedService[],
  unmet: UnmetClaim[],
  releasedIds: ReadonlySet<string> | undefined,
): readonly Claimant[] {
  const claimants: Claimant[] = [];
  const hosts = new Set<string>();
  const secretIds = new Set<string>();
  let routeCount = 0;
  let bytes = 0;
  for (const one of routed) {
    const { service, routing } = one;
    const count = routeNames(routing).length;
    const hostCount = hosts.size + routing.hosts.filter((host) => !hosts.has(host)).length;
    if (hostCount > MAX_CLUSTER_HOSTS || routeCount + count > MAX_CLUSTER_ROUTES) {
      const text = `its routes are not served, because a cluster has at most ${MAX_CLUSTER_HOSTS} hosts and ${MAX_CLUSTER_ROUTES} routes`;
      unmet.push({ serviceId: service.id, text });
      continue;
    }
    routeCount += count;
    for (const host of routing.hosts) hosts.add(host);
    const routes = resolveRoutes(read, service, routing);
    const advice = ownLoginAdvice(read, service.id, routes);
    if (advice) unmet.push({ serviceId: service.id, text: advice, hasRemedy: true });
    for (const wanted of routes.map((route) => withFallback(read, service, route, unmet))) {
      const { route, rules, passwordFile: file } = wanted;
      const names = namesOf(route);
      const ofFile = file && !secretIds.has(file.secretId) ? file.text.length : 0;
      const size = rules ? RouteRules.encode(rules).finish().length * names.length + ofFile : 0;
      const staysHeld = isHeld(read, service.id) && !releasedIds?.has(service.id);
      const closedBy = staysHeld ? HELD : bytes + size > MAX_RULES_BYTES && TOO_LARGE;
      const resolved: ResolvedRoute = closedBy ? { route, rules: closedRules(closedBy) } : wanted;
      if (resolved === wanted) bytes += size;
      if (resolved === wanted && file) secretIds.add(file.secretId);
      const cause = resolved.rules?.closedBecause;
      if (cause) {
        const { closure = { closedBecause: cause, text: cause } } = resolved;
        unmet.push({ serviceId: service.id, text: `route ${names[0]} is closed, and answers 503: ${cause}`, closure });
      }
      claimants.push({ ...one, ...resolved });
    }
  }
  return claimants;
}

/** A route whose fallback is missing is served without it. */
function withFallback(read: StoreReader, service: Service, one: ResolvedRoute, unmet: UnmetClaim[]): ResolvedRoute {
  const { route, rules = RouteRules.create() } = one;
  if (route.fallback === undefined || rules.closedBecause || rules.denies) return one;
  const fallback = fallbackOf(read, service, route.fallback);
  if (typeof fallback !== "string") return { ...one, rules: { ...rules, fallback } };
  const text = `its fallback is not used, since ${fallback}`;
  const hasRemedy = serviceNamed(read, route.fallback, service)?.id !== service.id;
  // Named routes inherit the label.
  if (unmet.at(-1)?.serviceId !== service.id || unmet.at(-1)?.text !== text)
    unmet.push({ serviceId: service.id, text, hasRemedy });
  return one;
}

/** Puts a route that denies in its place among the sorted ones, in the name of the service that would get its requests. */
function denyLeftRoute(routes: ProxyRoute[], { host, path, leftBy }: LeftRoute, unmet: UnmetClaim[]): void {
  const names = hostAndWildcard(host);
  const near = routes.filter((route) => names.includes(route.host));
  const shared = near.find((route) => route.host === host && route.path === path);
  const covering = shared ?? routeOfRequest(near, host, barePath(path)) ?? near[0];
  if (!covering) return;
  const shares = covering.shares.map((share) => ({ ...share, rules: RouteRules.fromPartial({ denies: true }) }));
  const at = routes.findLastIndex((route) => route.host < host || (route.host === host && route.path < path)) + 1;
  routes.splice(at, shared ? 1 : 0, { ...covering, host, path, shares });
  const remedy = shared ? "change a label of the route" : "add the route to a service";
  const text =
    `route ${host}${path} answers 403, because service ${leftBy} was removed with its access rules; ` +
    `to serve the route again, ${remedy}`;
  unmet.push(...shares.map(({ serviceId }) => ({ serviceId, text })));
}

function sharesOf(name: string, queue: readonly Claimant[], unmet: UnmetClaim[]): ProxyRoute["shares"] {
  const holder = queue[0]!;
  const tell = (some: readonly Claimant[], text: string, more?: Partial<UnmetClaim>) =>
    unmet.push(...some.map((one) => ({ serviceId: idOf(one), text, ...more })));
  const hasWeight = ({ route }: Claimant) => route.weight !== undefined;
  const served = queue.filter((one) => one === holder || (hasWeight(holder) && hasWeight(one)));
  tell(
    queue.filter((one) => !served.includes(one)),
    `route ${name} is served by service ${nameOf(holder)}, which had the route first; this service gets no requests for the route; remove the route from one of the two services`,
  );
  if (served.every(({ route }) => route.weight === 0))
    tell(served, `route ${name} sends no requests to any task, because all of its services have the weight 0`);
  // A canary that lacks the access rules must not open its part of the route.
  const hasOwnRules = ({ rules, listsEverybody }: Claimant) => listsEverybody || isProtected(rules);
  const guard = served.find(hasOwnRules);
  const open = isProtected(guard?.rules) ? served.filter((one) => !hasOwnRules(one)) : [];
  if (guard) {
    const text = `route ${name} is shared with service ${nameOf(guard)}, whose access rules therefore apply to this service too; give both services the same rules`;
    tell(open, text, { hasRemedy: true });
  }
  return served.map((one): RouteShare => {
    const { name: route, weight = MAX_WEIGHT, target, redirect } = one.route;
    const rules = open.includes(one) ? withAccessOf(guard!.rules!, one.rules) : one.rules;
    return {
      serviceId: idOf(one),
      weight,
      ...(route && { route }),
      ...(target && !redirect && { target }),
      ...(rules && { rules }),
    };
  });
}

const ACCESS_RULES: readonly (keyof RouteRules)[] = [
  "closedBecause",
  "listenAddresses",
  "allowed",
  "denies",
  "needsTrustedProxy",
  "identityHeaders",
  "basicAuth",
  "forwardAuth",
];

function withAccessOf(guard: RouteRules, rules = RouteRules.create()): RouteRules {
  return { ...rules, ...Object.fromEntries(ACCESS_RULES.map((key) => [key, guard[key]])) };
}

/** A service that was stopped for its successor keeps only what no other one claims. */
function inQueue(claimants: readonly Claimant[], claim: string): readonly Claimant[] {
  if (claimants.length === 1) return claimants;
  const active = claimants.filter(({ service }) => !isStopped(service.spec));
  return (active.length > 0 ? active : claimants).toSorted((a, b) => a.placeOf(claim) - b.placeOf(claim));
}

function idOf({ service }: RoutedService): string {
  return service.id;
}

function sortedByKey<T>(map: ReadonlyMap<string, T>): readonly (readonly [string, T])[] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1));
}

function nameOf({ service }: RoutedService): string {
  return service.spec?.annotations?.name ?? service.id;
}
