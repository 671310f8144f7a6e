/** Asks all nodes for their traffic, and sums it. Neither the answer nor the leader's work for each second grows much with the cluster. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type {
  NodeTraffic,
  ServiceTraffic,
  TrafficReport,
  TrafficRequest,
  TrafficResponse,
} from "../../api/generated/tswarm/v1/link.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import {
  addAmounts,
  addSeries,
  busiestFirst,
  MAX_DRIFT_TEXT,
  MAX_TRAFFIC_SERVICES,
} from "../../model/network/traffic.js";
import { invalidArgument } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import type { LinkService } from "./link-service.js";

/** The entries of one list that all nodes may send together, and the least that each may send. */
const ENTRIES = { inAll: 5000, each: 10 };
/** With their histories these take 1.4 MB, and a response may have 4. */
const MAX_SERVICES = 2000;
/** An answer is reused, and a node is waited for, for a second or for this long for each node. */
const MS_PER_NODE = { reuse: 10, wait: 3 };
const MAX_CACHED = 16;

interface Cached {
  readonly response: Promise<TrafficResponse>;
  untilMs: number;
}

export class TrafficSurvey {
  readonly #store: Store;
  readonly #links: Pick<LinkService, "traffic">;
  readonly #cache = new Map<string, Cached>();

  constructor(store: Store, links: Pick<LinkService, "traffic">) {
    this.#store = store;
    this.#links = links;
  }

  /** @throws StatusError for a request that names too many services */
  ask(request: TrafficRequest): Promise<TrafficResponse> {
    if (request.serviceIds.length > MAX_TRAFFIC_SERVICES) {
      throw invalidArgument(`a request for traffic may name at most ${MAX_TRAFFIC_SERVICES} services`);
    }
    const { clock } = this.#store;
    for (const [key, { untilMs }] of this.#cache) if (untilMs <= clock.now()) this.#cache.delete(key);
    const key = JSON.stringify(request);
    const known = this.#cache.get(key);
    if (known) return known.response;
    const nodes = this.#store.view((read) => read.all("node"));
    const cached: Cached = {
      untilMs: Number.POSITIVE_INFINITY,
      response: this.#survey(nodes, request).finally(() => {
        cached.untilMs = clock.now() + Math.max(1000, nodes.length * MS_PER_NODE.reuse);
      }),
    };
    if (this.#cache.size < MAX_CACHED) this.#cache.set(key, cached);
    return cached.response;
  }

  async #survey(nodes: readonly Node[], request: TrafficRequest): Promise<TrafficResponse> {
    const limit = Math.max(ENTRIES.each, Math.floor(ENTRIES.inAll / Math.max(1, nodes.length)));
    const timeoutMs = Math.max(1000, nodes.length * MS_PER_NODE.wait);
    // Only services that exist are passed on, which also limits the length of their ids.
    const serviceIds = this.#store.view((read) => request.serviceIds.map((id) => (read.get("service", id) ? id : "-")));
    const query = { request: { ...request, serviceIds }, limit };
    const answers = nodes.map(async (node): Promise<NodeTraffic> => {
      const about = { nodeId: node.id, hostname: node.description?.hostname ?? "", report: undefined };
      if (node.status?.state === NodeState.DOWN) return { ...about, missing: "is down" };
      if (isDockerNode(node.description)) return { ...about, missing: "runs Docker's Swarm mode" };
      const report = await this.#links.traffic(node.id, query, timeoutMs);
      if (typeof report === "string") return { ...about, missing: report };
      const missing = report.problem && `cannot count: ${report.problem.slice(0, MAX_DRIFT_TEXT)}`;
      return { ...about, missing, report: withinLimit(report, limit) };
    });
    return sumReports(await Promise.all(answers));
  }
}

/** A node could send more than it was asked for. */
function withinLimit(report: TrafficReport, limit: number): TrafficReport {
  const { services, flows, broken, drift } = report;
  return {
    ...report,
    services: services.slice(0, limit),
    flows: flows.slice(0, limit),
    broken: broken.slice(0, limit),
    problem: "",
    drift: drift.slice(0, Math.ceil(limit / 4)).map((one) => ({ ...one, text: one.text.slice(0, MAX_DRIFT_TEXT) })),
  };
}

/** Moves the services out of the nodes' reports into sums. The function is pure. */
export function sumReports(nodes: readonly NodeTraffic[]): TrafficResponse {
  const sums = new Map<string, ServiceTraffic>();
  for (const service of nodes.flatMap(({ report }) => report?.services ?? [])) {
    const key = `${service.serviceId}/${service.networkId}`;
    sums.set(key, addService(sums.get(key), service));
  }
  return {
    services: [...sums.values()].sort(busiestFirst).slice(0, MAX_SERVICES),
    nodes: nodes.map((node) => ({ ...node, report: node.report && { ...node.report, services: [] } })),
    isTruncated: sums.size > MAX_SERVICES || nodes.some(({ report }) => report?.isTruncated),
  };
}

function addService(sum: ServiceTraffic | undefined, { history, ...service }: ServiceTraffic): ServiceTraffic {
  return {
    ...service,
    total: addAmounts(sum?.total, service.total),
    rate: addAmounts(sum?.rate, service.rate),
    history: history && {
      connections: addSeries(sum?.history?.connections, history.connections),
      requestBytes: addSeries(sum?.history?.requestBytes, history.requestBytes),
      responseBytes: addSeries(sum?.history?.responseBytes, history.responseBytes),
    },
  };
}
