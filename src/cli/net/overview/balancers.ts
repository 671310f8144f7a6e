/** Reads from the nodes' observations where their load balancers send connections. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ItemState, type ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { isWanted } from "../../../model/task-states.js";
import { isRunning } from "../../task/running.js";
import type { Evidence } from "./evidence.js";

/** One task in the load balancer of one sandbox. */
export interface Destination extends ObservedItem {
  /** The node of the load balancer. */
  readonly nodeId: string;
  readonly taskId: string;
}

const known = new WeakMap<Evidence, ReadonlyMap<string, readonly Destination[]>>();

/** Returns the destinations of a service that the kernels have. */
export function destinationsOf(evidence: Evidence, { id }: Service): readonly Destination[] {
  return getOrAdd(known, evidence, () => byService(evidence)).get(id) ?? [];
}

function byService({ observations }: Evidence): ReadonlyMap<string, readonly Destination[]> {
  const found = new Map<string, Destination[]>();
  for (const { nodeId, result } of observations) {
    for (const item of result?.items ?? []) {
      if (item.kind !== "destination" || item.state === ItemState.ITEM_MISSING) continue;
      getOrAdd(found, item.serviceId, () => []).push({ ...item, nodeId, taskId: item.endpointId.split("/")[0]! });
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
