/** Records the ports of each service for which the default of databases has begun: see src/model/network/private-ports.ts. */
import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import { addressesOf } from "../model/network/node-addresses.js";
import { withDefaultClients } from "../model/network/private-ports.js";
import type { StoreEvent } from "../store/change.js";
import type { StoreReader } from "../store/tables.js";
import { jsonCodec, Records } from "./resource-records.js";

interface PrivatePorts {
  readonly serviceId: string;
  /** A port that the service gives up stays here, because a rollback may bring it back. */
  readonly keys: readonly string[];
}

export const PRIVATE_PORTS = new Records(
  "tswarm.private-ports",
  "tswarm.v1.PrivatePorts",
  jsonCodec<PrivatePorts>(),
  ({ serviceId }) => serviceId,
);

export function privateKeysOf(read: StoreReader, serviceId: string): readonly string[] {
  return PRIVATE_PORTS.get(read, serviceId)?.keys ?? [];
}

/** Returns a service as nodes are to enforce it. */
export function enforcedService(read: StoreReader, service: Service): Service {
  const keys = privateKeysOf(read, service.id);
  return keys.length === 0 ? service : withDefaultClients(service, keys, read.all("node"));
}

export function servicesWithPrivatePorts(read: StoreReader): readonly Service[] {
  return PRIVATE_PORTS.all(read).flatMap(({ serviceId }) => read.get("service", serviceId) ?? []);
}

export function changesNodeAddresses({ action, object, previous }: StoreEvent & { readonly kind: "node" }): boolean {
  return action === "remove" || addressesOf(object).join() !== (previous ? addressesOf(previous).join() : "");
}
