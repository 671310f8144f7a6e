/** Computes the services that a namespace balances, as pure functions of the rows. */

import type { Destination, VirtualService } from "../../../../ipvs/load-balancer.js";
import { DESTINATIONS_MAX } from "../../../../ipvs/validation.js";
import { isIpv6 } from "../../../../overlay/ipv6.js";
import { EndpointKind, EndpointState, RotationRole } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import { awaitsHealth, type Endpoint, isPreferred, type ServiceRow } from "../../cluster-view.js";
import { isBackend, type RowTable, serviceKey } from "../rows/row-table.js";
import { addressNumber } from "../rules/mesh-return.js";

/** The load balancer treats the IPv6 half of a service as another service, with an id and a mark of its own. */
const IPV6_SUFFIX = "/6";

/** Returns the key of a service's IPv6 half. */
export function key6Of(key: string): string {
  return key + IPV6_SUFFIX;
}

/** Returns the key of the row that a balanced service of either family comes from. */
export function rowKeyOf(id: string): string {
  return id.split("/", 2).join("/");
}

/**
 * Returns the backends in the order of their addresses; one that drains or cannot be reached has weight 0.
 * @param preferredNodeId the node whose tasks get all new connections, as long as one of them serves
 */
export function destinations(endpoints: Iterable<Endpoint>, preferredNodeId?: string): readonly Destination[] {
  const backends = [...endpoints].filter(isDestination);
  return weighted(backends, "address", preferredNodeId).sort(
    (a, b) => addressNumber(a.address) - addressNumber(b.address),
  );
}

/** Returns the IPv6 backends in the order of their addresses; endpoints without an IPv6 address are left out. */
export function destinations6(endpoints: Iterable<Endpoint>, preferredNodeId?: string): readonly Destination[] {
  const backends = [...endpoints].filter((endpoint) => isDestination(endpoint) && isIpv6(endpoint.address6));
  return weighted(backends, "address6", preferredNodeId).sort((a, b) => (a.address < b.address ? -1 : 1));
}

function isDestination(endpoint: Endpoint): boolean {
  return endpoint.kind === EndpointKind.ENDPOINT_TASK && isBackend(endpoint);
}

/** Fails open: when no active backend seems reachable, the probes may be what is broken, so all stay in rotation. */
function weighted(
  backends: readonly Endpoint[],
  family: "address" | "address6",
  preferredNodeId?: string,
): Destination[] {
  const isActive = ({ state }: Endpoint): boolean => state === EndpointState.ENDPOINT_ACTIVE;
  const hasAlternative = backends.some((backend) => isActive(backend) && !backend.isUnreachable);
  const listed = backends.slice(0, DESTINATIONS_MAX);
  const hasPreferred = listed.some((backend) => isPreferred(backend, preferredNodeId));
  const shareOf = (backend: Endpoint): Omit<Destination, "address"> => {
    if (hasAlternative && backend.isUnreachable) return { weight: 0, isUnreachable: true };
    if (!isActive(backend)) return { weight: 0 };
    return hasPreferred && !isPreferred(backend, preferredNodeId) ? { weight: 0, isSpare: true } : { weight: 1 };
  };
  return listed.map((backend) => {
    const destination = { address: backend[family], ...shareOf(backend) };
    // A task that is given up while it cannot be reached never closes its connections.
    const abortsClients = backend.isUnreachable || backend.rotation?.role === RotationRole.ROLE_PRIMARY;
    return abortsClients ? { ...destination, abortsClients } : destination;
  });
}

/**
 * The destinations of every service, shared by all namespaces that balance it. An entry is built once for each change of the
 * service's rows, so that an unchanged service is the same object everywhere.
 */
export class SharedDestinations {
  readonly #byKey = new Map<string, readonly Destination[]>();
  readonly #byKey6 = new Map<string, readonly Destination[]>();

  /** @param nodeId this node, whose tasks a service may prefer */
  constructor(
    readonly rows: RowTable,
    readonly nodeId?: string,
  ) {}

  of(key: string): readonly Destination[] {
    return getOrAdd(this.#byKey, key, () =>
      destinations(this.rows.endpointsOfService(key).values(), this.#preferredNode(key)),
    );
  }

  /** Returns the destinations of a service by their IPv6 addresses. */
  of6(key: string): readonly Destination[] {
    return getOrAdd(this.#byKey6, key, () =>
      destinations6(this.rows.endpointsOfService(key).values(), this.#preferredNode(key)),
    );
  }

  /**
   * Returns the destinations for the sandbox that has an address. While no task of a service gets traffic, each reaches
   * itself by the virtual address, or a health check that calls the service's name could never pass.
   */
  seenFrom(address: string, key: string, family: "address" | "address6"): readonly Destination[] {
    const shared = family === "address" ? this.of(key) : this.of6(key);
    if (shared.some(({ weight }) => weight > 0)) return shared;
    const own = [...this.rows.endpointsOfService(key).values()].find((task) => task[family] === address);
    if (!own || !awaitsHealth(own)) return shared;
    return [{ address, weight: 1 }, ...shared.filter((one) => one.address !== address)].slice(0, DESTINATIONS_MAX);
  }

  forget(keys: Iterable<string>): void {
    for (const key of keys) {
      this.#byKey.delete(key);
      this.#byKey6.delete(key);
    }
  }

  #preferredNode(key: string): string | undefined {
    return this.rows.services.get(key)?.prefersSameNode ? this.nodeId : undefined;
  }
}

/** The services of one namespace; the objects of unchanged services stay the same from one call to the next. */
export class NamespaceServices {
  readonly #byKey = new Map<string, VirtualService>();
  #list: readonly VirtualService[] = [];

  /**
   * Creates an empty set of services.
   * @param make builds the service of a row, or returns undefined when it does not belong in this namespace
   * @param make6 the same for IPv6; absent where none is balanced
   */
  constructor(
    readonly make: (row: ServiceRow) => VirtualService | undefined,
    readonly make6?: (row: ServiceRow) => VirtualService | undefined,
  ) {}

  get list(): readonly VirtualService[] {
    return this.#list;
  }

  rebuild(rows: Iterable<ServiceRow>): void {
    this.#byKey.clear();
    for (const row of rows) this.#put(row);
    this.#list = [...this.#byKey.values()];
  }

  /** Updates the services with these keys from `rows`, and drops those that were removed. */
  update(keys: Iterable<string>, rows: RowTable): void {
    for (const key of keys) {
      const row = rows.services.get(key);
      if (row) this.#put(row);
      else this.#drop(key);
    }
    this.#list = [...this.#byKey.values()];
  }

  #put(row: ServiceRow): void {
    this.#set(serviceKey(row), this.make(row));
    if (this.make6) this.#set(key6Of(serviceKey(row)), this.make6(row));
  }

  #drop(key: string): void {
    this.#byKey.delete(key);
    if (this.make6) this.#byKey.delete(key6Of(key));
  }

  #set(key: string, service: VirtualService | undefined): void {
    if (service) this.#byKey.set(key, service);
    else this.#byKey.delete(key);
  }
}

/**
 * Builds a service of one family as clients in a sandbox see it: by its virtual address.
 * @param id the row's key, or that of its IPv6 half
 * @param virtual with an empty address for a service that has none
 * @returns undefined for such a service
 */
export function clientService(
  id: string,
  mark: number,
  virtual: NonNullable<VirtualService["virtual"]>,
  shared: readonly Destination[],
): VirtualService | undefined {
  if (virtual.address === "") return undefined;
  return { id, mark, virtual, published: [], destinations: shared };
}

/** Builds the service as the ingress sandbox sees it: by its published ports. */
export function meshService(row: ServiceRow, mark: number, shared: readonly Destination[]): VirtualService | undefined {
  const ports = rowPorts(row);
  if (ports.length === 0) return undefined;
  return {
    id: serviceKey(row),
    mark,
    published: ports.map((port) => ({ protocol: transportProtocol(port.protocol), port: port.publishedPort })),
    destinations: shared,
  };
}

export function transportProtocol(name: string): "tcp" | "udp" | "sctp" {
  const folded = name.toLowerCase();
  return folded === "udp" || folded === "sctp" ? folded : "tcp";
}
