/** Finds the hosts whose clients are redirected without end, behind a proxy that is not trusted. This module is pure. */

import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Problem } from "../problem.js";
import { CLUSTER, serviceSubject, tsctl } from "../wording.js";
import { proxyRecordsOf } from "./refusal-findings.js";
import { type HttpRoute, servicesOf } from "./routes.js";

/** In an hour. One visit of a browser makes about twenty, and a scanner does not follow them. */
const MIN_REDIRECTS = 10;

export function redirectLoops(snapshot: ClusterSnapshot, routes: readonly HttpRoute[]): readonly Problem[] {
  const counts = new Map<string, number>();
  for (const { cause, host, count } of proxyRecordsOf(snapshot).flatMap(({ refusals }) => refusals)) {
    if (cause === "redirect-loop") counts.set(host, (counts.get(host) ?? 0) + count);
  }
  const looping = routes.filter(({ host, isPlain }) => !isPlain && (counts.get(host) ?? 0) >= MIN_REDIRECTS);
  if (looping.length === 0) return [];
  const { trustedProxies = [], proxyProtocol } = snapshot.ingress?.settings ?? {};
  // Any client can send that header, so no address is offered for trust.
  const advice = [
    "a proxy in front of the cluster terminates TLS and forwards the requests by HTTP; that proxy is not trusted, so its X-Forwarded-Proto header is ignored",
    ...(trustedProxies.length > 0
      ? ["in the suggested command, give that proxy's address and also the addresses that are already trusted"]
      : []),
    ...(proxyProtocol ? ["if that proxy sends the PROXY protocol, point that proxy at port 443 instead"] : []),
  ];
  return [
    {
      kind: "redirect-loop",
      key: "ingress/redirect-loop",
      severity: "warning",
      subject: CLUSTER,
      affected: servicesOf(looping).map(serviceSubject),
      summary: `requests for ${nameList([...new Set(looping.map(({ host }) => host))])} are redirected to HTTPS in a loop`,
      cause: advice.join("; "),
      command: tsctl("ingress enable --trusted-proxy ADDRESS"),
    },
  ];
}
