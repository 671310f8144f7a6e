/**
 * Serves metrics of this node and its manager to Prometheus. Those that a Docker Engine has too have its names and labels, so that existing
 * dashboards and alerts keep working.
 */
import { createServer, type RequestListener } from "node:http";
import { collectDefaultMetrics, Gauge, type GaugeConfiguration, Registry } from "prom-client";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import { type ManagerStatusResponse, type ObjectCount, RaftRole } from "../api/generated/tswarm/v1/manager.js";
import type { NodeInfoResponse } from "../api/generated/tswarm/v1/node.js";
import { trackedConnections } from "../host/tracked-connections.js";
import { formatHostPort } from "./addresses/choose.js";
import type { LocalServer } from "./local-api/local-server.js";

export interface MetricsSources {
  info(): Promise<NodeInfoResponse>;
  readonly manager: {
    status(): Promise<ManagerStatusResponse | undefined>;
    countObjects(): Promise<readonly ObjectCount[]>;
  };
}

/** The limit on connections: ample for scrapers, and it keeps unauthenticated clients from exhausting the daemon's descriptors. */
const MAX_CONNECTIONS = 64;
/** The time in which a request must arrive. It is ample for a scraper, and frees the connections of stalled clients. */
const REQUEST_TIMEOUT_MS = 10_000;

/** Starts the HTTP server for `/metrics`. @throws Error with a message of one line when the server cannot listen on the address */
export async function serveMetrics(
  { host, port }: { readonly host: string; readonly port: number },
  sources: MetricsSources,
): Promise<LocalServer> {
  const metrics = new MetricsCollector(sources);
  const server = createServer({ requestTimeout: REQUEST_TIMEOUT_MS }, metricsHandler(metrics));
  server.maxConnections = MAX_CONNECTIONS;
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error: NodeJS.ErrnoException) => {
      const reason = REASONS[error.code ?? ""] ?? error.message;
      reject(new Error(`cannot serve metrics at ${formatHostPort(host, port)}: ${reason}; check --metrics-addr`));
    });
    server.listen(port, host, resolve);
  });
  return {
    close: async () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: "address already in use",
  EADDRNOTAVAIL: "not an address of this host",
};

function metricsHandler(metrics: MetricsCollector): RequestListener {
  return (request, response) => {
    const path = request.url?.split("?")[0];
    if (path !== "/metrics" || (request.method !== "GET" && request.method !== "HEAD")) {
      response.writeHead(path === "/metrics" ? 405 : 404, { "content-type": "text/plain" }).end("see /metrics\n");
      return;
    }
    metrics.text().then(
      (text) => response.writeHead(200, { "content-type": metrics.contentType }).end(text),
      (error: Error) => response.writeHead(500, { "content-type": "text/plain" }).end(`${error.message}\n`),
    );
  };
}

class MetricsCollector {
  readonly #registry = new Registry();
  readonly #sources: MetricsSources;
  /** The collection in progress, which concurrent requests share. */
  #pending: Promise<string> | undefined;
  readonly #node = this.#gauge("swarm_node_info", "IDs of this node and its cluster", "swarm_id", "node_id");
  readonly #isManager = this.#gauge("swarm_node_manager", "Whether this node is a manager");
  readonly #leads = this.#gauge("swarm_manager_leader", "Whether this manager is the leader");
  readonly #hasQuorum = this.#gauge("tswarm_manager_quorum", "Whether this manager can reach a quorum of managers");
  /** The gauges for the manager's objects that are counted by their state, by the kind of object. */
  readonly #states = new Map([
    ["node", this.#gauge("swarm_manager_nodes", "Number of nodes, by state", "state")],
    ["task", this.#gauge("swarm_manager_tasks_total", "Number of tasks, including task history, by state", "state")],
  ]);
  /** The gauges for the manager's other objects. */
  readonly #totals = new Map([
    ["service", this.#gauge("swarm_manager_services_total", "Number of services")],
    ["network", this.#gauge("swarm_manager_networks_total", "Number of networks")],
    ["secret", this.#gauge("swarm_manager_secrets_total", "Number of secrets")],
    ["config", this.#gauge("swarm_manager_configs_total", "Number of configs")],
  ]);
  readonly #connections = this.#gauge("tswarm_tracked_connections", "Number of entries in the conntrack table");
  readonly #connectionLimit = this.#gauge("tswarm_tracked_connections_limit", "Size of the conntrack table");

  constructor(sources: MetricsSources) {
    this.#sources = sources;
    collectDefaultMetrics({ register: this.#registry });
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  text(): Promise<string> {
    this.#pending ??= this.#collect().finally(() => {
      this.#pending = undefined;
    });
    return this.#pending;
  }

  async #collect(): Promise<string> {
    const { info, manager } = this.#sources;
    const { clusterId, nodeId, role } = await info();
    const isManager = role === NodeRole.MANAGER && nodeId !== "";
    const status = isManager ? await manager.status() : undefined;
    // A manager that is starting or locked has a status but no objects yet.
    const counts = status ? await manager.countObjects().catch(() => []) : [];
    // What is not known is left out, because a 0 could raise an alarm.
    for (const gauge of [this.#node, ...this.#states.values()]) gauge.reset();
    for (const gauge of [...this.#totals.values(), this.#hasQuorum, this.#connections, this.#connectionLimit])
      gauge.remove();
    if (nodeId !== "") this.#node.set({ swarm_id: clusterId, node_id: nodeId }, 1);
    this.#isManager.set(Number(isManager));
    this.#leads.set(Number(status?.role === RaftRole.RAFT_LEADER));
    if (isManager) this.#hasQuorum.set(Number(status !== undefined && !status.lostQuorum));
    for (const { kind, state, count } of counts) {
      if (state === "") this.#totals.get(kind)?.set(count);
      else this.#states.get(kind)?.set({ state: state.toLowerCase() }, count);
    }
    const connections = trackedConnections();
    if (connections) {
      this.#connections.set(connections.used);
      this.#connectionLimit.set(connections.limit);
    }
    return this.#registry.metrics();
  }

  #gauge(name: string, help: string, ...labelNames: string[]): Gauge {
    const configuration: GaugeConfiguration<string> = { name, help, labelNames, registers: [this.#registry] };
    return new Gauge(configuration);
  }
}
