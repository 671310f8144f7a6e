/** Counts the addresses of the networks in a snapshot, as the metrics do. The module is pure. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { type AddressUse, addressUseOf, type ByFamily, countHeld } from "../../model/network/address-use.js";
import type { ClusterSnapshot } from "./cluster-snapshot.js";

const counts = new WeakMap<ClusterSnapshot, ReadonlyMap<string, ByFamily>>();

export function addressUseIn(snapshot: ClusterSnapshot, network: Network): readonly AddressUse[] {
  const { tasks, nodes, services } = snapshot;
  const held = getOrAdd(counts, snapshot, () =>
    countHeld({ tasks: tasks.values(), nodes: nodes.values(), services: services.values() }),
  );
  return addressUseOf(network, held);
}
