/** Lists the nodes that run Docker and are not down. Agents believe the gossip of these nodes, and of no others. The class is pure. */
import { isDeepStrictEqual } from "node:util";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { DockerNodes_Node, ManagerMessage } from "../../api/generated/tswarm/v1/link.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { bareAddress } from "../../model/network/address.js";
import { ingressAttachment } from "../../model/network/ingress-attachment.js";

export class DockerNodeList {
  readonly #nodes = new Map<string, DockerNodes_Node>();
  #message: ManagerMessage | undefined;

  /** The list for agents, which is the same object until it changes; undefined while there has never been such a node. */
  get message(): ManagerMessage | undefined {
    return this.#message;
  }

  /** @param node undefined when it was removed */
  put(nodeId: string, node: Node | undefined): void {
    const entry = node && entryOf(node);
    if (isDeepStrictEqual(entry, this.#nodes.get(nodeId))) return;
    if (entry) this.#nodes.set(nodeId, entry);
    else this.#nodes.delete(nodeId);
    this.#message = { message: { $case: "dockerNodes", value: { nodes: [...this.#nodes.values()] } } };
  }
}

function entryOf(node: Node): DockerNodes_Node | undefined {
  const { description, status } = node;
  if (!isDockerNode(description) || status?.state === NodeState.DOWN) return undefined;
  const ingress = ingressAttachment(node);
  return { address: status?.addr ?? "", ingressAddress: bareAddress(ingress?.addresses[0] ?? "") };
}
