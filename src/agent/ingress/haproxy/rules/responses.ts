/**
 * Writes the rules for response headers, CORS and compression. They use `http-after-response`, which also applies to the answers that HAProxy makes
 * itself. This module is pure.
 */
import type { Cors, RouteRules } from "../../../../api/generated/tswarm/v1/route_rules.js";
import { literal } from "../values.js";

/** Chromium remembers a preflight for no longer than this. */
const PREFLIGHT_SECONDS = 7200;
/** HAProxy compares the beginnings of types. Those of streams, such as text/event-stream and application/x-ndjson, are not among them. */
const COMPRESSED_TYPES = [
  "text/html text/css text/javascript text/xml text/csv text/markdown image/svg+xml font/ttf font/otf",
  "application/javascript application/x-javascript application/wasm application/xml application/xhtml+xml application/rss+xml application/atom+xml",
  "application/json application/ld+json application/manifest+json application/problem+json application/geo+json application/vnd.api+json",
];
const COMPRESSION = [
  "compression algo gzip",
  ...COMPRESSED_TYPES.map((types) => `compression type ${types}`),
  // Logs and progress are streamed as plain text. Earlier versions hold the last bytes of a part back until the next one, and no rule can exempt a response.
  ".if version_atleast(2.8.1)",
  "compression type text/plain",
  ".endif",
];

/** They must come before any rule that can answer, since a request cannot be read any more when its response is. */
export function responseRules({ cors, hsts, responseHeaders, compresses }: RouteRules): string[] {
  return [
    ...(cors ? corsHeaders(cors) : []),
    ...(hsts === "" ? [] : hstsHeader(hsts)),
    ...responseHeaders.map(({ name, value }) =>
      value === "" ? `http-after-response del-header ${name}` : setHeader(name, literal(value)),
    ),
    ...(compresses ? COMPRESSION : []),
  ];
}

/** Browsers send a preflight without credentials, so it is answered before anybody is asked for them. */
export function preflightRules(): string[] {
  const asked = (name: string): string => `req.fhdr(access-control-request-${name})`;
  const answer = [
    "http-request return status 204",
    `hdr access-control-allow-methods %[${asked("method")}]`,
    `hdr access-control-allow-headers %[${asked("headers")}]`,
    `hdr access-control-max-age ${PREFLIGHT_SECONDS}`,
    "hdr vary 'Access-Control-Request-Method, Access-Control-Request-Headers'",
  ];
  return [`${answer.join(" ")} if METH_OPTIONS { req.fhdr(origin) -m found } { ${asked("method")} -m found }`];
}

/** What the task says about origins is replaced. */
function corsHeaders({ origins, allowsCredentials }: Cors): string[] {
  const removal = "http-after-response del-header access-control-allow-credentials";
  if (origins[0] === "*") return [removal, setHeader("access-control-allow-origin", "*")];
  const ifAllowed = "if { var(txn.origin) -m found }";
  return [
    ...origins.map((origin) => `acl allowed_origin req.fhdr(origin) -m str ${origin}`),
    "http-request set-var(txn.origin) req.fhdr(origin) if allowed_origin",
    removal,
    "http-after-response del-header access-control-allow-origin",
    `${setHeader("access-control-allow-origin", "%[var(txn.origin)]")} ${ifAllowed}`,
    ...(allowsCredentials ? [`${setHeader("access-control-allow-credentials", "true")} ${ifAllowed}`] : []),
    // Also without an origin: a cache must not give that response to a script.
    "http-after-response add-header vary Origin unless { res.hdr(vary) -i -m str origin * }",
  ];
}

/** The frontend has set X-Forwarded-Proto. The connection does not tell, since it may come from a trusted proxy or from an old worker. */
function hstsHeader(value: string): string[] {
  return [
    "http-request set-var(txn.is_secure) bool(1) if { req.hdr(x-forwarded-proto,1) -i https }",
    `${setHeader("strict-transport-security", literal(value))} if { var(txn.is_secure) -m found }`,
  ];
}

function setHeader(name: string, format: string): string {
  return `http-after-response set-header ${name} ${format}`;
}
