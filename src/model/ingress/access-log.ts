/** The lines of the HTTPS proxy's access log, and the causes for which the proxy answers a request itself. This module is pure. */
import type { AccessLogFilter } from "../../api/generated/tswarm/v1/access_log.js";

/** The folder of the access log in a node's state directory. */
export const ACCESS_LOG_FOLDER = "access-log";
/** The limit on the counts that a node reports. */
export const MAX_REFUSAL_COUNTS = 200;
/** The limit on the addresses that a node watches for faults of the PROXY protocol. */
export const MAX_REFUSED_SENDERS = 32;

/** The causes that are counted, each with the words that follow its number. */
export const REFUSALS = {
  // HAProxy's parser does not say which of these it was.
  "unreadable-request": "malformed or with too large or too many headers",
  "request-timeout": "sent too slowly",
  "tls-handshake": "whose TLS handshake failed",
  "proxy-header": "without a valid header of the PROXY protocol",
  "redirect-loop": "redirected to HTTPS behind a proxy that is not trusted",
  "ambiguous-path": "with an ambiguous path",
  "no-route": "without a route",
  forbidden: "not allowed (403)",
  unauthorized: "without a valid password (401)",
  "login-required": "turned away by the login service",
  "rate-limited": "over the rate limit (429)",
  "login-unavailable": "whose login could not be checked",
  "route-closed": "to a closed route",
  "no-task": "without a task",
  "no-connection": "that got no connection",
  "no-response": "that got no response",
  "connection-closed": "whose task closed a reused connection",
  "response-timeout": "that got no response in time",
  "invalid-response": "with an invalid or too large response",
  "proxy-error": "that failed in the HTTPS proxy",
} as const;

export type Refusal = keyof typeof REFUSALS;
/** Why a response is not a task's. "answered" stands for challenges of certificates and for preflights. */
export type Cause = Refusal | "redirect" | "answered" | "client-left";

export function isRefusal(cause: string): cause is Refusal {
  return Object.hasOwn(REFUSALS, cause);
}

/** A text that is not known is empty. */
export interface RequestLine {
  /** When the request ended. */
  readonly time: string;
  readonly node: string;
  readonly client: string;
  readonly host: string;
  readonly method: string;
  readonly path: string;
  /** 0 when the client left before the response. */
  readonly status: number;
  readonly bytes: number;
  readonly durationMs: number;
  readonly userAgent: string;
  readonly referer: string;
  readonly service: string;
  readonly task: string;
  readonly cause: Cause | "";
}

/** Stands where lines are missing. */
export interface GapLine {
  readonly time: string;
  readonly node: string;
  readonly warning: string;
}

export type AccessLine = RequestLine | GapLine;

/** Every line begins with its time, and these texts sort as the times do. */
export function timeOfLine(line: string): string {
  return line.slice('{"time":"'.length, '{"time":"2026-01-31T12:00:00.000Z'.length);
}

/** @returns undefined for a damaged line, as a power failure may leave one */
export function parseLine(text: string): AccessLine | undefined {
  try {
    const line = JSON.parse(text) as Partial<RequestLine & GapLine> | null;
    const texts = line?.warning === undefined ? [line?.client, line?.host, line?.path] : [line.warning];
    return texts.every((one) => typeof one === "string") ? (line as AccessLine) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the name in a Host header. */
export function hostName(header: string): string {
  return header.replace(/\.?(:\d+)?$/, "").toLowerCase();
}

/** Returns the wildcard that stands for a name. */
export function wildcardOf(name: string): string {
  return name.replace(/^[^.]+/, "*");
}

export function matches(line: RequestLine, filter: AccessLogFilter): boolean {
  const has = (list: readonly string[], test: (one: string) => boolean) => list.length === 0 || list.some(test);
  return (
    has(filter.hosts, (host) => host === hostName(line.host) || host === wildcardOf(hostName(line.host))) &&
    has(filter.services, (service) => service === line.service) &&
    has(filter.clients, (client) => client === line.client) &&
    has(filter.statuses, (status) => status === `${line.status}` || status === `${Math.floor(line.status / 100)}xx`) &&
    has(filter.paths, (path) => line.path.startsWith(path)) &&
    (!filter.isRefused || isRefusal(line.cause))
  );
}
