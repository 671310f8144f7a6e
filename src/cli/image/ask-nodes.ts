/** Asks nodes about their images. A node that does not answer does not affect the others. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeImage } from "../../api/generated/tswarm/v1/images.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { ClientError } from "../../operations/failure.js";
import { askEachNode, type NodeLocation } from "../../operations/nodes/ask-each-node.js";
import { byName } from "../../operations/objects.js";

export interface LocatedImage extends NodeImage, NodeLocation {}

interface Answer {
  readonly images: readonly NodeImage[];
  readonly problems: readonly string[];
}

export interface ImageListing {
  /** The images, sorted by node and name. */
  readonly images: readonly LocatedImage[];
  readonly problems: readonly string[];
  /** The number of nodes that have answered. */
  readonly answered: number;
}

/** Calls each node, and collects the answers. @throws ClientError when the manager cannot be reached */
export async function askNodes(
  nodes: readonly Node[],
  call: (nodeId: string) => Promise<Answer>,
): Promise<ImageListing> {
  const images: LocatedImage[] = [];
  const problems: string[] = [];
  let answered = 0;
  for (const reply of await askEachNode(nodes, (node, name) => ask(node, name, call))) {
    if ("problem" in reply) {
      problems.push(reply.problem);
      continue;
    }
    const { location, answer } = reply;
    answered++;
    images.push(...answer.images.map((image) => ({ ...image, ...location })));
    problems.push(...answer.problems.map((problem) => `node ${location.node}: ${problem}`));
  }
  images.sort((a, b) => byName(a.node, b.node) || byName(a.names[0] ?? a.id, b.names[0] ?? b.id));
  return { images, problems: problems.sort(byName), answered };
}

/** Calls one node. @throws ClientError, also for Docker's nodes */
async function ask(node: Node, name: string, call: (nodeId: string) => Promise<Answer>): Promise<Answer> {
  if (!node.description) throw new ClientError(`node ${name} has not reported yet`);
  if (isDockerNode(node.description))
    throw new ClientError(`node ${name} runs Docker instead of tswarm; use the docker command on that host`);
  return call(node.id);
}
