/** Asks nodes what they know of the others. */
import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { type MembersResponse, NodeMembersService } from "../../../api/generated/tswarm/v1/members.js";
import { isDockerNode } from "../../../model/labels/node-labels.js";
import type { Connection } from "../../../operations/connection.js";
import { askEachNode } from "../../../operations/nodes/ask-each-node.js";
import { byName } from "../../../operations/objects.js";

/** A node's view, or why there is none. */
export type NodeView = { readonly id: string; readonly hostname: string } & (
  | { readonly status: "answered"; readonly view: MembersResponse }
  | { readonly status: Absence; readonly reason: string }
);

export type Absence = "down" | "no answer" | "docker";

export type AnsweredView = Extract<NodeView, { readonly status: "answered" }>;

export function hasAnswered(node: NodeView): node is AnsweredView {
  return node.status === "answered";
}

export function isGossiping(node: NodeView): boolean {
  return hasAnswered(node) && node.view.problem === "";
}

/**
 * Asks nodes through a manager.
 * @param problemOnly leaves out their members and paths
 * @returns their views by hostname
 * @throws ClientError when the manager cannot be reached
 */
export async function askForViews(
  connection: Connection,
  nodes: readonly Node[],
  problemOnly = false,
): Promise<readonly NodeView[]> {
  const replies = await askEachNode(nodes, async ({ id: nodeId, description }, name) => {
    if (isDockerNode(description)) {
      return {
        status: "docker",
        reason: `node ${name} runs Docker's Swarm mode, which does not report its view`,
      } as const;
    }
    const view = await connection.call(NodeMembersService.view, { nodeId, problemOnly });
    return { status: "answered", view } as const;
  });
  const down = new Set(nodes.filter(({ status }) => status?.state === NodeState.DOWN).map(({ id }) => id));
  return replies
    .map((reply): NodeView => {
      const { nodeId: id, node: hostname } = reply.location;
      if ("answer" in reply) return { id, hostname, ...reply.answer };
      return { id, hostname, status: down.has(id) ? "down" : "no answer", reason: reply.problem };
    })
    .sort((a, b) => byName(a.hostname, b.hostname) || byName(a.id, b.id));
}
