/** The inspector asks the agents of all nodes what their kernels hold, and what they have counted. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  InspectorService,
  type ListUnconfirmedRequest,
  type NodeObservation,
  type ObserveRequest,
  type ObserveResponse,
  type ObserveResult,
  type TrafficRequest,
} from "../../api/generated/tswarm/v1/link.js";
import type { Log } from "../../log/log.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { withLaterPages } from "../../model/network/observed-pages.js";
import { pathNotesOf } from "../../model/status/node-notes.js";
import { partialService } from "../../rpc/partial-service.js";
import { unary } from "../../rpc/server-call.js";
import type { Store } from "../../store/store.js";
import type { LinkService } from "./link-service.js";
import { TrafficSurvey } from "./traffic-survey.js";
import { unconfirmedAccess } from "./unconfirmed-access.js";

/** How long a node has to answer by default. The user waits for the slowest node, so a hung one must not delay the result for long. */
const OBSERVE_TIMEOUT_MS = 5000;
const MAX_OBSERVE_TIMEOUT_MS = 600_000;

export class Inspector {
  readonly #store: Store;
  readonly #links: LinkService;
  readonly #log: Log;

  constructor(store: Store, links: LinkService, log: Log) {
    this.#store = store;
    this.#links = links;
    this.#log = log;
  }

  /** Creates the handlers of the gRPC service. */
  service() {
    const observe = unary((request: ObserveRequest) => this.observe(request), this.#log);
    const survey = new TrafficSurvey(this.#store, this.#links);
    const traffic = unary((request: TrafficRequest) => survey.ask(request), this.#log);
    const listUnconfirmed = unary(
      ({ serviceIds }: ListUnconfirmedRequest) => unconfirmedAccess(this.#store, this.#links, serviceIds),
      this.#log,
    );
    return partialService(InspectorService, { observe, traffic, listUnconfirmed }, this.#log);
  }

  /** Asks every node; each answer is the node's state, or the reason why there is none. */
  async observe(request: ObserveRequest): Promise<ObserveResponse> {
    const nodes = [...this.#store.view((read) => read.all("node"))]
      .filter(({ id }) => !request.nodeId || id === request.nodeId)
      .sort((a, b) => hostname(a).localeCompare(hostname(b)));
    return { nodes: await Promise.all(nodes.map((node) => this.#observeNode(node, request))) };
  }

  async #observeNode(node: Node, request: ObserveRequest): Promise<NodeObservation> {
    const notes = pathNotesOf(node);
    const about = { nodeId: node.id, hostname: hostname(node), ...(notes.length > 0 && { brokenPaths: { notes } }) };
    if (node.status?.state === NodeState.DOWN) return { ...about, error: "the node is down", result: undefined };
    if (isDockerNode(node.description)) return { ...about, error: "", result: undefined, isDocker: true };
    try {
      const result = await this.#ask(node.id, request);
      return { ...about, error: result.error, result };
    } catch (error) {
      return { ...about, error: error instanceof Error ? error.message : String(error), result: undefined };
    }
  }

  /** A message that is too long would end the node's link, so a node may always answer in pages. */
  async #ask(nodeId: string, asked: ObserveRequest): Promise<ObserveResult> {
    const { clock } = this.#store;
    const timeoutMs = Math.min(asked.timeoutMs || OBSERVE_TIMEOUT_MS, MAX_OBSERVE_TIMEOUT_MS);
    const request = { ...asked, timeoutMs };
    if (request.fromSandboxId !== undefined) return this.#links.observe(nodeId, request, timeoutMs);
    const endMs = clock.now() + timeoutMs;
    const first = await this.#links.observe(nodeId, { ...request, fromSandboxId: "" }, timeoutMs);
    return withLaterPages(first, (fromSandboxId) => {
      const leftMs = Math.ceil(endMs - clock.now());
      if (leftMs <= 0) throw new Error(`no complete response within ${timeoutMs} ms`);
      return this.#links.observe(nodeId, { ...request, fromSandboxId }, leftMs);
    });
  }
}

function hostname(node: Node): string {
  return node.description?.hostname ?? "";
}
