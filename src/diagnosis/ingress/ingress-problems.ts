/** Finds the problems of the ingress as a whole, and those that concern certain routes. This module is pure. */

import { CertificateCause } from "../../api/generated/tswarm/v1/ingress.js";
import { usesAcme } from "../../model/ingress/http-routes.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import { agentCommand, servingProxies } from "../nodes/node-problems.js";
import { isDroppedManager } from "../nodes/recovered-nodes.js";
import type { Problem } from "../problem.js";
import { CLUSTER, ENABLE_INGRESS, readable, serviceSubject, tsctl } from "../wording.js";
import { certificateProblems } from "./certificate-problems.js";
import { redirectLoops } from "./redirect-loops.js";
import { refusedSenders } from "./refused-senders.js";
import { type HttpRoute, routesOf, servicesOf, siteName } from "./routes.js";

export function allIngressProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return ingressProblems(snapshot, routesOf(snapshot).all, nowMs);
}

/** Lists what is wrong between the clients and the services of some routes. Single proxies have their problems as nodes. */
export function ingressProblems(
  snapshot: ClusterSnapshot,
  routes: readonly HttpRoute[],
  nowMs: number,
): readonly Problem[] {
  const { state, proxies, certificates } = routesOf(snapshot);
  const about = { subject: CLUSTER, affected: servicesOf(routes).map(serviceSubject) };
  if (state === "off" && routes.length > 0) {
    const command = servicesOf(routes).some(({ spec }) => usesAcme(spec)) ? ENABLE_INGRESS : tsctl("ingress enable");
    const summary = `nothing serves ${nameList(routes.map(siteName))}`;
    const texts = { summary, cause: "the HTTPS proxy is not enabled", command };
    return [{ ...about, kind: "ingress-off", key: "ingress/off", severity: "warning", ...texts }];
  }
  if (state !== "on") return [];
  const isServed = servingProxies(snapshot) > 0;
  const hosts = new Set(routes.map(({ host }) => host));
  const ofCertificates = certificateProblems(
    snapshot,
    [...hosts]
      .flatMap((host) => certificates.get(host) ?? [])
      .filter(({ problem }) => isServed || problem?.cause !== CertificateCause.CERTIFICATE_NO_PROXY),
    nowMs,
  );
  // A node that is up explains its proxy itself.
  if ([...proxies.keys()].some((id) => !isDown(snapshot.nodes.get(id))))
    return [...refusedSenders(snapshot, routes), ...ofCertificates, ...redirectLoops(snapshot, routes)];
  const constraints = snapshot.ingress?.settings?.constraints.join(", ") ?? "";
  const [first] = [...proxies.keys()].flatMap((id) => snapshot.nodes.get(id) ?? []);
  const startAdvice =
    first && ![...proxies.keys()].some((id) => isDroppedManager(snapshot, id))
      ? "; if their hosts are off, start them first"
      : "";
  const why =
    proxies.size === 0
      ? {
          cause: constraints
            ? readable(snapshot, `no node satisfies the proxy's placement constraints: ${constraints}`)
            : "the HTTPS proxy starts on a node only after that node has connected to a manager, and no node has connected yet",
          command: tsctl("node ls"),
        }
      : {
          cause: `every node that should run the HTTPS proxy is down${startAdvice}`,
          command: first && startAdvice ? agentCommand(first) : tsctl("node ls"),
        };
  const summary = "the HTTPS proxy is enabled, but no node runs it";
  return [
    {
      ...about,
      kind: "ingress-unserved",
      key: "ingress/unserved",
      severity: "error",
      summary,
      dependsOn: [...proxies.keys()],
      ...why,
    },
    ...ofCertificates,
  ];
}
