import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";

/** Whether the leader has declared the node down. One that is unknown, or has only lost its session, is not. */
export function isDown(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.DOWN;
}

/** Whether the leader has found the node's release too old for the cluster's level, when the node last called. */
export function isOutdated(node: Node | undefined): boolean {
  return node?.status?.report?.isOutdated === true;
}

/** Whether a node may get new tasks once it is ready. An outdated node keeps its tasks, as a paused one does. */
export function isActive(node: Node | undefined): boolean {
  return (node?.spec?.availability ?? Availability.ACTIVE) === Availability.ACTIVE && !isOutdated(node);
}

/** Whether a node may get new tasks now. */
export function acceptsTasks(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.READY && isActive(node);
}

/** Whether the node is down and its host has stopped answering probes: the host is dead, or its link is cut. */
export function isHostSilent(node: Node | undefined): boolean {
  return isDown(node) && node?.status?.report?.isSilent === true;
}
