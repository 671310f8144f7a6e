/** Turns the state of the ingress into the rows and the remarks of `tsctl ingress ls`. The module is pure. */
import type {
  BackendStatus,
  CertificateStatus,
  IngressStatus,
  ProxyRoute,
} from "../../api/generated/tswarm/v1/ingress.js";
import type { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";
import { humanDuration, lifetimeText, timestampMs } from "../../api/time.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { destinationText, protectionsOf } from "../../operations/ingress/rule-text.js";
import { nameList } from "../../operations/name-list.js";
import { timestampText } from "../render/time-ago.js";
import { problemLines } from "./wait.js";

/** One service of one route. */
export interface RouteRow {
  readonly route: ProxyRoute;
  readonly backend: BackendStatus;
  readonly weight: number;
  /** The name of the service's route; empty for the main one. */
  readonly name: string;
  readonly rules: RouteRules | undefined;
  /** Absent for plain HTTP, and possibly while the ingress is disabled. */
  readonly certificate: CertificateStatus | undefined;
}

export function routeRows({ routes, certificates }: IngressStatus): readonly RouteRow[] {
  const byHost = new Map(certificates.map((one) => [one.host, one]));
  return routes.flatMap(({ route, backends }) =>
    backends.map((backend, at) => {
      const { weight, route: name = "", rules } = route!.shares[at]!;
      return { route: route!, backend, weight, name, rules, certificate: byHost.get(route!.host) };
    }),
  );
}

export function routeText({ host, path }: ProxyRoute): string {
  return path === "/" ? host : host + path;
}

/** Names the service, with its part of the requests where it does not get all. */
export function serviceText({ route, backend, weight }: RouteRow): string {
  if (route.shares.length === 1 && weight > 0) return backend.serviceName;
  const total = route.shares.reduce((sum, share) => sum + share.weight, 0);
  return `${backend.serviceName} ${weight === 0 ? 0 : Number(((100 * weight) / total).toFixed(1))}%`;
}

/** Says what a route has beside its host, its path and its tasks: "admin: allow, basic-auth". */
export function detailsText({ name, rules }: RouteRow): string {
  const words = [...protectionsOf(rules), destinationText(rules)].filter(Boolean).join(", ");
  return name && words ? `${name}: ${words}` : name || words;
}

/** A redirect, an upstream and a denied route need no tasks. */
export function backendsText({ backend, rules }: RouteRow): string {
  return destinationText(rules) || rules?.denies ? "-" : String(backend.activeTasks);
}

/** Returns the source and the time that is left: "acme, 61 days". */
export function certificateText({ route, certificate }: RouteRow, nowMs: number): string {
  if (route.isPlain) return "none";
  if (!certificate) return "";
  const source = certificate.source.split(":", 1)[0];
  if (!certificate.notAfter) return `${source}, ${certificate.problem ? "missing" : "pending"}`;
  const leftMs = timestampMs(certificate.notAfter) - nowMs;
  if (leftMs <= 0) return `${source}, expired`;
  return `${source}, ${lifetimeText(leftMs)}`;
}

export function routeJson({ route, backend, weight, name, rules, certificate }: RouteRow): Record<string, unknown> {
  const { requests = 0, clientErrors = 0, serverErrors = 0 } = backend.counts ?? {};
  return {
    host: route.host,
    path: route.path,
    https: !route.isPlain,
    service: backend.serviceName,
    serviceId: backend.serviceId,
    weight,
    backends: backend.activeTasks,
    requests,
    clientErrors,
    serverErrors,
    certificate: certificate ? certificateJson(certificate) : null,
    ...(name && { name }),
    ...(rules && { protections: protectionsOf(rules) }),
    ...(rules?.closedBecause && { closedBecause: rules.closedBecause }),
    ...(rules?.redirect && { redirect: rules.redirect.location }),
    ...(rules?.upstream && { upstream: rules.upstream.url }),
  };
}

function certificateJson({ source, issuer, notBefore, notAfter, nextAttempt, problem }: CertificateStatus): object {
  return {
    source,
    issuer,
    notBefore: timestampText(notBefore),
    notAfter: timestampText(notAfter),
    nextAttempt: timestampText(nextAttempt),
    problem: problem?.text ?? "",
    remedy: problem?.remedy ?? "",
  };
}

/** Says why routes are not served, or not everywhere, and why certificates are missing or were not renewed. */
export function remarkLines(status: IngressStatus, nowMs: number): readonly string[] {
  const { settings, proxies, stopping, certificates, unmet } = status;
  const ofProxies = problemLines([...proxies, ...stopping]).map((line) => `HTTPS proxy on ${line}`);
  const ofServices = unmet.map(({ serviceName, text }) => `service ${serviceName}: ${text}`);
  if (!settings?.isEnabled) {
    const isWithoutAcme = certificates.length > 0 && certificates.every(({ source }) => source !== "acme");
    const email = settings?.email || isWithoutAcme ? "" : " --email ADDRESS";
    return [`the HTTPS proxy is disabled; run "tsctl ingress enable${email}"`, ...ofProxies, ...ofServices];
  }
  const noNode = proxies.length === 0 ? ['no node matches the constraints; see "tsctl ingress inspect"'] : [];
  // One cause, such as a CA that cannot be reached, often concerns all hosts.
  const hostsByText = new Map<string, string[]>();
  for (const one of certificates) {
    if (one.problem) getOrAdd(hostsByText, problemText(one, nowMs), () => []).push(one.host);
  }
  const ofHosts = [...hostsByText].map(([text, hosts]) => `${nameList(hosts)}: ${text}`);
  return [...noNode, ...ofProxies, ...ofServices, ...ofHosts];
}

function problemText({ source, notAfter, nextAttempt, problem }: CertificateStatus, nowMs: number): string {
  const what = !notAfter ? "no certificate: " : source.startsWith("secret:") ? "" : "not renewed: ";
  const waitMs = timestampMs(nextAttempt) - nowMs;
  const next = nextAttempt && waitMs > 0 ? ` (next attempt in ${humanDuration(waitMs)})` : "";
  return `${what}${problem?.text}${problem?.remedy ? `; ${problem.remedy}` : ""}${next}`;
}
