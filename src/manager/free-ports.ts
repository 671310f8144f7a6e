/** Records the services whose tasks get free ports: see src/model/ports/free-ports.ts. */
import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import { isUnnumbered } from "../model/ports/free-ports.js";
import type { StoreReader } from "../store/tables.js";
import { jsonCodec, Records } from "./resource-records.js";

export const FREE_PORT_SERVICES = new Records(
  "tswarm.free-ports",
  "tswarm.v1.FreePorts",
  jsonCodec<{ readonly serviceId: string }>(),
  ({ serviceId }) => serviceId,
);

export function hasFreePorts(read: StoreReader, { id, spec }: Service): boolean {
  return spec?.endpoint?.ports.some(isUnnumbered) === true && FREE_PORT_SERVICES.get(read, id) !== undefined;
}
