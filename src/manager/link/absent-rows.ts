/** Decides which rows the relay has for a node whose agent is away. The module is pure; docs/design/node-failures.md has the reasons. */
import { macFromAddress } from "../../../overlay/mac-address.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { Endpoint, EndpointKind, EndpointState } from "../../api/generated/tswarm/v1/link.js";
import { isDockerNode, TUNNEL_ADDRESS_LABEL } from "../../model/labels/node-labels.js";
import { taskName } from "../../model/labels/task-label.js";
import { isDown } from "../../model/nodes/node-state.js";
import { balancedAs } from "../../model/readiness/readiness.js";
import { getsTraffic, rotatedRow } from "../../model/readiness/rotation.js";
import { isRunningWanted } from "../../model/task-states.js";
import type { StoreReader } from "../../store/tables.js";
import { isOnNode, isWanted, stateOf } from "../task-rules/task-life.js";
import { nodeScope } from "./node-scope.js";

/**
 * Builds a node's rows from the store, for a leader to which its agent has never published. Their revision is 0, so an agent that has the node's own
 * row keeps that one.
 */
export function storedRows(read: StoreReader, nodeId: string, ingressId: string | undefined): readonly Endpoint[] {
  const tunnelAddress = read.get("node", nodeId)?.description?.engine?.labels[TUNNEL_ADDRESS_LABEL] ?? "";
  return [...nodeScope(read, nodeId, ingressId).rows].map(([id, own]) => {
    const task = read.get("task", own.taskId);
    const ofTask = task && { taskName: taskName(task), slot: task.slot };
    const mac = macFromAddress(own.address);
    const row = Endpoint.fromPartial({ ...own, ...ofTask, id, nodeId, mac, tunnelAddress, state: rowState(task) });
    const readiness = (task && balancedAs(task)) ?? "ready";
    // The status may be old, so the term is lower than any that a node has claimed.
    return readiness === "ready" ? row : rotatedRow(row, { readiness, term: 0, hasPrimaryCheck: true });
  });
}

function rowState(task: Task | undefined): EndpointState {
  if (!task || stateOf(task) !== TaskState.RUNNING) return EndpointState.ENDPOINT_CONNECTED;
  return isWanted(task) ? EndpointState.ENDPOINT_ACTIVE : EndpointState.ENDPOINT_DRAINING;
}

/** Returns those rows of a node whose tasks may still serve, and which nothing has replaced. No row that is left out ever qualifies again. */
export function unreplacedRows(read: StoreReader, rows: readonly Endpoint[]): readonly Endpoint[] {
  return withGateway(rows, ({ taskId, state }) => {
    const task = read.get("task", taskId);
    if (state !== EndpointState.ENDPOINT_ACTIVE || !task || task.serviceId === "" || !isRunningWanted(task))
      return false;
    const isSuccessor = (other: Task) =>
      other.slot === task.slot && other.id !== task.id && isOnNode(other) && other.desiredState === TaskState.RUNNING;
    return task.slot === 0 || !read.find("task", "service", task.serviceId).some(isSuccessor);
  });
}

/** Returns those rows of a node that is down whose services have no task that gets traffic on any node that is up. */
export function neededRows(read: StoreReader, rows: readonly Endpoint[]): readonly Endpoint[] {
  const serves = (task: Task) =>
    isRunningWanted(task) &&
    getsTraffic(balancedAs(task)!) &&
    read.get("node", task.nodeId)?.status?.state !== NodeState.DOWN;
  return withGateway(rows, ({ serviceId }) => !read.find("task", "service", serviceId).some(serves));
}

export function isGateway({ kind }: Endpoint): boolean {
  return kind === EndpointKind.ENDPOINT_INGRESS_GATEWAY;
}

/**
 * Returns whether all tasks can refuse a gateway that has missed a limit. Otherwise a node that is down loses its own.
 */
export function canRefuseGateways(read: StoreReader): boolean {
  return read.all("node").every((node) => isDown(node) || !isDockerNode(node.description));
}

/** Selects rows of tasks. The row of the ingress sandbox stays with them, because probes and the replies to the node's own clients go there. */
function withGateway(rows: readonly Endpoint[], isKept: (row: Endpoint) => boolean): readonly Endpoint[] {
  const kept = rows.filter((row) => isGateway(row) || isKept(row));
  return kept.some(({ kind }) => kind === EndpointKind.ENDPOINT_TASK) ? kept : [];
}
