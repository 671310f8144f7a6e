/**
 * Makes the requests of a route wait while its service is between two tasks. This module is pure.
 *
 * A held route has a *gate*, which is a symbolic link to one of HAProxy's own sockets. HAProxy tries to pass the unchanged request to itself
 * through that link. A closed gate leads to a socket that refuses every connection, so HAProxy tries again and again. An open one leads to the
 * frontend of the worker that is current by then, which routes the request anew.
 *
 * These connections use TLS for the sake of its handshake: HAProxy sends nothing of a request before the handshake has succeeded, and it pauses
 * after a failed handshake, but not after a `connect` that fails at once.
 */
import { crc32 } from "node:zlib";
import { type Scheme, SUCCESSOR_SOCKET } from "./connection-rules.js";
import type { Paths } from "./paths.js";

/** Begins the names of the backends in which requests wait. In the log, it also precedes the id of the service that they wait for. */
export const HELD = "held-";
/** Begins the name of each gate. */
export const GATE = "gate";
export const GATES: readonly string[] = Array.from({ length: 32 }, (_, index) => `${GATE}${index}`);

/** How many requests wait at one gate at most. */
const MAX_HELD_REQUESTS = 1000;
/** The requests at one gate leave most of HAProxy's connections to the others. Each needs two of them when it passes. */
const SHARE_OF_CONNECTIONS = 1 / 4;
/** HAProxy waits this long before it tries the same server again. Only a shorter `timeout connect` would change that. */
const RETRY_MS = 1000;
/** All requests of a gate shake hands within one second, which may take a busy host longer. */
const HANDSHAKE_MS = 5000;
const COUNTS = `${HELD}requests`;
/**
 * A request keeps its place until its response ends. If it passes a gate and finds its route held again, it must not take a second place from the
 * others, nor be refused because they fill the gate. So it is counted apart, where the limit still ends a request that goes round.
 */
const REPEAT_COUNTS = `${HELD}again`;
const CLOSED_SOCKET = "closed-gate";
const SCHEMES: readonly Scheme[] = ["http", "https"];

/**
 * Gives a gate to each key. A key keeps its gate, and takes none that has just been given up, since requests have yet to pass that one. When no
 * gate is free, two keys share one, which opens when both are released.
 * @param before the result of the last call
 */
export function assignGates(keys: Iterable<string>, before: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  const taken = new Set(before.values());
  const gates = new Map<string, string>();
  for (const key of new Set(keys)) {
    // An agent that has restarted mostly arrives at the same gate.
    const first = crc32(key) % GATES.length;
    const inOrder = [...GATES.slice(first), ...GATES.slice(0, first)];
    const gate = before.get(key) ?? inOrder.find((one) => !taken.has(one)) ?? inOrder[0]!;
    taken.add(gate);
    gates.set(key, gate);
  }
  return gates;
}

/** Returns the symbolic links of a gate, each with the path of the socket that it leads to. */
export function gateLinks(paths: Paths, gate: string, isOpen: boolean): readonly (readonly [string, string])[] {
  return SCHEMES.map((scheme) => [
    `${paths.gates}/${gate}-${scheme}`,
    `${paths.sockets}/${isOpen ? HELD + scheme : CLOSED_SOCKET}`,
  ]);
}

/**
 * HAProxy 2.6 may notice that a client of HTTP/2 has closed its connection only once the request has passed its gate. So the request pauses behind
 * the gate, until that news has caught up with it. Later versions do without: 3.2 hangs if a script sleeps before many rules.
 */
export const PAUSE_SCRIPT = `-- Written by tswarmd, which overwrites any change.
-- HAProxy ends the action in its sleep when the request is aborted.
core.register_action("pause", { "http-req" }, function(txn)
  core.msleep(200)
  txn:set_var("txn.paused", "yes")
end)
`;
const WITH_PAUSE = ".if feature(LUA)\n.if version_before(3.0)";

/** Returns the lines by which a frontend takes the requests that pass an open gate. They must precede the rules that may route a request. */
export function gateListener(paths: Paths, scheme: Scheme): string {
  const name = `${SUCCESSOR_SOCKET}-of-gate`;
  return `  bind unix@${paths.sockets}/${HELD}${scheme} mode 600 accept-proxy name ${name} ssl crt ${paths.placeholder} alpn h2,http/1.1
  acl from_gate so_name -m str ${name}
${WITH_PAUSE}
  http-request lua.pause if from_gate { fc_http_major eq 2 }
  http-request deny deny_status 503 if from_gate { fc_http_major eq 2 } !{ var(txn.paused) -m found }
.endif
.endif
`;
}

/** They need `defaults` before them, and the frontends after them. */
export function holdSections(paths: Paths, holdMs: number): string {
  const backend = (scheme: Scheme): string => {
    const servers = GATES.map((gate) => {
      // Unlike TLS 1.3, this version computes no key for an attempt that fails.
      const address = `unix@${paths.gates}/${gate}-${scheme} send-proxy-v2 ssl verify none force-tlsv12`;
      // Without ALPN, HAProxy 2.6 is slow to finish many handshakes at once.
      return `  server ${gate}-h1 ${address} alpn http/1.1\n  server ${gate}-h2 ${address} alpn h2\n`;
    });
    return `backend ${HELD}${scheme}
  http-reuse never
  no option redispatch
  timeout connect ${HANDSHAKE_MS}ms
  retries ${Math.floor(holdMs / RETRY_MS)}
  use-server %[var(txn.gate)]-h2 if { fc_http_major eq 2 }
  use-server %[var(txn.gate)]-h1 if TRUE
${servers.join("")}`;
  };
  const counts = [COUNTS, REPEAT_COUNTS].map(
    (name) => `backend ${name}\n  stick-table type string len 16 size 1k expire 1m store conn_cur\n`,
  );
  const closed = `frontend ${CLOSED_SOCKET}
  bind unix@${paths.sockets}/${CLOSED_SOCKET} mode 600
  tcp-request connection reject
`;
  const script = `global\n${WITH_PAUSE}\n  lua-load-per-thread ${paths.pauseScript}\n.endif\n.endif\n`;
  return [backend("http"), backend("https"), closed, ...counts, script].join("\n");
}

/** They need txn.route and {@link gateListener}. A request beyond the limit goes on to the route's backend, which answers 503. */
export function holdRules(paths: Paths, scheme: Scheme, maxConnections: number): string[] {
  const limit = Math.min(MAX_HELD_REQUESTS, Math.floor(maxConnections * SHARE_OF_CONNECTIONS));
  const gate = "var(txn.route),field(3,:)";
  // A redirect to HTTPS needs no task.
  const needsTask =
    scheme === "http"
      ? ["held !{ var(txn.route) -m sub :https: }", "held trusted { req.hdr(x-forwarded-proto,1) -i https }"]
      : ["held"];
  const count = (table: string, origin: string): string =>
    `http-request track-sc0 ${gate} table ${table} if ${needsTask.map((one) => `${one} ${origin}`).join(" || ")}`;
  return [
    `acl held ${gate} -m beg ${GATE}`,
    "acl waits var(txn.gate) -m found",
    count(COUNTS, "!from_gate"),
    count(REPEAT_COUNTS, "from_gate"),
    `http-request set-var(txn.gate) ${gate} if { sc0_conn_cur le ${limit} }`,
    `http-request set-var(txn.refusal) var(txn.route),field(1,:),map_str(${paths.maps.services}),regsub(^,${HELD}) if waits`,
    `http-request set-var(txn.route) str(${HELD}${scheme}) if waits`,
    "http-request allow if waits",
  ];
}
