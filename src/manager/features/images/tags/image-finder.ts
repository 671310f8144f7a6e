import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  type AskRegistryResponse,
  type FindLocalResponse,
  ImageLookUpService,
} from "../../../../api/generated/tswarm/v1/image_look_up.js";
import type { Clock } from "../../../../async/clock.js";
import { parseImage } from "../../../../model/images/image-reference.js";
import { isImageId } from "../../../../model/images/service-images.js";
import { ENGINE_LABEL, isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { NodeCaller } from "../../../access/own-call.js";
import { forEachNode } from "../../../access/own-call.js";
import { hostnameOf } from "../../../calls/names.js";

/** What one node has of an image. */
export interface LocalFinding extends FindLocalResponse {
  readonly nodeId: string;
  readonly hostname: string;
}

export interface LocalSurvey {
  readonly found: readonly LocalFinding[];
  /** The host names of the nodes that have not answered, or run Docker. */
  readonly silent: readonly string[];
}

/** The time limit of a registry. It allows for one name server that does not answer, which costs five seconds. */
const REGISTRY_TIMEOUT_MS = 8000;
/** After this long without an answer, and after each failure, a further node is asked: it may reach a registry that the first does not. */
const NEXT_NODE_MS = 2500;
const MAX_NODES_ASKED = 3;
/** A node that is up answers in milliseconds. */
const LOCAL_TIMEOUT_MS = 4000;

export function hasEngine(node: Node): boolean {
  return node.status?.state !== NodeState.DOWN && node.description?.engine?.labels[ENGINE_LABEL] !== undefined;
}

export class ImageFinder {
  readonly #caller: NodeCaller;
  readonly #clock: Clock;

  constructor(caller: NodeCaller, clock: Clock) {
    this.#caller = caller;
    this.#clock = clock;
  }

  /**
   * Asks the registry. The first digest or denial counts; otherwise the answer is the first node's problem.
   * @param nodes the nodes that may get the credentials, the preferred one first
   */
  askRegistry(image: string, registryAuth: string, nodes: readonly Node[]): Promise<AskRegistryResponse> {
    const waiting = nodes.slice(0, MAX_NODES_ASKED);
    if (waiting.length === 0) return Promise.resolve(failure("no eligible node can resolve images"));
    return new Promise((resolve, reject) => {
      const problems: AskRegistryResponse[] = [];
      const timers: (() => void)[] = [];
      let asked = 0;
      let open = 0;
      const end = (answer: AskRegistryResponse) => {
        waiting.length = 0;
        for (const cancel of timers) cancel();
        resolve(answer);
      };
      const askNext = () => {
        const node = waiting.shift();
        if (!node) return;
        const at = asked++;
        open++;
        timers.push(this.#clock.after(NEXT_NODE_MS, askNext));
        this.#askNode(node, image, registryAuth).then((answer) => {
          if (answer.digest !== "" || answer.isDenied) return end(answer);
          problems[at] = answer;
          open--;
          askNext();
          if (open === 0) end(problems[0]!);
        }, reject);
      };
      const late = failure(`no response within ${REGISTRY_TIMEOUT_MS / 1000} seconds`);
      timers.push(this.#clock.after(REGISTRY_TIMEOUT_MS, () => end(problems[0] ?? late)));
      askNext();
    });
  }

  /** Asks the nodes what they have of an image. @param pinnedImage the image with the digest that the service has; empty for none */
  async survey(image: string, pinnedImage: string, nodes: readonly Node[]): Promise<LocalSurvey> {
    const found: LocalFinding[] = [];
    const isAsked = ({ description }: Node): boolean => isTswarmAgent(description);
    const silent = nodes.filter((node) => !isAsked(node)).map(hostnameOf);
    await forEachNode(nodes.filter(isAsked), async (node) => {
      const nodeId = node.id;
      const hostname = hostnameOf(node);
      try {
        const answer = await this.#caller.ask(
          ImageLookUpService.findLocal,
          { nodeId, image, pinnedImage },
          LOCAL_TIMEOUT_MS,
        );
        // What a node says ends up in a specification, so it may name only an id, or a digest of this very tag.
        const { tagged, pinned } = answer;
        const isOfTag = pinned?.reference.startsWith(`${image}@`) && parseImage(pinned.reference) !== undefined;
        found.push({
          nodeId,
          hostname,
          outdatedServiceIds: answer.outdatedServiceIds,
          tagged: tagged && isImageId(tagged.id) ? tagged : undefined,
          pinned: isOfTag ? pinned : undefined,
        });
      } catch (error) {
        if (!(error instanceof StatusError)) throw error;
        silent.push(hostname);
      }
    });
    return { found: found.sort((a, b) => a.hostname.localeCompare(b.hostname)), silent: silent.sort() };
  }

  async #askNode(node: Node, image: string, registryAuth: string): Promise<AskRegistryResponse> {
    try {
      // The node outwaits the limit, so that the call's own timeout is never what the user reads.
      const timeoutMs = REGISTRY_TIMEOUT_MS + 1000;
      const request = { nodeId: node.id, image, registryAuth, timeoutMs };
      const answer = await this.#caller.ask(ImageLookUpService.askRegistry, request, timeoutMs);
      const isValid = answer.digest === "" || parseImage(`${image}@${answer.digest}`) !== undefined;
      return isValid ? answer : failure(`node ${hostnameOf(node)} returned an invalid digest`);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return failure(error.message);
    }
  }
}

function failure(problem: string): AskRegistryResponse {
  return { digest: "", problem, isDenied: false };
}
