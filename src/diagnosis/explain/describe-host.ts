/** Describes a host name of the HTTPS proxy for `tsctl why`: its routes, certificate, proxies and tasks. It is pure. */

import { certificateState } from "../../model/ingress/host-certificate.js";
import { HTTP_HOST_LABEL, HTTP_PATH_LABEL, serviceRouting } from "../../model/ingress/http-routes.js";
import { barePath, matchOf } from "../../model/ingress/route-paths.js";
import { counted } from "../../model/text/format.js";
import { NotFoundError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { byName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { routeFindings } from "../ingress/ingress-findings.js";
import { ingressProblems } from "../ingress/ingress-problems.js";
import { routeProblems } from "../ingress/route-problems.js";
import {
  claimsOf,
  type HttpRoute,
  isClosed,
  lacksTasks,
  parseSite,
  routesOf,
  routesOfHost,
  routesOfSite,
  type Site,
  servicesOf,
  siteName,
  usesTasks,
} from "../ingress/routes.js";
import { updateService } from "../next-step.js";
import { nodeDiagnosis } from "../nodes/node-problems.js";
import type { Problem, ProblemKind } from "../problem.js";
import { diagnoseService } from "../services/service-problems.js";
import { MAX_ALIKE, namedSubject, tsctl } from "../wording.js";
import type { Description } from "./description.js";
import { sortAndLimit } from "./object-findings.js";

/** The limit on the services whose problems the page of a host shows. */
const MAX_SERVICES = 10;
/** The limit on the other paths of a host that the page of an address without a route shows. */
const MAX_PATHS = 5;

/** @param name a host name, which a path may follow @throws NotFoundError when it is none */
export function describeHost(snapshot: ClusterSnapshot, name: string, nowMs: number): Description {
  const site = parseSite(name);
  if (!site) throw new NotFoundError(`no such host: ${name}`);
  const all = routesOf(snapshot);
  const routes = routesOfSite(all, site);
  const subject = { kind: "host", id: name, name } as const;
  if (routes.length === 0) {
    const others = routesOfHost(all, site.host);
    const problem = unrouted(snapshot, site, others);
    const findings = sortAndLimit(routeFindings(snapshot, others, nowMs));
    return { subject, summary: problem.summary, problems: [problem], findings, isChanging: false };
  }
  const services = servicesOf(routes);
  const diagnoses = services.slice(0, MAX_SERVICES).map((service) => {
    const serviceCase = { snapshot, service, nowMs };
    const diagnosis = diagnoseService(serviceCase);
    return [...diagnosis.problems.map(({ problem }) => problem), ...routeProblems(serviceCase, diagnosis)];
  });
  const certificate = all.certificates.get(routes[0]!.host);
  const hasCertificate = !certificate || certificateState(certificate, nowMs) === "valid";
  const isServed = !routes.some(lacksTasks);
  const serviceId = services.length === 1 ? services[0]!.id : undefined;
  return {
    subject,
    summary: summaryOf(routes, all.state === "on", hasCertificate),
    problems: [
      ...routeWayProblems(snapshot, routes, nowMs),
      ...diagnoses.flat(),
      ...rivalClaims(snapshot, routes, nowMs),
      ...proxyNodeProblems(snapshot, "node-path", nowMs),
      ...deadProxies(snapshot, nowMs),
    ],
    findings: sortAndLimit(routeFindings(snapshot, routes, nowMs)),
    isChanging: all.state === "on" && !(hasCertificate && isServed),
    historyOf: serviceId === undefined ? undefined : { serviceId },
  };
}

/** Lists what is wrong on the way of requests to some routes: with the ingress, their certificates, and the proxy nodes. */
export function routeWayProblems(
  snapshot: ClusterSnapshot,
  routes: readonly HttpRoute[],
  nowMs: number,
): readonly Problem[] {
  if (routes.length === 0) return [];
  return [...proxyNodeProblems(snapshot, "node-proxy", nowMs), ...ingressProblems(snapshot, routes, nowMs)];
}

function proxyNodeProblems(snapshot: ClusterSnapshot, wanted: ProblemKind, nowMs: number): readonly Problem[] {
  return [...routesOf(snapshot).proxies.keys()]
    .flatMap((id) => snapshot.nodes.get(id) ?? [])
    .flatMap(nodeDiagnosis(snapshot, nowMs))
    .flatMap((problem) => (problem.kind === wanted ? problem : []))
    .slice(0, MAX_ALIKE);
}

/** Whether clients still go to a node that is down depends on DNS or a load balancer in front, of which the cluster knows nothing. */
function deadProxies(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return proxyNodeProblems(snapshot, "node-down", nowMs).map((problem) => ({
    ...problem,
    severity: "warning",
    summary: `${problem.summary}, so requests that clients send to this node may fail`,
  }));
}

/** Finds the services that claim one of these routes without getting it, which explains why another one answers. */
function rivalClaims(snapshot: ClusterSnapshot, routes: readonly HttpRoute[], nowMs: number): readonly Problem[] {
  const names = new Set(routes.map(siteName));
  const holders = servicesOf(routes);
  return [...snapshot.services.values()]
    .filter((service) => {
      const routing = serviceRouting(service.spec);
      return (
        routing &&
        !holders.includes(service) &&
        routing.routes.flatMap(claimsOf).some((claim) => names.has(siteName(claim)))
      );
    })
    .slice(0, MAX_SERVICES)
    .map((service) => ({ snapshot, service, nowMs }))
    .flatMap((serviceCase) => routeProblems(serviceCase, diagnoseService(serviceCase)));
}

function summaryOf(routes: readonly HttpRoute[], isOn: boolean, hasCertificate: boolean): string {
  const all = routes.flatMap((route) => route.shares);
  if (all.every(({ rules }) => rules?.denies)) return `denied by ${nameList(servicesOf(routes).map(serviceName))}`;
  const targets = all
    .filter(({ rules }) => !rules?.denies)
    .map(({ service, rules }) => rules?.redirect?.location ?? rules?.upstream?.url ?? serviceName(service));
  const routed = `${all.every(({ rules }) => rules?.redirect ?? rules?.denies) ? "redirected" : "routed"} to ${nameList([...new Set(targets)])}`;
  if (!isOn) return routed;
  if (routes.every(isClosed)) return `${routed}, but closed`;
  if (!all.some(usesTasks)) return hasCertificate ? routed : `${routed}, with no valid certificate`;
  const shares = all.filter((share) => share.weight > 0 && usesTasks(share));
  const active = new Map(shares.map(({ service, backend }) => [service, backend?.activeTasks ?? 0]));
  const tasks = [...active.values()].reduce((sum, count) => sum + count, 0);
  return `${routed}, with ${counted(tasks, "active task")}${hasCertificate ? "" : " and no valid certificate"}`;
}

/** Gives each route a clause, and so a line of the page. @param asked the path that none of them matches */
function pathClauses(routes: readonly HttpRoute[], asked: string): string {
  const sorted = routes.toSorted((a, b) => byName(a.path, b.path));
  const clauses = sorted.slice(0, MAX_PATHS).map((route) => {
    const path = barePath(route.path);
    const matched = {
      segments: `${path} and the paths below it`,
      exact: `the exact path ${path}`,
      "starts-with": `all paths that begin with ${path}`,
    }[matchOf(route.path)];
    const names = servicesOf([route]).map(serviceName);
    const owners = names.length === 1 ? `service ${names[0]} has` : `services ${nameList(names)} have`;
    return `${owners} a route for ${matched}`;
  });
  const left = routes.length - clauses.length;
  if (left > 0) clauses.push(`the host has ${counted(left, "more route")}`);
  if (asked !== "" && routes.some(({ path }) => barePath(path) === `${asked}/`))
    clauses.push(`the path ${asked} does not match ${asked}/, because the final slash is missing`);
  return clauses.join("; ");
}

/** @param others the routes of the same host */
function unrouted(snapshot: ClusterSnapshot, { host, path }: Site, others: readonly HttpRoute[]): Problem {
  const off = routesOf(snapshot).state === "off" ? "; the HTTPS proxy is not enabled either" : "";
  const about = { key: `ingress/unrouted/${host}`, subject: namedSubject("host", host + path) };
  const why =
    others.length > 0
      ? {
          cause: `${host} has routes only for other paths; ${pathClauses(others, path)}; the label ${HTTP_PATH_LABEL} sets the paths that a service serves${off}`,
          command: tsctl("service inspect", serviceName(servicesOf(others)[0]!)),
        }
      : {
          cause: `no service has this name in its label ${HTTP_HOST_LABEL}; in a Compose file, that label belongs below deploy.labels${off}`,
          command: updateService("SERVICE", "--http-port", "PORT", "--http-host-add", host),
        };
  return {
    ...about,
    kind: "route-missing",
    severity: "error",
    summary: "no service has a route for this address",
    ...why,
  };
}
