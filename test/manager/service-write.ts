/** Builds what the admission works with, for tests that have a store and no manager. */
import type { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import type { ServiceWrite, WriteContext } from "../../src/manager/control/hooks.js";
import { FEATURES } from "../../src/manager/features.js";
import type { Store } from "../../src/store/store.js";

export function writeContext(store: Store, nodeId = ""): WriteContext {
  return { store, clock: store.clock, nodeId, clusterPorts: [], features: FEATURES };
}

/** @param stored undefined for a new service */
export function serviceWrite(store: Store, spec: ServiceSpec, stored?: Service): ServiceWrite {
  return {
    context: writeContext(store),
    path: stored ? "update" : "create",
    serviceId: stored?.id ?? "",
    spec,
    stored,
  };
}
