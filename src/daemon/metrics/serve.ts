/** Serves the metrics of this node and its manager to Prometheus. */
import { createServer, type RequestListener } from "node:http";
import { formatHostPort } from "../addresses/choose.js";
import type { LocalServer } from "../local-api/local-server.js";
import { MetricsCollector } from "./collector.js";
import type { MetricsSources } from "./sources.js";

export { daemonSources, type MetricsSources } from "./sources.js";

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
      metrics.close();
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
