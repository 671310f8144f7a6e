/** The view of the ingress. Only the list of the route's `tab` is sent. These functions are pure. */

import { CertificateCause, type CertificateStatus, type RequestCounts } from "../../api/generated/tswarm/v1/ingress.js";
import { timestampMs } from "../../api/time.js";
import { isDown } from "../../diagnosis/facts.js";
import { deadLogin } from "../../diagnosis/ingress/access-problems.js";
import { certificateFault } from "../../diagnosis/ingress/certificate-problems.js";
import { judgeRequests } from "../../diagnosis/ingress/failing-requests.js";
import { proxyRecordsOf } from "../../diagnosis/ingress/refusal-findings.js";
import {
  type HttpRoute,
  INGRESS_UNKNOWN,
  isClosed,
  lacksTasks,
  percentOf,
  type Routes,
  routesOf,
  siteName,
  usesTasks,
} from "../../diagnosis/ingress/routes.js";
import { rulesOf } from "../../diagnosis/kinds.js";
import { ENABLE_INGRESS, shownTaskName } from "../../diagnosis/wording.js";
import { answerText, fails } from "../../model/ingress/check-results.js";
import { certificateState, secretOf } from "../../model/ingress/host-certificate.js";
import { NO_COUNTS } from "../../model/ingress/request-outcomes.js";
import { destinationText, protectionsOf } from "../../operations/ingress/rule-text.js";
import { byName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Route } from "../protocol.js";
import { routeCheckStatus, routeResults, SERVING } from "./check-status.js";
import { cut, nodeReference, type Reference, serviceReference } from "./objects.js";
import { mapPage, type Page, pageOf, searchOf } from "./paging.js";
import { type Assessment, assess, type ProblemRow, problemRow } from "./problems.js";
import { type RouteLink, routeLink, searchedRoutes } from "./route-links.js";
import { byUrgency, needsAttention, type Share, type Status } from "./tone.js";
import type { View } from "./view.js";

const MAX_PROBLEMS = 3;
/** The limit on the services of one route that are listed. */
const MAX_SHARES = 10;

export interface IngressData {
  readonly state: Routes["state"];
  /** What to know while it is not on: the command that enables it, or why its state is unknown. */
  readonly advice: string;
  readonly problems: readonly ProblemRow[];
  readonly moreProblems: number;
  readonly routes: Share;
  readonly certificates: Share;
  readonly proxies: Share;
  /** Of all services. */
  readonly lastMinute: RequestCounts;
}

export interface ShareRow extends Reference {
  /** Undefined for a route of one service. */
  readonly percent: number | undefined;
  /** The name of the service's route, what protects it, and its redirect or upstream; absent without any. */
  readonly details?: readonly string[];
  /** These are of the service as a whole, and undefined unless the ingress is on. */
  readonly activeTasks: number | undefined;
  readonly lastMinute: RequestCounts | undefined;
  readonly total: RequestCounts | undefined;
}

export interface RouteRow extends RouteLink {
  readonly status: Status;
  /** The answer of a task that fails its check; empty when none does. */
  readonly answer: string;
  readonly isPlain: boolean;
  readonly shares: readonly ShareRow[];
  readonly moreShares: number;
}

export interface CertificateRow {
  readonly host: string;
  readonly status: Status;
  readonly source: string;
  readonly issuer: string;
  /** Each is 0 where there is none. */
  readonly expiresMs: number;
  readonly nextAttemptMs: number;
  /** What is wrong and what helps; empty when nothing is. */
  readonly problem: string;
}

export interface ProxyRow extends Reference {
  readonly status: Status;
  readonly version: string;
  readonly problem: string;
}

const CAUSES: Readonly<Partial<Record<CertificateCause, string>>> = {
  [CertificateCause.CERTIFICATE_NO_ADDRESS]: "No DNS record",
  [CertificateCause.CERTIFICATE_POINTS_ELSEWHERE]: "DNS points elsewhere",
  [CertificateCause.CERTIFICATE_PORT_CLOSED]: "Port 80 closed",
  [CertificateCause.CERTIFICATE_RATE_LIMITED]: "Rate limit",
  [CertificateCause.CERTIFICATE_CA_UNREACHABLE]: "CA unreachable",
  [CertificateCause.CERTIFICATE_REFUSED]: "Refused by the CA",
  [CertificateCause.CERTIFICATE_NO_PROXY]: "No proxy",
  [CertificateCause.CERTIFICATE_BAD_SECRET]: "Bad secret",
  [CertificateCause.CERTIFICATE_DNS_CHALLENGE]: "DNS challenge",
};

export function ingressData({ snapshot, problems }: Assessment, nowMs: number): IngressData {
  const { state, all, byService, certificates, proxies } = routesOf(snapshot);
  const own = problems.filter((problem) => rulesOf(problem).area === "ingress" && problem.kind !== "ingress-off");
  const counts = [...byService].map(
    ([id, [route]]) => route?.shares.find(({ service }) => service.id === id)?.backend?.lastMinute ?? NO_COUNTS,
  );
  const sum = (field: keyof RequestCounts) => counts.reduce((total, one) => total + one[field], 0);
  const valid = [...certificates.values()].filter((one) => certificateState(one, nowMs) === "valid");
  return {
    state,
    advice: { on: "", off: ENABLE_INGRESS, unknown: INGRESS_UNKNOWN }[state],
    problems: own.slice(0, MAX_PROBLEMS).map(problemRow),
    moreProblems: Math.max(0, own.length - MAX_PROBLEMS),
    routes: { good: all.filter((route) => routeStatus(snapshot, route, nowMs).tone === "ok").length, all: all.length },
    certificates: { good: valid.length, all: certificates.size },
    proxies: { good: [...proxies.values()].filter(({ isCurrent }) => isCurrent).length, all: proxies.size },
    lastMinute: { requests: sum("requests"), clientErrors: sum("clientErrors"), serverErrors: sum("serverErrors") },
  };
}

export function routeStatus(snapshot: ClusterSnapshot, route: HttpRoute, nowMs: number): Status {
  const { state, certificates, proxies } = routesOf(snapshot);
  if (state !== "on") return { tone: "idle", text: state === "off" ? "Not served" : "Unknown" };
  if (![...proxies.values()].some(({ version, isCurrent }) => isCurrent || version !== "")) {
    return { tone: "error", text: "No proxy" };
  }
  const certificate = certificates.get(route.host);
  if (certificate && certificateState(certificate, nowMs) !== "valid") {
    return certificate.problem || certificate.notAfter
      ? { tone: "error", text: "No certificate" }
      : { tone: "busy", text: "Getting certificate" };
  }
  if (isClosed(route)) return { tone: "error", text: "Closed" };
  if (lacksTasks(route)) return { tone: "error", text: "No active task" };
  if (route.shares.some((share) => deadLogin(snapshot, share))) return { tone: "error", text: "No login service" };
  if (route.shares.every(({ rules }) => rules?.denies)) return { tone: "ok", text: "Denied" };
  const failing = route.shares.flatMap(
    ({ service, backend }) => judgeRequests({ snapshot, service, nowMs }, backend) ?? [],
  );
  const worst = failing.find(({ level }) => level === "error") ?? failing[0];
  const checked = routeCheckStatus(routeResults(snapshot, route));
  if (worst && checked?.tone !== "error")
    return { tone: worst.level, text: worst.isUnanswered ? "No answer" : "Server errors" };
  const answers = route.shares.some(({ rules, backend }) => rules?.redirect || backend?.lastMinuteOutcomes?.successes);
  const status = checked ?? (answers ? SERVING : { tone: "ok", text: "Routed" });
  const isCutOff = proxyRecordsOf(snapshot).some((one) => one.refusedSenders?.senders.some(({ isOutage }) => isOutage));
  return status.tone === "ok" && isCutOff ? { tone: "error", text: "Sender refused" } : status;
}

export function failedAnswer(snapshot: ClusterSnapshot, route: HttpRoute): string {
  const results = routeResults(snapshot, route);
  const [first, ...others] = results.filter(fails);
  const count = others.length > 0 ? `; ${others.length + 1} of ${results.length} tasks fail` : "";
  return first ? cut(`${shownTaskName(snapshot, first.task)} ${answerText(first)}${count}`) : "";
}

/** Puts the rows with problems first. The others keep their order, so that they stay in place while they change. */
function problemsFirst<Row extends { readonly status: Status }>(rows: readonly Row[]): readonly Row[] {
  const tone = ({ status }: Row) => (needsAttention(status.tone) ? status.tone : "ok");
  return rows.toSorted((a, b) => byUrgency(tone(a), tone(b)));
}

export function routeRows(snapshot: ClusterSnapshot, query: Route, nowMs: number): Page<RouteRow> {
  const routes = routesOf(snapshot);
  const matches = searchOf(query);
  const asked = searchedRoutes(routes, query);
  const found = routes.all
    .map((route) => ({ route, status: routeStatus(snapshot, route, nowMs) }))
    .filter(
      ({ route, status }) =>
        asked.includes(route) ||
        matches(() => [siteName(route), status.text, ...route.shares.map(({ service }) => serviceName(service))]),
    );
  return mapPage(pageOf(problemsFirst(found), query), ({ route, status }) => ({
    ...routeLink(route),
    status,
    answer: failedAnswer(snapshot, route),
    isPlain: route.isPlain,
    shares: route.shares.slice(0, MAX_SHARES).map((share) => ({
      ...serviceReference(share.service),
      percent: route.shares.length > 1 ? percentOf(route, share) : undefined,
      ...detailsOf(share),
      activeTasks: usesTasks(share) ? share.backend?.activeTasks : undefined,
      lastMinute: share.backend?.lastMinute,
      total: share.backend?.counts,
    })),
    moreShares: Math.max(0, route.shares.length - MAX_SHARES),
  }));
}

function detailsOf({ name, rules }: HttpRoute["shares"][number]): Pick<ShareRow, "details"> {
  const details = [name && `route ${name}`, ...protectionsOf(rules), cut(destinationText(rules))].filter(Boolean);
  return details.length > 0 ? { details } : {};
}

export function certificateRows(snapshot: ClusterSnapshot, query: Route, nowMs: number): Page<CertificateRow> {
  const routes = routesOf(snapshot);
  const matches = searchOf(query);
  const asked = searchedRoutes(routes, query);
  const rows = [...routes.certificates.values()]
    .map((certificate) => certificateRow(snapshot, certificate, nowMs))
    .filter(
      ({ host, status, source, issuer }) =>
        asked.some((route) => route.host === host) || matches(() => [host, status.text, source, issuer]),
    );
  return pageOf(problemsFirst(rows.sort((a, b) => byName(a.host, b.host))), query);
}

function certificateRow(snapshot: ClusterSnapshot, certificate: CertificateStatus, nowMs: number): CertificateRow {
  const { host, source, issuer, notAfter, nextAttempt, problem } = certificate;
  const fault = certificateFault(snapshot, certificate, nowMs)?.problem;
  const state = certificateState(certificate, nowMs);
  const calm: Status = state === "valid" ? { tone: "ok", text: "Valid" } : { tone: "busy", text: "Being obtained" };
  const faults = {
    valid: problem ? "Not renewed" : "Expires soon",
    missing: (problem && CAUSES[problem.cause]) ?? "Missing",
    expired: "Expired",
  };
  const secret = secretOf(certificate);
  return {
    host,
    status: fault ? { tone: fault.severity, text: faults[state] } : calm,
    source: secret === undefined ? (source === "acme" ? "ACME" : "Private CA") : `Secret ${secret}`,
    issuer: cut(issuer),
    expiresMs: timestampMs(notAfter),
    nextAttemptMs: timestampMs(nextAttempt),
    problem: cut(fault?.cause ?? ""),
  };
}

export function proxyRows(snapshot: ClusterSnapshot, query: Route): Page<ProxyRow> {
  const matches = searchOf(query);
  const rows = [...routesOf(snapshot).proxies.values()].map(({ nodeId, isCurrent, version, problem }): ProxyRow => {
    const calm: Status = isCurrent ? { tone: "ok", text: "Up to date" } : { tone: "busy", text: "Updating" };
    const fault: Status = { tone: "error", text: isDown(snapshot.nodes.get(nodeId)) ? "Node down" : "Failing" };
    const texts = { version: cut(version), problem: cut(problem) };
    return { ...nodeReference(snapshot, nodeId), status: problem ? fault : calm, ...texts };
  });
  const found = rows.filter(({ name, status, version }) => matches(() => [name, status.text, version]));
  return pageOf(problemsFirst(found), query);
}

export const ingressView: View = (route) => ({
  ingress: { compute: (context) => ingressData(assess(context), context.now()) },
  ...(route.tab === "certificates"
    ? { certificates: { compute: ({ snapshot, now }) => certificateRows(snapshot(), route, now()) } }
    : route.tab === "proxies"
      ? { proxies: { compute: ({ snapshot }) => proxyRows(snapshot(), route) } }
      : { routes: { compute: ({ snapshot, now }) => routeRows(snapshot(), route, now()) } }),
});
