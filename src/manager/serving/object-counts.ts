/** Object counts say how many objects a store has, for people who monitor a cluster. */
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ObjectCount } from "../../api/generated/tswarm/v1/manager.js";
import type { Store } from "../../store/store.js";

/** The kinds of objects that have no state to be counted by. */
const PLAIN_KINDS = ["service", "network", "secret", "config"] as const;

/** Counts the objects of the store by kind, and nodes and tasks also by state. */
export function countObjects(store: Store): ObjectCount[] {
  return store.view((read) => [
    ...byState("node", NodeState, read.all("node")),
    ...byState("task", TaskState, read.all("task")),
    ...PLAIN_KINDS.map((kind) => ({ kind, state: "", count: read.all(kind).length })),
  ]);
}

/** Counts objects by state. A state without objects is reported as 0, so that its metric drops to zero instead of disappearing. */
function byState(
  kind: "node" | "task",
  states: Readonly<Record<string, string | number>>,
  objects: readonly { readonly status: { readonly state: number } | undefined }[],
): readonly ObjectCount[] {
  const counts = new Map<number, number>();
  for (const { status } of objects) counts.set(status?.state ?? 0, (counts.get(status?.state ?? 0) ?? 0) + 1);
  return Object.entries(states).flatMap(([state, value]) =>
    typeof value === "number" && value >= 0 ? [{ kind, state, count: counts.get(value) ?? 0 }] : [],
  );
}
