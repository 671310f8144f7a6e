/**
 * Computes the cluster's HTTP routes from the labels of its services. The module is pure.
 *
 * Writes are checked, but a rollback or an earlier release can store claims that contradict each other. The service that came first then keeps the route,
 * or its choice of a certificate, and the next one takes over when it lets go.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProxyRoute } from "../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../async/get-or-add.js";
import {
  type CertificateSource,
  formatCertificateSource,
  hasSameHttpLabels,
  MAX_WEIGHT,
  serviceRouting,
} from "../../model/http-routes.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import type { StoreReader } from "../../store/tables.js";
import { type RoutedService, routedServices } from "./route-claims.js";
import { resolvedSource } from "./route-secrets.js";

/** With these limits, and names and paths of the greatest length, a proxy's config stays below the 4 MiB of a gRPC message. */
export const MAX_CLUSTER_HOSTS = 2000;
/** A route that services share counts once for each. */
export const MAX_CLUSTER_ROUTES = 5000;

export interface RouteTable {
  /** Sorted by host, then by path. */
  readonly routes: readonly ProxyRoute[];
  /** Where each host's certificate comes from, with the full name of a secret. It changes with the secrets too. */
  readonly sources: ReadonlyMap<string, CertificateSource>;
  /** What the labels of services ask for in vain. */
  readonly unmet: readonly UnmetClaim[];
}

export interface UnmetClaim {
  readonly serviceId: string;
  /** One line that says what happens instead, and why. */
  readonly text: string;
}

export function routeTable(read: StoreReader): RouteTable {
  const unmet: UnmetClaim[] = [];
  const routes: ProxyRoute[] = [];
  const sources = new Map<string, CertificateSource>();
  const sourceOf = ({ service, routing }: RoutedService) => resolvedSource(read, service.spec, routing.certificate);
  for (const [host, claimants] of sortedByKey(claimantsByHost(routedServices(read), unmet))) {
    const [chooser, ...others] = inQueue(claimants, host);
    const source = sourceOf(chooser!);
    const chosen = formatCertificateSource(source);
    sources.set(host, source);
    for (const other of others.filter((one) => formatCertificateSource(sourceOf(one)) !== chosen)) {
      const text = `host ${host} keeps the certificate ${chosen} as long as service ${nameOf(chooser!)} asks for it`;
      unmet.push({ serviceId: other.service.id, text });
    }
    const byPath = new Map<string, RoutedService[]>();
    for (const one of claimants) for (const path of one.routing.paths) getOrAdd(byPath, path, () => []).push(one);
    for (const [path, queue] of sortedByKey(byPath)) {
      const shares = sharesOf(host + path, inQueue(queue, host + path), unmet);
      routes.push({ host, path, shares, isPlain: source.kind === "none" });
    }
  }
  return { routes, sources, unmet };
}

/**
 * Returns whether the creation, change or removal of a service can have changed the table.
 * @param previous undefined for a service that was created or removed
 */
export function changesRoutes(service: Service | undefined, previous: Service | undefined): boolean {
  if (!serviceRouting(service?.spec) && !serviceRouting(previous?.spec)) return false;
  const [labels, before] = [service, previous].map((one) => one?.spec?.annotations?.labels);
  return !hasSameHttpLabels(labels, before) || labels?.[STACK_LABEL] !== before?.[STACK_LABEL];
}

/** Groups services by their hosts. Those that would exceed the cluster's limits are left out. */
function claimantsByHost(
  services: readonly RoutedService[],
  unmet: UnmetClaim[],
): ReadonlyMap<string, RoutedService[]> {
  const byHost = new Map<string, RoutedService[]>();
  let routeCount = 0;
  for (const one of services) {
    const { hosts, paths } = one.routing;
    const hostCount = byHost.size + hosts.filter((host) => !byHost.has(host)).length;
    if (hostCount > MAX_CLUSTER_HOSTS || routeCount + hosts.length * paths.length > MAX_CLUSTER_ROUTES) {
      const text = `its routes are not served: a cluster has at most ${MAX_CLUSTER_HOSTS} hosts and ${MAX_CLUSTER_ROUTES} routes`;
      unmet.push({ serviceId: one.service.id, text });
      continue;
    }
    routeCount += hosts.length * paths.length;
    for (const host of hosts) getOrAdd(byHost, host, () => []).push(one);
  }
  return byHost;
}

function sharesOf(route: string, queue: readonly RoutedService[], unmet: UnmetClaim[]): ProxyRoute["shares"] {
  const holder = queue[0]!;
  const hasWeight = ({ routing }: RoutedService) => routing.weight !== undefined;
  const isServed = (one: RoutedService) => one === holder || (hasWeight(holder) && hasWeight(one));
  for (const { service } of queue.filter((one) => !isServed(one))) {
    unmet.push({
      serviceId: service.id,
      text: `route ${route} stays with service ${nameOf(holder)}, which had it first`,
    });
  }
  const served = queue.filter(isServed);
  if (served.every(({ routing }) => routing.weight === 0)) {
    const text = `route ${route} sends no requests to any task: all of its services have the weight 0`;
    for (const { service } of served) unmet.push({ serviceId: service.id, text });
  }
  return served.map(({ service, routing }) => ({ serviceId: service.id, weight: routing.weight ?? MAX_WEIGHT }));
}

function inQueue(services: readonly RoutedService[], claim: string): readonly RoutedService[] {
  return services.length === 1 ? services : services.toSorted((a, b) => a.placeOf(claim) - b.placeOf(claim));
}

function sortedByKey<T>(map: ReadonlyMap<string, T>): readonly (readonly [string, T])[] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1));
}

function nameOf({ service }: RoutedService): string {
  return service.spec?.annotations?.name ?? service.id;
}
