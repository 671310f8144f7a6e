/** Reads from the nodes' observations where their load balancers send connections. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ItemState, type ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { isWanted } from "../../../model/task-states.js";
import { isRunning } from "../../task/running.js";
import type { Evidence } from "./evidence.js";

/** One task in the load balancer of one sandbox, and in those of its node that balance the service alike. */
export interface Destination extends ObservedItem {
  /** The node of the load balancer. */
  readonly nodeId: string;
  readonly taskId: string;
  readonly sandboxes: number;
}

const known = new WeakMap<Evidence, ReadonlyMap<string, readonly Destination[]>>();

/** Returns the destinations of a service that the kernels have. */
export function destinationsOf(evidence: Evidence, { id }: Service): readonly Destination[] {
  return getOrAdd(known, evidence, () => byService(evidence)).get(id) ?? [];
}

function byService({ observations }: Evidence): ReadonlyMap<string, readonly Destination[]> {
  const found = new Map<string, Destination[]>();
  for (const { nodeId, result } of observations) {
    // A node that was asked for all items has an item for each sandbox.
    const shared = result?.summary?.destinations ?? result?.items.map((item) => ({ item, sandboxes: 1 })) ?? [];
    for (const { item, sandboxes } of shared) {
      if (item?.kind !== "destination" || item.state === ItemState.ITEM_MISSING) continue;
      const taskId = item.endpointId.split("/")[0]!;
      getOrAdd(found, item.serviceId, () => []).push({ ...item, nodeId, taskId, sandboxes });
    }
  }
  return found;
}

/** Returns the ids of the nodes that run a task on a network. Only there can its virtual IPs be called. */
export function nodesOnNetwork({ snapshot }: Evidence, networkId: string): readonly string[] {
  const tasks = [...snapshot.tasks.values()].filter(
    (task) =>
      task.serviceId !== "" &&
      isWanted(task) &&
      isRunning(task) &&
      task.networks.some(({ network }) => network?.id === networkId),
  );
  return [...new Set(tasks.map(({ nodeId }) => nodeId))];
}
