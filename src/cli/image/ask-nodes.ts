/** Asks nodes about their images. A node that does not answer does not affect the others. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { NodeImage } from "../../api/generated/tswarm/v1/images.js";
import { hasFeature } from "../../api/node-labels.js";
import { RpcError, TimeoutError } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { byName, nodeName } from "../../client/objects.js";
import { Status } from "../../client/rpc/status.js";

export interface LocatedImage extends NodeImage {
  readonly nodeId: string;
  readonly node: string;
}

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

/** The number of nodes that are called concurrently, which trades latency against load on the manager that relays the calls. */
const NODES_AT_ONCE = 32;

/** Calls each node, and collects the answers. @throws ClientError when the manager cannot be reached */
export async function askNodes(
  nodes: readonly Node[],
  call: (nodeId: string) => Promise<Answer>,
): Promise<ImageListing> {
  const images: LocatedImage[] = [];
  const problems: string[] = [];
  let answered = 0;
  const waiting = [...nodes];
  const askNext = async () => {
    for (let node = waiting.pop(); node; node = waiting.pop()) {
      const about = { nodeId: node.id, node: nodeName(node) || node.id };
      const answer = await ask(node, about.node, call);
      if (typeof answer === "string") {
        problems.push(answer);
        continue;
      }
      answered++;
      images.push(...answer.images.map((image) => ({ ...image, ...about })));
      problems.push(...answer.problems.map((problem) => `node ${about.node}: ${problem}`));
    }
  };
  await Promise.all(Array.from({ length: NODES_AT_ONCE }, askNext));
  images.sort((a, b) => byName(a.node, b.node) || byName(a.names[0] ?? a.id, b.names[0] ?? b.id));
  return { images, problems: problems.sort(byName), answered };
}

/** Calls one node. @returns its answer, or why there is none */
async function ask(node: Node, name: string, call: (nodeId: string) => Promise<Answer>): Promise<Answer | string> {
  if (node.status?.state === NodeState.DOWN) return `node ${name} is down`;
  if (!node.description) return `node ${name} has not reported yet`;
  if (!hasFeature(node.description, "image-access")) return `node ${name} runs an older tswarm: upgrade it`;
  try {
    return await call(node.id);
  } catch (error) {
    if (error instanceof TimeoutError) return `node ${name} has not answered in time`;
    if (!(error instanceof ClientError) || error.name === "UnreachableError") throw error;
    if (error instanceof RpcError && error.code === Status.UNIMPLEMENTED) {
      return `node ${name} cannot be asked through a manager with an older tswarm: upgrade the managers`;
    }
    return error.message.includes(`node ${name}`) ? error.message : `node ${name}: ${error.message}`;
  }
}
