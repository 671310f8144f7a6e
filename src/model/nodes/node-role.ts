/** Tells which nodes may come to lead a cluster. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../labels/node-labels.js";

/** Whether a node is a manager, or has been promoted and is about to be one. */
export function isOrBecomesManager({ role, spec }: Node): boolean {
  return role === NodeRole.MANAGER || spec?.desiredRole === NodeRole.MANAGER;
}

export function isDockerManager(node: Node): boolean {
  return isOrBecomesManager(node) && isDockerNode(node.description);
}
