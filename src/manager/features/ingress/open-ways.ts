/** Refuses a change that reads as a restriction of a route, but leaves a way in. What a service has had before stays. The module is pure. */
import { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { PortConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { allowNoneLabels, serviceRouting } from "../../../model/ingress/http-routes.js";
import { allowNoneRefusal } from "../../../model/ingress/http-settings.js";
import { bypassesOf } from "../../../model/ingress/route-bypass.js";
import { ALLOW_FROM_LABEL } from "../../../model/network/allow-lists.js";
import { portsText } from "../../../model/network/listed-ports.js";
import { portKey } from "../../../model/ports/publish-label.js";
import { failedPrecondition, invalidArgument } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../calls/names.js";
import type { ServiceWrite } from "../../control/hooks.js";
import { isOwnChoice } from "../../control/own-choice.js";
import { leftRoutes } from "./left-routes.js";
import { routeTable } from "./route-table.js";

/** A published port that leads to the tasks of a protected route. */
interface Bypass {
  readonly service: Service;
  readonly port: PortConfig;
  /** The route's host and path. */
  readonly route: string;
}

/** By the service and the port. */
type Bypasses = ReadonlyMap<string, Bypass>;

/** @throws StatusError (INVALID_ARGUMENT) */
export function refuseAllowNone(write: ServiceWrite, read: StoreReader): void {
  const known = allowNoneLabels(write.stored?.spec);
  const label = allowNoneLabels(write.spec).find((one) => !known.includes(one));
  if (label && isOwnChoice(write, read)) throw invalidArgument(`label ${allowNoneRefusal(label)}`);
}

/** @throws StatusError (INVALID_ARGUMENT) */
export function refuseBypass(write: ServiceWrite, read: StoreReader): void {
  const { serviceId, spec, stored, takesOverRoutes } = write;
  const hosts = new Set(serviceRouting(spec)?.hosts);
  if (hosts.size === 0 || !isOwnChoice(write, read)) return;
  // Services that share a route share its access rules. A deployment has been checked as a whole, and may change the others next.
  const others = (takesOverRoutes ? [] : read.all("service")).filter(
    (one) => one.id !== serviceId && serviceRouting(one.spec)?.hosts.some((host) => hosts.has(host)),
  );
  const services = [...others, { ...(stored ?? Service.fromPartial({ id: serviceId })), spec }];
  const before = bypassesAmong(read, stored ? [...others, stored] : others);
  const added = firstAdded(before, bypassesAmong(read, services));
  if (added) throw invalidArgument(refusalOf(added, added.service.id !== serviceId));
}

/** Changes a policy, unless a published port would lead past the access rules that it adds. @throws StatusError (FAILED_PRECONDITION) */
export function withoutNewBypass(tx: StoreReader, policy: string, change: () => void): void {
  const before = bypassesAmong(tx, tx.all("service"));
  change();
  const added = firstAdded(before, bypassesAmong(tx, tx.all("service")));
  if (added) throw failedPrecondition(`cannot change policy ${policy}; ${refusalOf(added, true)}`);
}

function bypassesAmong(read: StoreReader, services: readonly Service[]): Bypasses {
  const found = new Map<string, Bypass>();
  if (!services.some(({ spec }) => spec?.endpoint?.ports.length)) return found;
  const byId = new Map(services.map((service) => [service.id, service]));
  // A route that is closed by a hold, or denied after a removal, has no such rule in anybody's labels.
  const left = new Set(leftRoutes(read).map(({ host, path }) => host + path));
  for (const { host, path, shares } of routeTable(read, services, new Set(byId.keys())).routes) {
    for (const { serviceId, target, rules } of left.has(host + path) ? [] : shares) {
      const service = byId.get(serviceId)!;
      for (const port of bypassesOf(service.spec, target?.port, rules))
        found.set(`${serviceId} ${portKey(port)}`, { service, port, route: host + path });
    }
  }
  return found;
}

function firstAdded(before: Bypasses, after: Bypasses): Bypass | undefined {
  return [...after].find(([key]) => !before.has(key))?.[1];
}

function refusalOf({ service, port, route }: Bypass, namesService: boolean): string {
  const { publishedPort, targetPort } = port;
  const owner = namesService ? ` of service ${serviceName(service)}` : "";
  const entry = publishedPort > 0 ? `ADDRESS:${publishedPort}` : "ADDRESS";
  return (
    `the published ${portsText([port])}${owner} would bypass the access rules of route ${route}; ` +
    `both lead to port ${targetPort} of the tasks, and the HTTPS proxy needs no published port; ` +
    `remove the published port, publish it on one address such as 127.0.0.1, or list its clients as ${entry} in the label ${ALLOW_FROM_LABEL}`
  );
}
