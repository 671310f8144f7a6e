/** Lists what the ingress has recorded about routes and about a node's proxy. This module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { CertificateStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { lifetimeText, timestampMs } from "../../api/time.js";
import { say } from "../../model/findings/finding.js";
import { certificateState, secretOf } from "../../model/ingress/host-certificate.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { counted } from "../../model/text/format.js";
import { destinationText, protectionsOf } from "../../operations/ingress/rule-text.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { findingOf, type SourceFinding, wrongFirst } from "../explain/explanation.js";
import { isDown } from "../facts.js";
import { hostOf, readable } from "../wording.js";
import { byLastMinute, streakText } from "./failing-requests.js";
import { nodeRefusals, routeRefusals } from "./refusal-findings.js";
import {
  type HttpRoute,
  isClosed,
  lacksTasks,
  percentOf,
  type RouteShare,
  routesOf,
  urlOf,
  usesTasks,
} from "./routes.js";

/** @param only limits the requests to those of this service */
export function routeFindings(
  snapshot: ClusterSnapshot,
  routes: readonly HttpRoute[],
  nowMs: number,
  only?: Service,
): readonly SourceFinding[] {
  const { state, certificates } = routesOf(snapshot);
  const hosts = [...new Set(routes.map(({ host }) => host))];
  const shares = new Map(routes.flatMap((route) => route.shares).map((share) => [share.service, share]));
  const findings = [
    ...routes.map((route) => {
      const message = say`${urlOf(route)} → ${route.shares.map((share) => shareText(route, share)).join(", ")}`;
      return findingOf("routes", "route", message, state === "on" && (lacksTasks(route) || isClosed(route)));
    }),
    ...hosts
      .flatMap((host) => certificates.get(host) ?? [])
      .map((one) => {
        const code = certificateState(one, nowMs);
        const text = readable(snapshot, `${one.host}: ${certificateText(one, nowMs)}`);
        return findingOf("certificate", code, text, one.problem !== undefined || code === "expired");
      }),
    ...(routes.length > 0 ? proxyFindings(snapshot) : []),
    ...routeRefusals(snapshot, hosts, only ? [only.id] : [...shares.keys()].map(({ id }) => id)),
    ...[...shares.values()].flatMap((share) => (only && share.service !== only ? [] : requestFindings(share, nowMs))),
  ];
  return wrongFirst(findings);
}

function shareText(route: HttpRoute, share: RouteShare): string {
  const { service, name, rules, backend } = share;
  const facts = [
    !usesTasks(share) && `service ${serviceName(service)}`,
    name && `route ${name}`,
    route.shares.length > 1 && `${percentOf(route, share)}%`,
    usesTasks(share) && backend && counted(backend.activeTasks, "active task"),
    ...protectionsOf(rules),
  ].filter(Boolean);
  const port = serviceRouting(service.spec)?.routes.find((one) => one.name === name)?.target?.port;
  const target = rules?.denies ? "403" : destinationText(rules) || `${serviceName(service)}${port ? `:${port}` : ""}`;
  return `${target}${facts.length > 0 ? ` (${facts.join(", ")})` : ""}`;
}

function certificateText(certificate: CertificateStatus, nowMs: number): string {
  const { issuer, notAfter, nextAttempt, problem } = certificate;
  const state = certificateState(certificate, nowMs);
  if (state === "missing") return problem ? "none" : "one is being obtained";
  const secret = secretOf(certificate);
  const from = secret === undefined ? `issued by ${issuer}` : `from secret ${secret}`;
  const leftMs = timestampMs(notAfter) - nowMs;
  if (state === "expired") return `${from}, expired ${lifetimeText(-leftMs)} ago`;
  const waitMs = timestampMs(nextAttempt) - nowMs;
  const renewal = waitMs > 0 ? `, to be renewed in ${lifetimeText(waitMs)}` : ", being renewed";
  return `${from}, expires in ${lifetimeText(leftMs)}${nextAttempt && !problem ? renewal : ""}`;
}

function proxyFindings(snapshot: ClusterSnapshot): readonly SourceFinding[] {
  const { state, proxies } = routesOf(snapshot);
  if (state === "unknown") return [];
  if (state === "off") return [findingOf("proxy", "off", "the HTTPS proxy is not enabled", true)];
  const all = [...proxies.values()];
  const failing = all.filter(({ nodeId, problem }) => problem !== "" || isDown(snapshot.nodes.get(nodeId)));
  const names = (some: typeof all) => nameList(some.map(({ nodeId }) => hostOf(snapshot, nodeId)));
  const current = all.filter((one) => one.isCurrent && !failing.includes(one));
  const text = `${current.length} of ${all.length} up to date${current.length > 0 ? `: ${names(current)}` : ""}`;
  const isWrong = failing.length > 0 || all.length === 0;
  return [findingOf("proxy", "proxies", failing.length > 0 ? say`${text}; not ${names(failing)}` : text, isWrong)];
}

function requestFindings({ service, backend }: RouteShare, nowMs: number): readonly SourceFinding[] {
  const counts = backend?.lastMinute;
  if (!backend || !counts) return [];
  const { requests, clientErrors, serverErrors } = counts;
  const errors = requests > 0 ? `, ${clientErrors} with status 4xx, ${serverErrors} with 5xx` : "";
  const unanswered = backend.lastMinuteOutcomes?.unanswered;
  const left = unanswered ? `, ${unanswered} without an answer` : "";
  const name = serviceName(service);
  const message = say`${name}: ${counted(requests, "request")} in the last minute${errors}${left}`;
  const minute = findingOf("proxy", "last-minute", message, byLastMinute(backend) !== undefined);
  const { failures } = backend;
  if (!failures) return [minute];
  return [minute, findingOf("proxy", "streak", say`${name}: ${streakText(failures, nowMs)}`, failures.isOutage)];
}

export function nodeProxyFindings(snapshot: ClusterSnapshot, nodeId: string): readonly SourceFinding[] {
  const proxy = routesOf(snapshot).proxies.get(nodeId);
  if (!proxy) return [];
  const { version, problem, isCurrent } = proxy;
  const program = version ? `HAProxy ${version}` : "HAProxy";
  const text =
    problem || (isCurrent ? `${program} serves the current routes` : `${program} is getting the current routes`);
  return [findingOf("proxy", "node", readable(snapshot, text), problem !== ""), ...nodeRefusals(snapshot, nodeId)];
}
