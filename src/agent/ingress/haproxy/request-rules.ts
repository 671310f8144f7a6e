/**
 * Writes the rules that every request passes. This module is pure.
 *
 * The map of routes has keys such as `shop.example.com/api/`, of which the longest that begins the request's host and path is found. Its values are
 * `TARGET:SCHEME:TOTAL:PREFIX:CHECK`. With a total of 1 the target is a backend; otherwise the map of shares has a backend for each of `0@TARGET` to
 * `TOTAL-1@TARGET`. A held route has its gate (hold.ts) in place of the total, and its target is a backend without servers. path-checks.ts describes
 * the check.
 */
import type { Scheme } from "./connection-rules.js";
import { holdRules } from "./hold.js";
import { END } from "./path-checks.js";
import { pathRules, routeRules } from "./path-rules.js";
import type { Paths } from "./paths.js";
import { CLIENT_VARIABLE, clientRules } from "./rules/client.js";

/** A backend without servers, which answers 503. */
export const UNAVAILABLE = "unavailable";
/** Answers 503 for a route whose rules cannot be applied. */
export const CLOSED = "closed";
/** Begins the name of a table of shares in which a client always draws the same lot. */
export const BY_CLIENT = "by-client-";
export const CHALLENGE_PATH = "/.well-known/acme-challenge/";
/** For load balancers in front. It is answered for every host, and applications leave /.well-known to the names that others give out. */
export const HEALTH_PATH = "/.well-known/tswarm/health";
/** The keys that the map "node" has while the node is drained, and while its host shuts down. */
export const DRAINED = "drained";
export const STOPPING = "stopping";

const PORTS: Readonly<Record<Scheme, number>> = { http: 80, https: 443 };
const CLIENT = "%[var(sess.client)]";
/** CGI and the like read "_" and "." in a header's name as "-". */
const FORWARDING_HEADERS = "(x[^a-z0-9]forwarded[^a-z0-9]|x[^a-z0-9]real[^a-z0-9]ip$|forwarded$)";
const STATED_HEADERS = "x-forwarded-(for|proto|host|port)$";

export function requestRules(paths: Paths, scheme: Scheme, maxConnections: number): string {
  return [
    `acl trusted src,map_ip(${paths.maps.trusted}) -m found`,
    // Formatting an address costs as much as several rules, so it is done once for a connection.
    "tcp-request session set-var(sess.client) src,regsub(^::ffff:,)",
    ...shortcut(paths, scheme),
    // Without a route, it goes to the default backend. The last worker has no successor, and serves it itself.
    `http-request allow if { stopping } !${nodeIs(paths, STOPPING)}`,
    ...challenges(paths),
    ...health(paths),
    ...routeRules(paths),
    // No rule has changed the request yet, so it can pass all of them after its wait.
    ...holdRules(paths, scheme, maxConnections),
    ...(scheme === "http" ? [NOTE_CLAIM] : []),
    ...forwarding(scheme),
    ...clientRules(paths),
    `http-request add-header x-real-ip %[var(${CLIENT_VARIABLE})]`,
    ...pathRules(paths),
    ...forwardedHost(paths),
    ...(scheme === "http" ? REDIRECT : []),
    ...sharing(paths),
    "use_backend %[var(txn.route),field(1,:)]",
  ]
    .map((rule) => `  ${rule}`)
    .join("\n");
}

/** Does for the usual request what the other rules would do, in a fraction of their time. */
function shortcut(paths: Paths, scheme: Scheme): string[] {
  // `base` would end the host at a comma.
  const unusual = "{ stopping } || trusted || !plain_url || { req.fhdr(host) -m sub / * , } || odd_headers";
  return [
    String.raw`acl plain_url url -m reg '^(?:https://[\w.:-]++)?(?:/(?![/.])[\w.~@:,=+-]*+)++(?:[?]|$)'`,
    "acl odd_headers req.hdr_names -m reg forwarded|real|upgrade",
    // Unlike a pattern, this test takes no lock that the threads share.
    "acl usual var(txn.route) -m found",
    `http-request set-var(txn.route) base,concat(/${END}),map_beg(${paths.maps.routes}) unless ${unusual}`,
    `http-request unset-var(txn.route) if { var(txn.route) -m end :case } || !{ var(txn.route) -m sub ${scheme === "http" ? ":http:1:" : ":1:"} }`,
    `http-request add-header x-forwarded-for ${CLIENT} if usual`,
    `http-request add-header x-real-ip ${CLIENT} if usual`,
    `http-request add-header x-forwarded-proto ${scheme} if usual`,
    "http-request add-header x-forwarded-host %[req.fhdr(host)] if usual",
    `http-request add-header x-forwarded-port ${PORTS[scheme]} if usual`,
    "http-request allow if usual",
  ];
}

/** A CDN may redirect the CA to HTTPS. The answer comes before any route, so no access rule holds it up. */
function challenges(paths: Paths): string[] {
  return [
    `http-request set-var(txn.answer) path,map_str(${paths.maps.challenges})`,
    "http-request return status 200 content-type text/plain lf-string %[var(txn.answer)] if { var(txn.answer) -m found }",
  ];
}

function health(paths: Paths): string[] {
  const answer = (status: number, text: string): string =>
    `http-request return status ${status} content-type text/plain string "${text}\\n" hdr cache-control no-store if health`;
  return [
    `acl health path ${HEALTH_PATH}`,
    "http-request set-var(txn.refusal) str(health) if health",
    ...[STOPPING, DRAINED].map((state) => `${answer(503, state)} ${nodeIs(paths, state)}`),
    answer(200, "ok"),
  ];
}

function nodeIs(paths: Paths, state: string): string {
  return `{ str(${state}),map_str(${paths.maps.node}) -m found }`;
}

/** A CDN passes on the headers that it does not know, so only those are kept that every proxy writes, or that can be checked. */
function forwarding(scheme: Scheme): string[] {
  return [
    `http-request del-header '^${FORWARDING_HEADERS}' -m reg if odd_headers !trusted`,
    `http-request del-header '^(?!${STATED_HEADERS})${FORWARDING_HEADERS}' -m reg if trusted`,
    "http-request del-header x-forwarded-port if trusted !{ req.fhdr_cnt(x-forwarded-port) eq 1 } || trusted !{ req.fhdr(x-forwarded-port) -m reg '^[0-9]{1,5}$' }",
    // After an upgrade to HTTP/2 the client would talk to the task directly, past all of these rules.
    "http-request del-header upgrade if { req.hdr(upgrade) -i -m beg h2 }",
    // Many servers read only the first line of a header.
    "acl one_line req.fhdr_cnt(x-forwarded-for) eq 1",
    `http-request set-header x-forwarded-for "%[req.fhdr(x-forwarded-for)], ${CLIENT}" if one_line`,
    `http-request add-header x-forwarded-for ${CLIENT} unless one_line`,
    supply("x-forwarded-proto", scheme),
    "acl secure req.hdr(x-forwarded-proto,1) -i https",
    supply("x-forwarded-port", "%[req.fhdr(host),field(2,:)]", "{ req.fhdr(host) -m sub : }"),
    supply("x-forwarded-port", `${PORTS.https}`, "secure"),
    supply("x-forwarded-port", `${PORTS.http}`),
  ];
}

/** Applications make links of X-Forwarded-Host, such as for a new password. So a trusted proxy can only state a host that has the same route. */
function forwardedHost(paths: Paths): string[] {
  const stated = "req.fhdr(x-forwarded-host)";
  const isHost = `{ req.fhdr_cnt(x-forwarded-host) eq 1 } { ${stated} -m reg '^[A-Za-z0-9._-]+(:[0-9]{1,5})?$' }`;
  const find = (host: string): string =>
    `http-request set-var(txn.stated) '${stated},field(1,:),lower,${host}concat(,txn.path,${END}),map_beg(${paths.maps.routes}),field(1,:)' if trusted ${isHost}`;
  return [
    find(""),
    `${find('regsub("^[^.]+",*),')} !{ var(txn.stated) -m found }`,
    "http-request set-header x-forwarded-host %[req.fhdr(host)] unless trusted { var(txn.route),field(1,:),strcmp(txn.stated) eq 0 }",
  ];
}

function supply(name: string, value: string, condition = ""): string {
  return `http-request add-header ${name} ${value} if !{ req.fhdr(${name}) -m found } ${condition}`.trimEnd();
}

/** A proxy that is not trusted says that its client uses HTTPS already. It will pass the redirected request on in the same way. */
const NOTE_CLAIM = "http-request set-var(txn.claim) str(https) if !trusted { req.hdr(x-forwarded-proto,1) -i https }";
const NEEDS_HTTPS = "{ var(txn.route) -m sub :https: } !secure";
const REDIRECT = [
  `http-request set-var(txn.refusal) str(redirect-loop) if { var(txn.claim) -m found } ${NEEDS_HTTPS}`,
  `http-request redirect code 308 location https://%[var(txn.host)]%[pathq] if ${NEEDS_HTTPS}`,
];

function sharing(paths: Paths): string[] {
  const draw = `var(txn.lot),concat(@,txn.target),map_str(${paths.maps.shares},${UNAVAILABLE})`;
  return [
    "http-request allow if { var(txn.route) -m sub :1: } || held",
    "http-request set-var(txn.target) var(txn.route),field(1,:)",
    "http-request set-var(txn.total) var(txn.route),field(3,:)",
    "http-request set-var(txn.lot) rand,mod(txn.total)",
    // Scaling, unlike a remainder, moves few clients when the weights change.
    `http-request set-var(txn.lot) var(${CLIENT_VARIABLE}),crc32(1),and(65535),mul(txn.total),div(65536) if { var(txn.target) -m beg ${BY_CLIENT} }`,
    `http-request set-var(txn.route) ${draw}`,
  ];
}
