/**
 * The strategies by which nodes are chosen among those that fit. "spread" distributes the tasks of a service evenly over its nodes. "binpack"
 * fills one node after the other: among the nodes where a task fits, it chooses the one with the least free resources, so that big tasks find
 * empty nodes and unused nodes can be switched off. Tasks without reservations take no resources: without a maximum of replicas per node, all of
 * them go to the fullest node.
 *
 * The strategy is set by a label on the service, or else by one on the cluster; the default is "spread". Placement preferences come first with
 * both.
 */
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Annotations } from "../../api/generated/docker/swarmkit/v1/types.js";
import { STRATEGY_LABEL } from "../../model/labels/spec-labels.js";

export { STRATEGY_LABEL };
export type Strategy = "spread" | "binpack";

export function isStrategy(text: string): text is Strategy {
  return text === "spread" || text === "binpack";
}

/**
 * Returns the placement strategy of a service, or else the cluster's.
 * @param service the annotations of the service; an unknown strategy is ignored
 */
export function strategyOf(service: Annotations | undefined, cluster: Strategy): Strategy {
  const text = service?.labels[STRATEGY_LABEL] ?? "";
  return isStrategy(text) ? text : cluster;
}

export function clusterStrategy(cluster: Cluster | undefined): Strategy {
  return strategyOf(cluster?.spec?.annotations, "spread");
}
