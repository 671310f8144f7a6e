import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";

/** Whether the leader has declared the node down. One that is unknown, or has only lost its session, is not. */
export function isDown(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.DOWN;
}

/** Whether the node is down and its host has stopped answering probes: the host is dead, or its link is cut. */
export function isHostSilent(node: Node | undefined): boolean {
  return isDown(node) && node?.status?.report?.isSilent === true;
}
