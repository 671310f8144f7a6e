/** Finds the service that answers while a route has no task. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { Fallback } from "../../../api/generated/tswarm/v1/route_rules.js";
import { HTTP_FALLBACK_FOR_LABEL, HTTP_PORT_LABEL, serviceRouting } from "../../../model/ingress/http-routes.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { nameKey, type StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../calls/names.js";

/**
 * A fallback is served under the access rules of the route, and not under its own. So it has to agree, also within one
 * stack, whose other services may be internal.
 * @returns a text if the route has none, which says why and what to do
 */
export function fallbackOf(read: StoreReader, service: Service, name: string): Fallback | string {
  const page = serviceNamed(read, name, service);
  if (!page) return `there is no service ${name}: give the name of a deployed service`;
  if (page.id === service.id) return `${name} is the service itself; name another service`;
  const { target, fallbackFor = [] } = serviceRouting(page.spec)?.routes[0] ?? {};
  if (target && fallbackFor.some((user) => user === "*" || serviceNamed(read, user, page)?.id === service.id))
    return { serviceId: page.id, port: target.port, isH2c: target.isH2c, isTls: target.isTls ?? false };
  const labels = `${HTTP_FALLBACK_FOR_LABEL}=${serviceName(service)}${target ? "" : ` and ${HTTP_PORT_LABEL}`}`;
  return `service ${serviceName(page)} is not marked as a fallback for this service: give that service ${labels}`;
}

/** Returns the service that the labels of `author` mean by a name: that of its stack, or else the one of that name. */
export function serviceNamed(read: StoreReader, name: string, author: Service): Service | undefined {
  const stack = author.spec?.annotations?.labels[STACK_LABEL];
  return (stack ? [`${stack}_${name}`, name] : [name]).flatMap((one) => read.find("service", "name", nameKey(one)))[0];
}
