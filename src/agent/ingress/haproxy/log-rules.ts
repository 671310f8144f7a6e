/**
 * Writes the rules by which HAProxy tells the agent of requests, and reads what it sends. This module is pure.
 *
 * A datagram has the time in milliseconds, an outcome that many requests share, and then members of a JSON object, which the agent copies unread:
 * `1767225600000 200|--||SERVICE|SERVER|BACKEND|TRIAL "client":"…",…`. Without an access log only server errors and the requests that no task
 * has answered are sent, with fewer members.
 */

import type { AccessLogConfig } from "../../../api/generated/tswarm/v1/access_log.js";
import { type Cause, isRefusal } from "../../../model/ingress/access-log.js";
import { LOCAL_CLIENT, TRIAL_USER_AGENT } from "../../../model/ingress/route-urls.js";
import { errorLogRules } from "./failed-connections.js";
import { HELD } from "./hold.js";
import type { Paths } from "./paths.js";
import { isFallback } from "./servers.js";

export interface LogSettings {
  /** The agent's UDP port on loopback. */
  readonly port: number;
  readonly detail: "refusals" | "paths" | "queries";
}

export interface Outcome {
  /** For a client that has left, HAProxy makes up 400 or 503, or has -1. */
  readonly status: number;
  readonly cause: Cause | "";
  readonly serviceId: string;
  readonly taskId: string;
  /** Whether the node has sent the request itself, at the end of a deployment. */
  readonly isTrial?: boolean;
  /** Whether it has ended while it waited for the next task of its service. */
  readonly wasHeld?: boolean;
}

/** It holds all fields at their limits, even if JSON takes six bytes for each of theirs. */
export const MAX_DATAGRAM_BYTES = 16_384;
/** How the members of a datagram for the access log begin. */
export const WHOLE_LINE = '"client"';

export function logSettings(port: number | undefined, config: AccessLogConfig | undefined): LogSettings | undefined {
  return port === undefined
    ? undefined
    : { port, detail: config ? (config.hasQueries ? "queries" : "paths") : "refusals" };
}

/** These must precede the rules that may end a request. */
export function logRules(paths: Paths, log: LogSettings | undefined): string {
  if (!log) return "";
  const service = `%[be_name,map_str(${paths.maps.services})]`;
  const head = `%[date(0,ms)] %ST|%ts|%[var(txn.refusal)]|${service}|%s|%[be_name]|%[var(txn.trial)]`;
  const text = (name: string, sample: string) => `"${name}":%{+Q}[${sample},json]`;
  const host = text("host", "capture.req.hdr(0)");
  const hasQueries = log.detail === "queries";
  const members = [
    text("client", "var(sess.client),concat(|,txn.client),word(-1,|)"),
    host,
    text("method", "var(txn.log_method),bytes(0,32)"),
    text("path", "var(txn.log_path)"),
    '"status":%ST,"bytes":%B,"durationMs":%Ta',
    text("userAgent", "capture.req.hdr(1)"),
    text("referer", `capture.req.hdr(2)${hasQueries ? "" : ",field(1,?#)"}`),
  ];
  const few = `${host},"method":%{+Q,+E}HM,"path":%{+Q,+E}HPO,"durationMs":%Ta`;
  const format = `${head} ${log.detail === "refusals" ? few : members.join(",")}`;
  const rules = [
    `log 127.0.0.1:${log.port} len ${MAX_DATAGRAM_BYTES} format raw local0`,
    "capture request header host len 260",
    `log-format '${format}'`,
    ...errorLogRules(format),
    `http-request set-var(txn.trial) int(1) if { src ${LOCAL_CLIENT} } { req.fhdr(user-agent) -m str ${TRIAL_USER_AGENT} }`,
    ...(log.detail === "refusals"
      ? ["http-response set-log-level silent if { status lt 500 }"]
      : [
          "capture request header user-agent len 400",
          "capture request header referer len 600",
          "http-request set-var(txn.log_method) method,concat()",
          `http-request set-var(txn.log_path) ${hasQueries ? "pathq" : "path"},bytes(0,1200)`,
        ]),
  ];
  return rules.map((rule) => `  ${rule}\n`).join("");
}

const BY_STATUS: Readonly<Record<string, Cause>> = {
  400: "ambiguous-path",
  401: "unauthorized",
  403: "forbidden",
  404: "no-route",
  408: "request-timeout",
  429: "rate-limited",
  503: "route-closed",
};

/** @returns undefined for a health check, and for a request that was passed on to the current worker, which reports it too */
export function parseOutcome(text: string): Outcome | undefined {
  const [status = "", state = "", named = "", service = "", server = "", backend = "", trial] = text.split("|");
  if (named === "health" || backend.startsWith("successor-")) return undefined;
  if (backend.startsWith(HELD)) return heldOutcome(state, named.slice(HELD.length));
  const serviceId = /^\w+$/.test(service) ? service : "";
  const taskId = /^(\w+):/.exec(server)?.[1] ?? "";
  // A request that the parser refuses has not even the frontend for its backend.
  const isUnread = backend === "-" && state === "PR";
  const cause = isRefusal(named) ? named : isUnread ? "unreadable-request" : causeOf(Number(status), state, server);
  if (isFallback(backend) && status === "503" && (cause === "" || cause === "route-closed"))
    return { status: 503, cause: "no-task", serviceId, taskId: "" };
  return { status: Number(status), cause, serviceId, taskId, ...(trial === "1" && { isTrial: true }) };
}

/** @returns undefined for a request that has passed its gate */
function heldOutcome([who, phase]: string, service: string): Outcome | undefined {
  if (phase !== "C" && phase !== "Q") return undefined;
  const serviceId = /^\w+$/.test(service) ? service : "";
  return { status: 503, cause: who === "C" ? "client-left" : "no-task", serviceId, taskId: "", wasHeld: true };
}

/** @param state who ended the request and in which phase: see "Session state at disconnection" in HAProxy's manual */
function causeOf(status: number, [who, phase]: string, server: string): Cause | "" {
  const hasResponse = phase === "-" || phase === "D" || phase === "L";
  if (who === "c" && status === 408) return "request-timeout";
  // When a client resets its connection or stream, HAProxy 3.0 logs the phase of a response, and the status 400.
  if (who === "C" || who === "c") return hasResponse && status > 0 && status !== 400 ? "" : "client-left";
  if (hasResponse && status > 0) return "";
  if (who === "I" || who === "R") return "proxy-error";
  if (phase === "C" || phase === "Q") return server.startsWith("<") ? "no-task" : "no-connection";
  if (who === "P" && status === 502) return "invalid-response";
  if (who === "s") return "response-timeout";
  if (who !== "P" && who !== "L") return "no-response";
  if (status < 400) return status < 300 ? "answered" : "redirect";
  return BY_STATUS[status] ?? (status < 500 ? "unreadable-request" : "proxy-error");
}
