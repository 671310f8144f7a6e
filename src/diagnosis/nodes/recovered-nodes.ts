/** Explains what a recovery means for nodes: the managers that it has dropped, and the drains that it has brought back. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { nodeArgument, nodeSubject, onHost, tsctl } from "../wording.js";
import { isNeeded } from "./lost-host.js";

/** What to do about the host of a node that does not answer. */
export interface HostAdvice {
  /** Continues a cause. */
  readonly text: string;
  readonly command: string;
}

/** Whether a node is absent, and still has the state of a manager from before the recovery. */
export function isDroppedManager({ holds, nodes }: ClusterSnapshot, nodeId: string): boolean {
  return (
    (holds?.recovery?.droppedManagerIds.includes(nodeId) ?? false) &&
    nodes.get(nodeId)?.status?.state !== NodeState.READY
  );
}

/** Dropped managers that start again elect a leader among themselves, so the advice is never to start one. */
export function droppedManagerAdvice(snapshot: ClusterSnapshot, node: Node): HostAdvice | undefined {
  if (!isDroppedManager(snapshot, node.id)) return undefined;
  const isDocker = isDockerNode(node.description);
  const leave = isDocker ? "docker swarm leave --force" : "tswarmd leave --force";
  const name = nodeArgument(snapshot, node);
  const removal = tsctl(node.spec?.desiredRole === NodeRole.MANAGER ? "node demote" : "node rm --force", name);
  return {
    text:
      "; it was a manager before the cluster was recovered, and must not start again with its old state, because that can make a second cluster with the same identity; " +
      `to use the host again, start it without its network, ${isDocker ? "" : "stop tswarmd, "}run "${leave}" there, which keeps its volumes, and then join it as a new node`,
    // The removal of a node with data waits until that data is back.
    command: isNeeded(snapshot, node) ? onHost(node, leave) : removal,
  };
}

/** Returns the command that ends a drain or a pause which had already ended after the backup of the state. */
export function reopeningCommand(snapshot: ClusterSnapshot, node: Node): string | undefined {
  const isReopened = snapshot.holds?.recovery?.setAside.some(
    ({ nodeId, hasNewTasks }) => nodeId === node.id && hasNewTasks,
  );
  return isReopened ? activation(snapshot, node) : undefined;
}

function activation(snapshot: ClusterSnapshot, node: Node): string {
  return tsctl("node update --availability active", nodeArgument(snapshot, node));
}

export function restoredDrainProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  return (snapshot.holds?.recovery?.setAside ?? []).flatMap(({ nodeId, hasNewTasks }): Problem | [] => {
    const node = snapshot.nodes.get(nodeId);
    if (node?.status?.state !== NodeState.READY || node.spec?.availability === Availability.ACTIVE) return [];
    const isDrained = node.spec?.availability === Availability.DRAIN;
    const state = isDrained ? "drained" : "paused";
    const effect = isDrained ? "its tasks stop as soon as their services are not held" : "it gets no new tasks";
    return {
      ...problemAbout("drain-restored", nodeSubject(node), "restored-drain"),
      severity: hasNewTasks ? "error" : "warning",
      summary: `the node is ${state}, because it was ${state} when the restored backup was made`,
      cause: hasNewTasks
        ? `the node has started tasks since that backup, so it had been made active again; while it is ${state}, ${effect}; make it active before you deploy, pin a volume or end a hold`
        : `while the node is ${state}, ${effect}; if you had made it active since that backup, run "${activation(snapshot, node)}" before you deploy; otherwise this warning ends a day after the restore`,
      command: hasNewTasks ? activation(snapshot, node) : tsctl("node ls"),
    };
  });
}
