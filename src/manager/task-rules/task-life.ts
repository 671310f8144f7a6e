/** These functions define what a task's states mean everywhere in the manager. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState, type TaskStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampOf } from "../../api/time.js";
import { isDown } from "../../model/nodes/node-state.js";
import { hasEnded, isOver, isWanted, stateOf } from "../../model/task-states.js";

export { hasEnded, isOver, isWanted, stateOf };

/** Returns whether the node's tasks need other nodes, because it is unknown what runs there, or because nothing should. */
export function isNodeLost(node: Node | undefined): boolean {
  return node === undefined || isDown(node) || isDrained(node);
}

/** Returns whether the task attaches a container of `docker run` to networks. */
export function isAttachment({ serviceId, spec }: Task): boolean {
  return serviceId === "" && spec?.runtime?.$case === "attachment";
}

export function isDrained(node: Node | undefined): boolean {
  return node?.spec?.availability === Availability.DRAIN;
}

/** Creates a status that the manager sets; what the node reported of the container is kept. */
export function statusAt(
  status: TaskStatus | undefined,
  change: Pick<TaskStatus, "state" | "message"> & Partial<Pick<TaskStatus, "err" | "report">>,
  nowMs: number,
): TaskStatus {
  return {
    runtimeStatus: undefined,
    portStatus: undefined,
    appliedBy: "",
    appliedAt: undefined,
    ...status,
    err: change.err ?? "",
    state: change.state,
    message: change.message,
    report: change.report,
    timestamp: timestampOf(nowMs),
  };
}

/** Whether the task has been assigned to its node and has not ended, so that it holds the resources that it reserves. */
export function isOnNode(task: Task): boolean {
  const state = stateOf(task);
  return task.nodeId !== "" && state >= TaskState.ASSIGNED && state <= TaskState.RUNNING;
}

/** Whether the task has its addresses and waits for a node, or for free resources on its node. */
export function isSchedulable(task: Task): boolean {
  return stateOf(task) === TaskState.PENDING && isWanted(task);
}
