/**
 * Remembers the virtual addresses and published ports that services have lost, as by their removal. Each refuses new
 * connections, and keeps the open ones until the tasks that were behind it have ended. The module is pure.
 */
import { familyOfService } from "../../../../ipvs/family.js";
import { keyInFamily, type PublishedPort, portKey, portKeysOf } from "../../../../ipvs/frontends.js";
import type { Destination, VirtualService } from "../../../../ipvs/load-balancer.js";
import { DESTINATIONS_MAX } from "../../../../ipvs/validation.js";
import type { RowUpdate, ServicePort } from "../../../api/generated/tswarm/v1/link.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import type { ServiceRow } from "../../cluster-view.js";
import { isBackend, type RowTable, serviceKey } from "../rows/row-table.js";
import { transportProtocol } from "./virtual-services.js";

/** The suffix of the id of a closed service, where the row's own id is still in use. */
export const CLOSED = "/closed";

export class ClosedFrontends {
  readonly #rows = new Map<string, ServiceRow>();
  /** The endpoints that may have connections, by the key of their service. */
  readonly #endpointIds = new Map<string, readonly string[]>();

  /** Rows with only the closed addresses and ports, by their keys. */
  get rows(): ReadonlyMap<string, ServiceRow> {
    return this.#rows;
  }

  /** Must be called before the table takes an update. */
  close({ services, removedServices }: RowUpdate, table: RowTable): void {
    const successors = new Map(services.map((row) => [serviceKey(row), row]));
    for (const key of removedServices.map(serviceKey)) {
      const before = table.services.get(key);
      const lost = before && lostFrontends(before, successors.get(key), this.#rows.get(key));
      if (!lost) continue;
      const backends = [...table.endpointsOfService(key).values()].filter(isBackend);
      this.#rows.set(key, lost);
      this.#endpointIds.set(
        key,
        backends.map(({ id }) => id),
      );
    }
  }

  /** Must be called after that. It forgets what leads to no task any more, and an address that a task has got. */
  trim(table: RowTable): void {
    for (const [key, { networkId, virtualAddress }] of this.#rows) {
      const endpoints = table.endpointsOf(networkId);
      const isInUse = this.#endpointIds.get(key)!.some((id) => endpoints.has(id));
      if (isInUse && !endpoints.values().some(({ address }) => address === virtualAddress)) continue;
      this.#rows.delete(key);
      this.#endpointIds.delete(key);
    }
  }
}

/** @returns what `after` lacks, with what was closed earlier; undefined when it lacks nothing */
function lostFrontends(
  before: ServiceRow,
  after: ServiceRow | undefined,
  earlier: ServiceRow | undefined,
): ServiceRow | undefined {
  const nameOf = ({ protocol, publishedPort }: ServicePort): string =>
    `${transportProtocol(protocol)}/${publishedPort}`;
  const kept = new Set(after && rowPorts(after).map(nameOf));
  const ports = rowPorts(before).filter((port) => !kept.has(nameOf(port)));
  const losesAddress = before.virtualAddress !== "" && before.virtualAddress !== after?.virtualAddress;
  if (!losesAddress && ports.length === 0) return undefined;
  const { virtualAddress = "", virtualAddress6 = "" } = (losesAddress ? before : earlier) ?? {};
  const byName = new Map([...(earlier?.ports ?? []), ...ports].map((port) => [nameOf(port), port]));
  const frontends = { virtualAddress, virtualAddress6, ports: [...byName.values()] };
  return { ...before, ...frontends, restricted: undefined, guarded: undefined };
}

/**
 * Adds closed services to those of a namespace. Where another service has taken an address or a port, as after a new
 * deployment, the old backends become draining ones of that service.
 * @param markOf returns the mark for the id of a service
 */
export function withClosed(
  open: readonly VirtualService[],
  closed: readonly VirtualService[],
  markOf: (id: string) => number,
): readonly VirtualService[] {
  if (closed.length === 0) return open;
  const services = new Map<string, VirtualService>();
  const holders = new Map<string, string>();
  const add = (service: VirtualService): void => {
    services.set(service.id, service);
    for (const frontend of frontendsOf(service)) holders.set(frontend, service.id);
  };
  open.forEach(add);
  for (const service of closed) {
    const destinations = service.destinations.map(drained);
    for (const id of new Set(frontendsOf(service).flatMap((frontend) => holders.get(frontend) ?? []))) {
      services.set(id, withDestinations(services.get(id)!, destinations));
    }
    const isFree = (port: PublishedPort): boolean => !holders.has(keyInFamily(portKey(port), familyOfService(service)));
    const published = service.published.filter(isFree);
    if (service.virtual ? holders.has(service.virtual.address) : published.length === 0) continue;
    // IPVS keeps a connection only as long as its service has the same mark.
    const id = services.has(service.id) ? service.id + CLOSED : service.id;
    add({ ...service, id, mark: markOf(id), published, destinations });
  }
  return [...services.values()];
}

function frontendsOf(service: VirtualService): readonly string[] {
  return service.virtual ? [service.virtual.address] : portKeysOf(service);
}

function drained({ isSpare: _, ...destination }: Destination): Destination {
  return { ...destination, weight: 0 };
}

function withDestinations(service: VirtualService, more: readonly Destination[]): VirtualService {
  const known = new Set(service.destinations.map(({ address }) => address));
  const destinations = [...service.destinations, ...more.filter(({ address }) => !known.has(address))];
  return { ...service, destinations: destinations.slice(0, DESTINATIONS_MAX) };
}
