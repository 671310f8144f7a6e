/** Reads the service labels that route HTTP requests to a service. This module is pure. */

import { isIP } from "node:net";
import type { ServiceSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import type { HttpTarget } from "../api/generated/tswarm/v1/ingress.js";
import { attempt } from "../async/attempt.js";
import { type Label, oneOf, serviceLabel } from "./labels/label.js";
import { labelFaults, labelsAt, quoted } from "./labels/label-faults.js";
import { isJob } from "./service-spec.js";

export const HTTP_LABEL_PREFIX = "tswarm.http.";
export const HTTP_HOST_LABEL = "tswarm.http.host";
export const HTTP_PORT_LABEL = "tswarm.http.port";
export const HTTP_PATH_LABEL = "tswarm.http.path";
export const HTTP_PROTOCOL_LABEL = "tswarm.http.protocol";
export const HTTP_WEIGHT_LABEL = "tswarm.http.weight";
export const HTTP_CERTIFICATE_LABEL = "tswarm.http.certificate";

export const MAX_HOSTS = 100;
export const MAX_PATHS = 20;
export const MAX_WEIGHT = 100;
const MAX_HOST_LENGTH = 253;
const MAX_PATH_LENGTH = 200;
const DNS_LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
/** The unreserved characters of RFC 3986, none of which means anything to HAProxy. */
const PATH_SEGMENT = /^[A-Za-z0-9._~-]+$/;
const SOURCE = /^(?:acme|private|none|secret:[A-Za-z0-9][\w.-]{0,63})$/;

export const HTTP_LABELS: readonly Label[] = [
  serviceLabel(HTTP_HOST_LABEL, "the hosts that are routed to it", "names and wildcards, separated by commas"),
  serviceLabel(HTTP_PORT_LABEL, "the port on which its tasks listen", numberFrom(1, 65_535)),
  serviceLabel(HTTP_PATH_LABEL, "the paths that are routed to it; by default /", "prefixes, separated by commas"),
  serviceLabel(HTTP_PROTOCOL_LABEL, "what its tasks speak: h2c for gRPC; by default http", oneOf("http", "h2c")),
  serviceLabel(HTTP_WEIGHT_LABEL, "its part of a shared route; all that share it need one", numberFrom(0, MAX_WEIGHT)),
  serviceLabel(HTTP_CERTIFICATE_LABEL, "the source of certificates; by default acme", {
    form: "acme, private, secret:NAME or none",
    parse: (text) => SOURCE.test(text),
  }),
].map((label) => ({ ...label, reserves: /^tswarm\.http\./ }));

type Labels = Readonly<Record<string, string>>;

export type CertificateSource =
  | { readonly kind: "acme" | "private" | "none" }
  | { readonly kind: "secret"; readonly name: string };

/** A service has a route for each of its hosts with each of its paths. */
export interface HttpRouting {
  /** In lower case. */
  readonly hosts: readonly string[];
  /** Without a final slash, but for "/". */
  readonly paths: readonly string[];
  readonly target: HttpTarget;
  /** Absent for a service that shares no route. */
  readonly weight?: number;
  readonly certificate: CertificateSource;
}

/** The labels cannot be read. The message names the label, and says what to write. */
export class HttpLabelError extends Error {}

/** @returns undefined when there is none of the labels @throws HttpLabelError */
export function parseHttpRouting(labels: Labels): HttpRouting | undefined {
  const present = labelsAt("service", labels).filter(([, name]) => name.startsWith(HTTP_LABEL_PREFIX));
  if (present.length === 0) return undefined;
  const [fault] = labelFaults(present, [], HTTP_LABELS);
  if (fault) throw new HttpLabelError(fault.text);
  const hosts = listOf(HTTP_HOST_LABEL, required(labels, HTTP_HOST_LABEL, "shop.example.com"), MAX_HOSTS, parseHost);
  const port = Number(required(labels, HTTP_PORT_LABEL, "8000"));
  const weight = labels[HTTP_WEIGHT_LABEL];
  const certificate = parseCertificateSource(labels[HTTP_CERTIFICATE_LABEL] ?? "acme");
  const wildcard = hosts.find(isWildcard);
  if (wildcard !== undefined && certificate.kind === "acme") {
    const remedy = `set ${HTTP_CERTIFICATE_LABEL} to secret:NAME or private`;
    throw new HttpLabelError(`label ${HTTP_HOST_LABEL}: ACME cannot prove the wildcard ${wildcard} by HTTP: ${remedy}`);
  }
  return {
    hosts,
    paths: listOf(HTTP_PATH_LABEL, labels[HTTP_PATH_LABEL] ?? "/", MAX_PATHS, parsePath),
    target: { port, isH2c: labels[HTTP_PROTOCOL_LABEL] === "h2c" },
    ...(weight !== undefined && { weight: Number(weight) }),
    certificate,
  };
}

const ROUTINGS = new WeakMap<Labels, HttpRouting | undefined>();

/** Returns the routing that a service's labels ask for. Labels that cannot be read, which an earlier release may have stored, route nothing. */
export function httpRoutingOf(labels: Labels | undefined): HttpRouting | undefined {
  if (labels?.[HTTP_HOST_LABEL] === undefined) return undefined;
  if (!ROUTINGS.has(labels)) {
    const routing = attempt(() => parseHttpRouting(labels), HttpLabelError);
    ROUTINGS.set(labels, routing);
  }
  return ROUTINGS.get(labels);
}

/** Returns the routing of a service. A job has none, whatever labels an earlier release has stored. */
export function serviceRouting(spec: ServiceSpec | undefined): HttpRouting | undefined {
  return isJob(spec) ? undefined : httpRoutingOf(spec?.annotations?.labels);
}

export function hasSameHttpLabels(a: Labels = {}, b: Labels = {}): boolean {
  const names = a === b ? [] : [...Object.keys(a), ...Object.keys(b)];
  return names.every((name) => !name.startsWith(HTTP_LABEL_PREFIX) || a[name] === b[name]);
}

export function isWildcard(host: string): boolean {
  return host.startsWith("*.");
}

/** Returns the source as the label writes it. */
export function formatCertificateSource(source: CertificateSource): string {
  return source.kind === "secret" ? `secret:${source.name}` : source.kind;
}

function required(labels: Labels, label: string, example: string): string {
  const text = labels[label];
  if (text === undefined) throw new HttpLabelError(`label ${label} is missing: a route needs it, such as ${example}`);
  return text;
}

function listOf(label: string, text: string, limit: number, parse: (item: string) => string): readonly string[] {
  const items = text.split(",");
  if (items.length > limit)
    throw new HttpLabelError(`label ${label}: ${items.length} items, but the limit is ${limit}`);
  return [...new Set(items.map((item) => parse(item.trim())))];
}

/** @throws HttpLabelError */
export function parseHost(text: string): string {
  const refuse = (expected: string) => badValue(HTTP_HOST_LABEL, text, expected);
  if (/[^\0-\x7f]/.test(text)) throw refuse("ASCII: write an international name in Punycode (xn--…)");
  const host = text.toLowerCase().replace(/\.$/, "");
  // Browsers read a name that ends in a number as an address, even one such as 10.0.0.300.
  if (isIP(host) !== 0 || /(^|\.)\d+$/.test(host)) throw refuse("a host name: addresses cannot be routed");
  const parts = (isWildcard(host) ? host.slice(2) : host).split(".");
  if (host.length > MAX_HOST_LENGTH || !parts.every((part) => DNS_LABEL.test(part))) {
    throw refuse("a host name such as shop.example.com or *.example.com, without scheme, port or path");
  }
  return host;
}

/** @throws HttpLabelError */
export function parsePath(text: string): string {
  if (text === "/") return text;
  const path = text.replace(/\/$/, "");
  const [root, ...segments] = path.split("/");
  const isSegment = (segment: string) => PATH_SEGMENT.test(segment) && segment !== "." && segment !== "..";
  if (root !== "" || segments.length === 0 || !segments.every(isSegment) || path.length > MAX_PATH_LENGTH) {
    const form = `up to ${MAX_PATH_LENGTH} letters, digits and . _ ~ - /`;
    throw badValue(HTTP_PATH_LABEL, text, `a path prefix such as /api, of ${form}`);
  }
  return path;
}

function numberFrom(least: number, most: number): Partial<Label> {
  const parse = (text: string): boolean => /^\d{1,5}$/.test(text) && Number(text) >= least && Number(text) <= most;
  return { form: `a number from ${least} to ${most}`, parse };
}

function parseCertificateSource(text: string): CertificateSource {
  if (text === "acme" || text === "private" || text === "none") return { kind: text };
  return { kind: "secret", name: text.slice("secret:".length) };
}

function badValue(label: string, text: string, expected: string): HttpLabelError {
  return new HttpLabelError(`label ${label}: ${quoted(text)} is not ${expected}`);
}
