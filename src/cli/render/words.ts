import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
  type Resources,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ManagerStatusResponse } from "../../api/generated/tswarm/v1/manager.js";
import { capital, formatEnum } from "../../model/text/format.js";
import { formatCpus, formatSize } from "../values/amount.js";
import { timeAgo } from "./time-ago.js";

export { capital, formatEnum };

export function nodeState(node: Node): string {
  return formatEnum(NodeState, node.status?.state);
}

export function availability(node: Node): string {
  return formatEnum(Availability, node.spec?.availability);
}

/**
 * Describes a node's manager: `leader`, `reachable`, `unreachable`; empty for a worker.
 *
 * @param local the status of the manager that answers: without a leader the cluster records no reachability, but this manager knows which peers it
 * hears from
 */
export function managerStatus(node: Node, local?: ManagerStatusResponse): string {
  const status = node.managerStatus;
  if (status === undefined) return "";
  if (local?.lostQuorum) {
    return local.peers.some(({ nodeId, reachable }) => nodeId === node.id && reachable) ? "reachable" : "unreachable";
  }
  return status.leader ? "leader" : formatEnum(Reachability, status.reachability);
}

export function taskState(state: TaskState): string {
  return formatEnum(TaskState, state);
}

/** Describes a task's state and since when it holds: `Running 5 seconds ago`. */
export function currentState(task: Task, nowMs: number): string {
  const ago = timeAgo(task.status?.timestamp, nowMs);
  return capital(`${taskState(task.status?.state ?? TaskState.NEW)} ${ago}`.trimEnd());
}

export function updateState(service: Service): string {
  const status = service.updateStatus;
  if (status === undefined || status.state === UpdateState.UNKNOWN) return "";
  return status.message === ""
    ? formatEnum(UpdateState, status.state)
    : `${formatEnum(UpdateState, status.state)}: ${status.message}`;
}

/** Formats resources: `0.5 CPUs, 64MiB`; empty when nothing is set. */
export function resourcesText(resources: Resources | undefined): string {
  const parts: string[] = [];
  if (resources && resources.nanoCpus > 0) parts.push(`${formatCpus(resources.nanoCpus)} CPUs`);
  if (resources && resources.memoryBytes > 0) parts.push(`${formatSize(resources.memoryBytes)} memory`);
  return parts.join(", ");
}

export function labelLines(labels: Readonly<Record<string, string>> | undefined): string[] {
  return Object.entries(labels ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`);
}

/** Formats a Raft id in hexadecimal, as logs and etcd's tools do. */
export function hexadecimal(raftId: string): string {
  return raftId === "0" ? "" : BigInt(raftId).toString(16);
}
