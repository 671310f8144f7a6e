/** Asks many nodes through a manager. A node that does not answer does not affect the others. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { type Connection, TimeoutError } from "../connection.js";
import { ClientError } from "../failure.js";
import { findNode, listNodes, nodeName } from "../objects.js";

/** The number of nodes that are called concurrently, which trades latency against load on the manager that relays the calls. */
const NODES_AT_ONCE = 32;

/** The id and the name of a node, as rows of volumes and images have them. */
export interface NodeLocation {
  readonly nodeId: string;
  readonly node: string;
}

/** A node's answer, or why there is none: "node host3 is down". */
export type NodeReply<Answer> = { readonly location: NodeLocation } & (
  | { readonly answer: Answer }
  | { readonly problem: string }
);

/** Returns the nodes to ask. @param argument names a node; without it all nodes are asked @throws ClientError */
export async function nodesToAsk(connection: Connection, argument: string | undefined): Promise<readonly Node[]> {
  return argument === undefined ? listNodes(connection) : [await findNode(connection, argument)];
}

/**
 * Calls each node that is not down.
 * @param call its ClientError becomes the node's problem
 * @returns the replies, in any order
 * @throws ClientError when the manager cannot be reached, or cannot ask any node
 */
export async function askEachNode<Answer>(
  nodes: readonly Node[],
  call: (node: Node, name: string) => Promise<Answer>,
): Promise<readonly NodeReply<Answer>[]> {
  const replies: NodeReply<Answer>[] = [];
  await mapConcurrently(nodes.toReversed(), NODES_AT_ONCE, async (node) => replies.push(await ask(node, call)));
  return replies;
}

async function ask<Answer>(
  node: Node,
  call: (node: Node, name: string) => Promise<Answer>,
): Promise<NodeReply<Answer>> {
  const name = nodeName(node) || node.id;
  const location = { nodeId: node.id, node: name };
  if (node.status?.state === NodeState.DOWN) return { location, problem: `node ${name} is down` };
  try {
    return { location, answer: await call(node, name) };
  } catch (error) {
    if (error instanceof TimeoutError) return { location, problem: `node ${name} did not respond in time` };
    if (!(error instanceof ClientError) || error.name === "UnreachableError" || refusalOf(error, "docker-leader"))
      throw error;
    const { message } = error;
    return { location, problem: message.includes(`node ${name}`) ? message : `node ${name}: ${message}` };
  }
}
