/**
 * Checks the routes of a service against the cluster, in the transaction that writes it. Only what differs from the stored service can be refused.
 * The form of the labels is checked before, with the rest of the specification.
 */

import { isDeepStrictEqual } from "node:util";
import type { Network } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  formatCertificateSource,
  HTTP_CERTIFICATE_LABEL,
  HTTP_CHECK_LABEL,
  HTTP_HOST_LABEL,
  HTTP_WEIGHT_LABEL,
  HttpLabelError,
  type HttpRoute,
  type HttpRouting,
  hasHostlessCheck,
  hasSameHttpLabels,
  httpUse,
  parseHttpRouting,
  routeLabel,
  serviceRouting,
} from "../../../model/ingress/http-routes.js";
import { routeWords } from "../../../model/ingress/route-paths.js";
import { stackOf } from "../../../model/labels/stack-labels.js";
import { nodeLocalDriver } from "../../../model/network/node-local-networks.js";
import { isJob, serviceNetworks } from "../../../model/service-spec.js";
import { failedPrecondition, invalidArgument } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../calls/names.js";
import { orInvalid } from "../../calls/refusals.js";
import type { DryRun, ServiceWrite } from "../../control/hooks.js";
import { checkWildcards } from "./certificates/dns-domains.js";
import { checkOwnCertificate } from "./certificates/own-certificate.js";
import { routesUsing } from "./certificates/secret-use.js";
import { checkRedirects } from "./redirect-checks.js";
import { namesOf, queueClaims, type RoutedService, routedServices, routeNames, sourceOfHost } from "./route-claims.js";
import { resolveRoutes } from "./route-rules.js";
import { resolvedSource } from "./route-secrets.js";
import { MAX_CLUSTER_HOSTS, MAX_CLUSTER_ROUTES } from "./route-table.js";
import { openingWarnings, routeWarnings } from "./route-warnings.js";
import { ingressSettings } from "./settings.js";

/** @throws StatusError (INVALID_ARGUMENT, FAILED_PRECONDITION) */
export function checkRoutes(write: ServiceWrite, read: StoreReader): void {
  const { spec, stored, serviceId, context } = write;
  const routing = serviceRouting(spec);
  if (!routing) return;
  const before = serviceRouting(stored?.spec);
  if (routing.target) checkNetworks(read, spec, before?.target && stored?.spec);
  if (hasSameHttpLabels(spec.annotations?.labels, stored?.spec?.annotations?.labels)) return;
  const others = routedServices(read).filter(({ service }) => service.id !== serviceId);
  // The services of its own stack may still have its routes while their deployment is under way.
  const stack = write.takesOverRoutes ? stackOf({ spec }) : undefined;
  const rivals = others.filter(({ service }) => stack === undefined || stackOf(service) !== stack);
  checkClaims(routing, before, rivals);
  const newHosts = routing.hosts.filter((host) => !before?.hosts.includes(host));
  checkSources(read, spec, newHosts, rivals);
  checkLimits(routing, before, others);
  // A deployment is checked as a whole beforehand, and may create the target of a redirect next.
  if (!write.takesOverRoutes)
    checkRedirects(
      routing,
      before,
      others.map((one) => one.routing),
    );
  for (const route of routing.routes) {
    const isKnown = (host: string) => isDeepStrictEqual(sourceOfHost(before, host), route.certificate);
    if (!route.hosts.every(isKnown)) checkCertificate(read, spec, route, context.store.clock.now());
    if (route.certificate.kind === "acme")
      checkWildcards(
        route.hosts.filter((host) => !isKnown(host)),
        ingressSettings(read),
      );
  }
  checkRules(read, spec, stored?.spec);
}

/** Checks the secret that a route's certificate comes from, if any. @throws StatusError (INVALID_ARGUMENT) */
function checkCertificate(read: StoreReader, spec: ServiceSpec | undefined, route: HttpRoute, nowMs: number): void {
  const source = resolvedSource(read, spec, route.certificate);
  const problem = source.kind === "secret" && checkOwnCertificate(read, source.name, route.hosts, nowMs);
  if (problem) throw invalidArgument(`label ${routeLabel(route.name, "certificate")}: ${problem}`);
}

/** Refuses labels that would close a route, as a misspelled policy does. A missing login service gets a warning, since it may be deployed next. */
function checkRules(read: StoreReader, spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  const resolved = (one: ServiceSpec | undefined) => {
    const routing = serviceRouting(one);
    return routing ? resolveRoutes(read, { spec: one }, routing) : [];
  };
  const known = resolved(stored).map(({ rules }) => rules?.closedBecause);
  for (const { route, rules, awaitsService } of resolved(spec)) {
    if (!rules?.closedBecause || awaitsService || known.includes(rules.closedBecause)) continue;
    throw invalidArgument(`route ${namesOf(route)[0]}: ${rules.closedBecause}`);
  }
}

/** @param before the stored specification, if that is routed too */
function checkNetworks(read: StoreReader, spec: ServiceSpec, before: ServiceSpec | undefined): void {
  const known = serviceNetworks(before).map(({ target }) => target);
  const [label, caller] = hasHostlessCheck(spec.annotations?.labels)
    ? [HTTP_CHECK_LABEL, "the check"]
    : [HTTP_HOST_LABEL, "the HTTPS proxy"];
  for (const { target } of serviceNetworks(spec)) {
    const network = read.get("network", target);
    if (!network || nodeLocalDriver(network) === undefined || known.includes(target)) continue;
    throw invalidArgument(
      `label ${label}: ${caller} cannot reach tasks on the node-local network ${network.spec?.annotations?.name}; ` +
        "leave out the network",
    );
  }
  if (before || read.all("network").some((network) => network.spec?.ingress)) return;
  throw failedPrecondition(
    `label ${label} needs the ingress network, which does not exist; ` +
      'to create the network, run "tsctl network create --ingress ingress"',
  );
}

function checkClaims(routing: HttpRouting, before: HttpRouting | undefined, rivals: readonly RoutedService[]): void {
  const wanted = routesByName(routing);
  const known = routesByName(before);
  for (const { service, routing: rival } of rivals) {
    const clashes = (own: HttpRoute | undefined, other: HttpRoute) => own !== undefined && !canShare(own, other);
    // A rollback may have stored the conflict, which must not block every other change.
    const [route] =
      [...routesByName(rival)].find(
        ([name, other]) => clashes(wanted.get(name), other) && !clashes(known.get(name), other),
      ) ?? [];
    if (route === undefined) continue;
    throw invalidArgument(
      `${routeWords(route)} is already in use by service ${serviceName(service)}; ` +
        `remove the route from that service, or set ${HTTP_WEIGHT_LABEL} on both services to share the route`,
    );
  }
}

function routesByName(routing: HttpRouting | undefined): ReadonlyMap<string, HttpRoute> {
  return new Map(routing?.routes.flatMap((route) => namesOf(route).map((name) => [name, route] as const)));
}

function canShare(a: HttpRoute, b: HttpRoute): boolean {
  return a.weight !== undefined && b.weight !== undefined;
}

/** Services that have a host in common already may change its source one after the other, or none of them could be the first. */
function checkSources(
  read: StoreReader,
  spec: ServiceSpec,
  newHosts: readonly string[],
  rivals: readonly RoutedService[],
): void {
  for (const host of newHosts) {
    const sourceOf = (one: ServiceSpec | undefined) =>
      formatCertificateSource(resolvedSource(read, one, sourceOfHost(serviceRouting(one), host)!));
    const wanted = sourceOf(spec);
    const present = rivals.filter(({ routing }) => routing.hosts.includes(host)).map(({ service }) => service);
    if (present.length === 0 || present.some((service) => sourceOf(service.spec) === wanted)) continue;
    throw invalidArgument(
      `host ${host} has the certificate ${sourceOf(present[0]!.spec)} in service ${serviceName(present[0]!)}, but this service asks for ${wanted}; services that share a host must use the same certificate; ` +
        `give both services the same ${HTTP_CERTIFICATE_LABEL}`,
    );
  }
}

function checkLimits(routing: HttpRouting, before: HttpRouting | undefined, others: readonly RoutedService[]): void {
  const withOthers = (own: HttpRouting | undefined) => [...others.map((one) => one.routing), ...(own ? [own] : [])];
  const limits = [
    ["hosts", MAX_CLUSTER_HOSTS, (all: readonly HttpRouting[]) => new Set(all.flatMap(({ hosts }) => hosts)).size],
    ["routes", MAX_CLUSTER_ROUTES, (all: readonly HttpRouting[]) => all.flatMap(routeNames).length],
  ] as const;
  for (const [what, limit, countOf] of limits) {
    const count = countOf(withOthers(routing));
    if (count <= limit || count <= countOf(withOthers(before))) continue;
    throw failedPrecondition(
      `label ${HTTP_HOST_LABEL}: the cluster would have ${count} ${what}, but the limit is ${limit}; ` +
        "remove some, or use wildcards",
    );
  }
}

/** Validates the labels of HTTP routes together, when one of them changes. @throws StatusError (INVALID_ARGUMENT) */
export function checkHttpLabels(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  const labels = spec.annotations?.labels ?? {};
  if (hasSameHttpLabels(labels, stored?.annotations?.labels)) return;
  if (!orInvalid(HttpLabelError, () => parseHttpRouting(labels)) || !isJob(spec)) return;
  const label = hasHostlessCheck(labels) ? HTTP_CHECK_LABEL : HTTP_HOST_LABEL;
  throw invalidArgument(`label ${label}: a job cannot have ${httpUse(labels)}; use the mode replicated or global`);
}

/** Checks the certificates that a deployment renews, and lists what would keep its routes from working. */
export function reviewRoutes({ before, read, writes, secrets, isRollback, nowMs, attempt }: DryRun): readonly string[] {
  for (const { serviceId: id, spec, stored } of writes) queueClaims(read, { id, spec }, stored);
  // A new version of a stack's secret changes no label.
  const renewed = isRollback ? [] : secrets.flatMap(({ spec }) => routesUsing(read, spec?.annotations?.name ?? ""));
  for (const service of read.all("service").filter((one) => renewed.includes(serviceName(one)))) {
    for (const route of serviceRouting(service.spec)?.routes ?? [])
      attempt(service, () => checkCertificate(read, service.spec, route, nowMs));
  }
  const serviceIds = writes.map(({ serviceId }) => serviceId);
  return [...openingWarnings(before, read), ...routeWarnings(read, serviceIds)];
}

/** Refuses to remove the ingress network while routes or proxies need it. @throws StatusError (FAILED_PRECONDITION) */
export function checkNetworkRemoval(read: StoreReader, network: Network): void {
  if (!network.spec?.ingress) return;
  const refusal = `ingress network ${network.spec.annotations?.name} cannot be removed`;
  const routed = read.all("service").find(({ spec }) => serviceRouting(spec)?.target);
  if (routed)
    throw failedPrecondition(
      `${refusal}: service ${serviceName(routed)} has ${httpUse(routed.spec?.annotations?.labels)} over it`,
    );
  if (ingressSettings(read).isEnabled)
    throw failedPrecondition(
      `${refusal}: the HTTPS proxy needs it; to turn the proxy off first, run "tsctl ingress disable"`,
    );
}
