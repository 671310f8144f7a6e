/** Records the services whose published ports no longer lead out of their internal networks: see src/model/network/internal-tasks.ts. */
import { hash } from "node:crypto";
import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { publishesFromInternal } from "../model/network/internal-tasks.js";
import { portKey } from "../model/ports/publish-label.js";
import { serviceNetworks } from "../model/service-spec.js";
import type { StoreReader } from "../store/tables.js";
import { jsonCodec, Records } from "./resource-records.js";

interface InternalService {
  readonly serviceId: string;
  /** The networks and ports that the service had before the default began. An undo to them brings their way out back. */
  readonly earlier?: string | undefined;
}

export const INTERNAL_SERVICES = new Records(
  "tswarm.internal-service",
  "tswarm.v1.InternalService",
  jsonCodec<InternalService>(),
  ({ serviceId }) => serviceId,
);

/** Returns a text that is equal for specifications with the same networks and ports. */
export function networksAndPorts(spec: ServiceSpec | undefined): string {
  const networks = serviceNetworks(spec).map(({ target }) => target);
  const ports = (spec?.endpoint?.ports ?? []).map((port) => `${portKey(port)}>${port.targetPort}/${port.publishMode}`);
  return hash("sha256", [...networks, ...ports].sort().join(), "base64url");
}

export function staysInternal(read: StoreReader, { id, spec }: Service): boolean {
  const record = INTERNAL_SERVICES.get(read, id);
  if (!record || record.earlier === networksAndPorts(spec)) return false;
  return publishesFromInternal(spec, (networkId) => read.get("network", networkId)?.spec);
}
