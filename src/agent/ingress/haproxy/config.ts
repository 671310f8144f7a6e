/** Writes HAProxy's configuration. It names no route, task or certificate: those are in maps and lists that change at run time. This module is pure. */

import { createHash } from "node:crypto";
import { REQUEST_HOLD_MS } from "../../../model/ingress/request-hold.js";
import { placeholderRule, proxyProtocolRules, type Scheme, SUCCESSOR_SOCKET } from "./connection-rules.js";
import { HaproxyError } from "./haproxy-error.js";
import { gateListener, holdSections } from "./hold.js";
import { type LogSettings, logRules } from "./log-rules.js";
import type { Paths } from "./paths.js";
import { CLOSED, requestRules, UNAVAILABLE } from "./request-rules.js";
import { accessSections } from "./rules/access-sections.js";

/** What HAProxy was given when it was started. */
export interface StartSettings {
  /** The numbers of its listening descriptors. */
  readonly listeners: Readonly<Record<Scheme, readonly number[]>>;
  /** Its hard RLIMIT_NOFILE. */
  readonly maxDescriptors: number;
  /** How long a request waits for a service that is between two tasks, if not for the usual time. */
  readonly holdMs?: number | undefined;
  /** Without it HAProxy reports no request. */
  readonly log?: LogSettings | undefined;
}

export interface Config {
  readonly text: string;
  /** A digest of the text, which a running HAProxy reports as its description. */
  readonly template: string;
}

/** An old worker lives as long as its connections, but through no more than this many reloads. */
const MAX_RELOADS = 200;
/** 64 KiB of headers, and HAProxy's own bytes for each of them. */
const HEADER_BYTES = 68 * 1024;
/** For the headers that the proxy adds, such as the tokens of a login service. */
const ADDED_HEADER_BYTES = 16 * 1024;
/** 250, and those that the proxy adds. */
const MAX_HEADERS = 300;
/** An upload by HTTP/2 sends this much in a round trip. Other requests of its connection wait behind as much, if the task reads slowly. */
const UPLOAD_WINDOW_BYTES = 2 * 1024 * 1024;
/** HAProxy's tables grow with this number, whether or not the connections come. */
const MAX_CONNECTIONS = 50_000;
const MIN_DESCRIPTORS = 1024;
/** For listeners, the sockets of the API, and three descriptors for each of up to 64 threads. */
const RESERVED_DESCRIPTORS = 400;
/** The suites of TLS 1.2 with forward secrecy and authenticated encryption. */
const CIPHERS = "ECDHE+AESGCM:ECDHE+CHACHA20";
const ERRORS: Readonly<Record<number, string>> = {
  400: "Bad request",
  404: "No route for this host and path",
  408: "The request came too slowly",
  500: "The proxy could not process the request",
  502: "The service sent no valid response",
  503: "No task of the service is available",
  504: "The service did not respond in time",
};

/** @param isBehindProxy whether there are trusted proxies, or senders of the PROXY protocol @throws HaproxyError */
export function configOf(paths: Paths, settings: StartSettings, isBehindProxy = false): Config {
  const tls = `ssl crt-list ${paths.certificateList}${isBehindProxy ? "" : " strict-sni"} alpn h2,http/1.1`;
  const sections = [
    defaults(),
    holdSections(paths, settings.holdMs ?? REQUEST_HOLD_MS),
    frontend(paths, "http", descriptors(settings, "http"), settings),
    frontend(
      paths,
      "https",
      `${descriptors(settings, "https")} ${tls}`,
      settings,
      isBehindProxy ? placeholderRule(paths) : "",
    ),
    successor(paths, "http"),
    successor(paths, "https"),
    accessSections(paths),
    // HAProxy loads only maps that a rule names. This one records which service has which backend.
    `backend ${UNAVAILABLE}\n  http-request deny if FALSE { be_name,map_str(${paths.maps.services}) -m found }\n`,
    `backend ${CLOSED}\n  http-request return status 503 content-type text/plain string "503 This route is closed, since its settings cannot be applied\\n"\n`,
  ].join("\n");
  const global = globalSection(paths, settings);
  const template = createHash("sha256").update(global).update(sections).digest("hex").slice(0, 16);
  return { text: `${global}  description ${template}\n\n${sections}`, template };
}

/** Each client needs a descriptor, and one for its server. */
function maxConnections({ maxDescriptors }: StartSettings): number {
  if (!(maxDescriptors >= MIN_DESCRIPTORS)) {
    throw new HaproxyError(
      `the HTTPS proxy cannot run, because HAProxy may open only ${maxDescriptors} files; raise tswarmd's limit on open files (LimitNOFILE) to ${MIN_DESCRIPTORS} or more`,
    );
  }
  return Math.min(MAX_CONNECTIONS, Math.floor((maxDescriptors - RESERVED_DESCRIPTORS) / 2));
}

function descriptors({ listeners }: StartSettings, scheme: Scheme): string {
  const numbers = listeners[scheme];
  if (numbers.length === 0 || !numbers.every((fd) => Number.isInteger(fd) && fd > 2)) {
    throw new HaproxyError(`HAProxy has no listening descriptor for ${scheme}`);
  }
  return numbers.map((fd) => `fd@${fd}`).join(",");
}

function globalSection(paths: Paths, settings: StartSettings): string {
  return `# Written by tswarmd, which overwrites any change.
global
  maxconn ${maxConnections(settings)}
  mworker-max-reloads ${MAX_RELOADS}
  stats socket ${paths.workerSocket} mode 600 level admin
  stats timeout 2m
  ssl-default-bind-options ssl-min-ver TLSv1.2
  ssl-default-bind-ciphers ${CIPHERS}
  ssl-load-extra-files none
  # The lists of patterns are so short that a cache costs more than it saves.
  tune.pattern.cache-size 0
  tune.bufsize ${HEADER_BYTES + ADDED_HEADER_BYTES}
  tune.maxrewrite ${ADDED_HEADER_BYTES}
  tune.http.maxhdr ${MAX_HEADERS}
.if version_atleast(2.8)
  tune.h2.fe.initial-window-size ${UPLOAD_WINDOW_BYTES}
.else
  tune.h2.initial-window-size ${UPLOAD_WINDOW_BYTES}
.endif
`;
}

function defaults(): string {
  const errors = Object.entries(ERRORS).map(
    ([status, text]) => `  http-error status ${status} content-type text/plain string "${status} ${text}\\n"\n`,
  );
  return `defaults
  mode http
  balance roundrobin
  # Long enough for a second SYN.
  timeout connect 2s
  # A failed connection is tried again on another server.
  retries 3
  retry-on conn-failure
  option redispatch 1
  timeout http-request 10s
  timeout http-keep-alive 3m
  # These three limit silence, not the length of a transfer.
  timeout client 5m
  timeout server 1h
  timeout tunnel 1h
  timeout client-fin 30s
  timeout server-fin 30s
.if version_atleast(2.9)
  timeout client-hs 10s
.endif
  # A request that waits for a task on a dead host fails after half a minute.
  option srvtcpka
  srvtcpka-idle 15s
  srvtcpka-intvl 5s
  srvtcpka-cnt 3
  # A request whose client has left must not keep a draining task waiting.
  option abortonclose
  # Otherwise the kernel holds each part of a stream back for 200 ms, in the hope of more.
  option http-no-delay
  option http-ignore-probes
.if version_atleast(2.4.14)
  option idle-close-on-response
.endif
${errors.join("")}`;
}

function frontend(paths: Paths, scheme: Scheme, bind: string, settings: StartSettings, admission = ""): string {
  return `frontend ${scheme}
  bind ${bind}
  bind unix@${paths.sockets}/${scheme} mode 600 accept-proxy name ${SUCCESSOR_SOCKET}
${proxyProtocolRules(paths)}${admission}${gateListener(paths, scheme)}${logRules(paths, settings.log)}${requestRules(paths, scheme, maxConnections(settings))}
  default_backend successor-${scheme}
`;
}

/**
 * After a reload, an old worker may get one more request on each idle connection, and its servers can no longer be changed. So it passes such
 * requests to the current worker. The names of these sockets, and those of the gates in hold.ts, must therefore stay the same in every release.
 */
function successor(paths: Paths, scheme: Scheme): string {
  const server = `unix@${paths.sockets}/${scheme} send-proxy-v2`;
  return `backend successor-${scheme}
  http-reuse never
  use-server h2 if { fc_http_major eq 2 }
  server h1 ${server}
  server h2 ${server} proto h2 weight 0
`;
}
