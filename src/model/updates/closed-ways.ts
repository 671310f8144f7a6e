/**
 * Leaves out of an earlier specification the ports and routes that were removed since. A port with another number and
 * a route with another host were exchanged, not removed, and go back. The module is pure.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { HTTP_LABEL_PREFIX, type HttpRoute, routeLabel, serviceRouting } from "../ingress/http-routes.js";
import { servesPartOf } from "../ingress/route-opening.js";
import { type LabelValues, withLabelValues } from "../network/allow-list-labels.js";
import { ALLOW_FROM_LABEL } from "../network/allow-lists.js";
import { clientsFor } from "../network/list-widening.js";
import { portsText } from "../network/listed-ports.js";
import { NATIVE_IPV6_LABEL } from "../ports/native-ipv6.js";
import {
  continuedPorts,
  type PortNumbers,
  PUBLISH_LABEL,
  portKey,
  restrictionOf,
  writeLabel,
} from "../ports/publish-label.js";

export interface ClosedWays {
  readonly spec: ServiceSpec;
  /** Such as "port 80/tcp" and "route example.com/admin". */
  readonly closed: readonly string[];
}

/** @param others the services to which a port or a route may have moved */
export function withoutRemovedWays(
  earlier: ServiceSpec,
  present: ServiceSpec,
  others: readonly ServiceSpec[],
): ClosedWays {
  const ofPorts = withoutRemovedPorts(earlier, present, others);
  const ofRoutes = withoutRemovedRoutes(ofPorts.spec, present, others);
  return { spec: ofRoutes.spec, closed: [...ofPorts.closed, ...ofRoutes.closed] };
}

/** Takes the ports that an update only removes out of the label of addresses, if its client has left that as it was. */
export function withoutClosedAddresses(before: ServiceSpec | undefined, after: ServiceSpec): ServiceSpec {
  if (!before || before.annotations?.labels[PUBLISH_LABEL] !== after.annotations?.labels[PUBLISH_LABEL]) return after;
  const { addressesOf, problem } = restrictionOf(before);
  if (problem !== undefined || restrictionOf(after).problem === undefined) return after;
  // A new port may be meant to have the addresses of the removed one.
  if (!new Set(portKeysOf(after)).isSubsetOf(new Set(portKeysOf(before)))) return after;
  return withLabels(after, { [PUBLISH_LABEL]: writeLabel(after.endpoint?.ports ?? [], addressesOf) });
}

/** Whether a specification has a port or a route for which another one has no counterpart. */
export function hasOtherWay(spec: ServiceSpec, other: ServiceSpec): boolean {
  const isSameService = spec.annotations?.name === other.annotations?.name;
  const isOwn = (route: HttpRoute): boolean =>
    !servesPartOf(other, route) && !(isSameService && namesake(route, other));
  return addedPorts(spec, other).length > 0 || routesOf(spec).some(isOwn);
}

export function routesOf(spec: ServiceSpec): readonly HttpRoute[] {
  return serviceRouting(spec)?.routes.filter(({ hosts }) => hosts.length > 0) ?? [];
}

export function portKeysOf({ endpoint }: ServiceSpec): readonly string[] {
  return endpoint?.ports.map(portKey) ?? [];
}

export function withLabels(spec: ServiceSpec, values: LabelValues): ServiceSpec {
  return { ...spec, annotations: withLabelValues(spec.annotations!, values) };
}

function addedPorts(spec: ServiceSpec, other: ServiceSpec): readonly PortNumbers[] {
  const ports = spec.endpoint?.ports ?? [];
  const continued = continuedPorts(other.endpoint?.ports ?? [], ports);
  return ports.filter((port) => !continued(port));
}

function withoutRemovedPorts(earlier: ServiceSpec, present: ServiceSpec, others: readonly ServiceSpec[]): ClosedWays {
  const moved = new Set(others.flatMap(portKeysOf));
  const removed = new Set(
    addedPorts(earlier, present).filter((port) => port.publishedPort === 0 || !moved.has(portKey(port))),
  );
  if (removed.size === 0) return { spec: earlier, closed: [] };
  const ports = earlier.endpoint!.ports.filter((port) => !removed.has(port));
  const spec = { ...earlier, endpoint: { ...earlier.endpoint!, ports } };
  const labels = {
    [PUBLISH_LABEL]: writeLabel(ports, restrictionOf(earlier).addressesOf),
    [ALLOW_FROM_LABEL]: clientsFor(earlier, spec),
    ...(ports.length === 0 && { [NATIVE_IPV6_LABEL]: undefined }),
  };
  return { spec: withLabels(spec, labels), closed: [portsText([...removed])] };
}

function withoutRemovedRoutes(earlier: ServiceSpec, present: ServiceSpec, others: readonly ServiceSpec[]): ClosedWays {
  const isServed = (route: HttpRoute): boolean => [present, ...others].some((one) => servesPartOf(one, route));
  const routes = routesOf(earlier);
  if (routesOf(present).length === 0) {
    if (routes.some(isServed)) return { spec: earlier, closed: [] };
    const spec = routes.length > 0 ? withLabelsOf(present, earlier, HTTP_LABEL_PREFIX) : earlier;
    return { spec, closed: routes.map(routeText) };
  }
  let spec = earlier;
  const closed: string[] = [];
  for (const route of routes) {
    const now = namesake(route, present);
    const changes = now
      ? shortenings(route, now)
      : [{ part: route, apply: () => withLabelsOf(present, spec, routeLabel(route.name, "")) }];
    for (const { part, apply } of changes) {
      if (isServed(part)) continue;
      const next = apply(spec);
      // Another route would get its requests, without its access rules.
      if (!serviceRouting(next) || servesPartOf(next, part)) continue;
      spec = next;
      closed.push(routeText(part));
    }
  }
  return { spec, closed };

  /** Finds the hosts and the paths that a route has lost without gaining others. */
  function shortenings(route: HttpRoute, now: HttpRoute) {
    return (["host", "path"] as const).flatMap((key) => {
      const [had, has] = [route[`${key}s`], now[`${key}s`]];
      const lost = had.filter((one) => !has.includes(one));
      if (lost.length === 0 || has.some((one) => !had.includes(one))) return [];
      const label = routeLabel(route.name, key);
      const apply = (one: ServiceSpec) => withLabels(one, { [label]: present.annotations!.labels[label] });
      return { part: { ...route, [`${key}s`]: lost }, apply };
    });
  }
}

/** Gives a specification those labels of another that begin with a prefix, in place of its own. */
function withLabelsOf(source: ServiceSpec, spec: ServiceSpec, prefix: string): ServiceSpec {
  const { labels } = source.annotations!;
  const names = Object.keys({ ...labels, ...spec.annotations!.labels }).filter((name) => name.startsWith(prefix));
  return withLabels(spec, Object.fromEntries(names.map((name) => [name, labels[name]])));
}

function namesake({ name }: HttpRoute, spec: ServiceSpec): HttpRoute | undefined {
  return routesOf(spec).find((route) => route.name === name);
}

function routeText({ hosts, paths }: HttpRoute): string {
  return `route ${hosts[0]}${paths[0]}`;
}
