/** Describes a change of the store for the debug log. Specifications may hold secrets, so only ids, names and states are shown. */
import type { Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State, TaskState } from "../api/generated/docker/swarmkit/v1/types.js";
import { taskLabel } from "../model/labels/task-label.js";
import type { StoreEvent } from "./change.js";

export function describeEvent(event: StoreEvent): string {
  const change = `${event.action} ${event.kind} ${event.object.id}`;
  switch (event.kind) {
    case "task":
      return `${change} (${taskLabel(event.object)}): ${describeTask(event.object)}`;
    case "node": {
      const { description, status } = event.object;
      return `${change} (${description?.hostname ?? ""}): ${NodeStatus_State[status?.state ?? NodeStatus_State.UNKNOWN]}`;
    }
    case "service":
    case "network":
    case "secret":
    case "config":
      return `${change} (${event.object.spec?.annotations?.name ?? ""})`;
    default:
      return change;
  }
}

function describeTask({ status, desiredState, nodeId }: Task): string {
  const state = status?.state ?? TaskState.NEW;
  // The error of a pending task is the scheduler's reason. Later ones come from nodes, and may quote the task's own output.
  const detail = (state === TaskState.PENDING && status?.err) || status?.message;
  return `${TaskState[state]}, desired ${TaskState[desiredState]}${nodeId && `, node ${nodeId}`}${detail ? `: ${detail}` : ""}`;
}
