/**
 * Networks that every node has by itself, as Docker's swarms know them: `host`, the node's own, and `bridge`, that of the node's container engine.
 * The cluster has an object for each so that services can name them; it gives them neither subnet, addresses nor virtual addresses.
 *
 * A task that is on one has this in {@link Task.networks}, and nothing else beside it:
 *
 *     network.spec.annotations   { name: "host", labels: { "com.docker.swarm.predefined": "true" } }
 *     network.spec.driverConfig  { name: "host" }     "bridge" for the other one
 *     network.driverState        { name: "host" }
 *     network.ipam               { configs: [] }
 *     addresses                  []
 *     aliases                    as the service asks, without effect
 */
import type { Network, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";

/** The label by which Docker's engines recognize these networks. */
export const PREDEFINED_LABEL = "com.docker.swarm.predefined";

export type PredefinedNetwork = "bridge" | "host";
/** The names of these networks; each has a driver of the same name. */
export const PREDEFINED_NETWORKS: readonly PredefinedNetwork[] = ["bridge", "host"];

const OVERLAY = "overlay";

/** The driver of a network that nodes have by themselves; undefined for an overlay, which is the cluster's. */
export function nodeLocalDriver(network: Network | undefined): string | undefined {
  const name = network?.spec?.driverConfig?.name || network?.driverState?.name || OVERLAY;
  return name === OVERLAY ? undefined : name;
}

/** Returns which of these networks it is; undefined for every other network, also for one of the same name that a user has created. */
export function predefinedNetwork(network: Network | undefined): PredefinedNetwork | undefined {
  const { name, labels } = network?.spec?.annotations ?? {};
  if (labels?.[PREDEFINED_LABEL] !== "true") return undefined;
  return PREDEFINED_NETWORKS.find((one) => one === name);
}

/** The network that a task shares with its node; undefined for a task that has a network of its own. */
export function networkOfNode(task: Task): PredefinedNetwork | undefined {
  for (const { network } of task.networks) {
    const found = predefinedNetwork(network);
    if (found) return found;
  }
  return undefined;
}

export function networkDriver(network: Network): string {
  return network.driverState?.name || network.spec?.driverConfig?.name || "overlay";
}
