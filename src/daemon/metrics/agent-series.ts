/** The series of the node's agent: its name server, its data plane and its ingress proxy. */

import type { NameServerStats } from "../../agent/dns/name-server.js";
import type { RecorderTotals } from "../../agent/ingress/access-log/request-recorder.js";
import type { ProxyMetrics } from "../../agent/ingress/node-proxy.js";
import type { NodeCounters } from "../../agent/traffic/node-traffic.js";
import type { Exposition } from "../../model/metrics/exposition.js";

export function addDns(page: Exposition, stats: NameServerStats): void {
  const { answered, forwarded, refused, ignored, overLimit, noUpstream } = stats;
  const results = { answered, forwarded, refused, ignored, over_limit: overLimit, no_upstream: noUpstream };
  for (const [result, count] of Object.entries(results)) page.add("tswarm_dns_queries_total", count, { result });
  page.add("tswarm_dns_forward_failures_total", stats.failed);
  page.addTotals("tswarm_dns_forward_duration_seconds", stats.waitedMs / 1000, forwarded - stats.outstanding);
}

export function addDataPlane(page: Exposition, counters: NodeCounters): void {
  const { services, refusals = [], driftRepairs, unreachablePeers } = counters;
  for (const { serviceName, via, connections, requestBytes, responseBytes } of services) {
    const labels = { service: serviceName, via };
    page.add("tswarm_service_connections_total", connections, labels);
    page.add("tswarm_service_received_bytes_total", requestBytes, labels);
    page.add("tswarm_service_sent_bytes_total", responseBytes, labels);
  }
  for (const { serviceName, label, connections } of refusals) {
    const list = label.replace("tswarm.", "");
    page.add("tswarm_allow_list_refusals_total", connections, { service: serviceName, list });
  }
  for (const [kind, count] of Object.entries(driftRepairs)) page.add("tswarm_drift_repairs_total", count, { kind });
  page.add("tswarm_unreachable_peers", unreachablePeers);
}

export function addProxy(page: Exposition, { isUp, isCurrent, services }: ProxyMetrics): void {
  page.add("tswarm_ingress_proxy_up", isUp);
  page.add("tswarm_ingress_proxy_current", isCurrent);
  for (const [service, { requests, clientErrors, serverErrors, unanswered = 0 }] of services) {
    page.add("tswarm_ingress_requests_total", requests, { service });
    page.add("tswarm_ingress_errors_total", clientErrors, { service, class: "4xx" });
    page.add("tswarm_ingress_errors_total", serverErrors, { service, class: "5xx" });
    page.add("tswarm_ingress_errors_total", unanswered, { service, class: "unanswered" });
  }
}

export function addRecords(page: Exposition, { refusals, lostLines }: RecorderTotals): void {
  for (const [cause, count] of Object.entries(refusals)) page.add("tswarm_ingress_refusals_total", count, { cause });
  page.add("tswarm_ingress_access_log_lost_lines_total", lostLines);
}
