import test from "ava";
import * as fc from "fast-check";
import {
  HttpLabelError,
  hasSameHttpLabels,
  httpRoutingOf,
  needsRouteRules,
  parseHttpRouting,
} from "../../../src/model/ingress/http-routes.js";
import "../../seed.js";

function labels(values: Readonly<Record<string, string | undefined>>): Record<string, string> {
  const all = Object.entries({ host: "shop.example.com", port: "8000", ...values });
  return Object.fromEntries(all.flatMap(([name, text]) => (text === undefined ? [] : [[`tswarm.http.${name}`, text]])));
}

const many = (count: number, item: (at: number) => string) => Array.from({ length: count }, (_, at) => item(at)).join();

test("two labels are a route, and the rest has defaults", (t) => {
  t.is(parseHttpRouting({ tier: "front", "tswarm.httpd": "x" }), undefined);
  t.deepEqual(parseHttpRouting(labels({}))?.routes[0], {
    name: "",
    layers: [],
    hosts: ["shop.example.com"],
    paths: ["/"],
    target: { port: 8000, isH2c: false },
    certificate: { kind: "acme" },
  });
});

test("hosts and paths get one spelling each", (t) => {
  const values = {
    host: "Shop.Example.COM., *.example.com,shop.example.com,xn--bcher-kva.example",
    path: "/api/, /api,/v1.2/~a_b-c",
    protocol: "h2c",
    weight: "0",
    certificate: "secret:shop.pem",
  };
  t.deepEqual(parseHttpRouting(labels(values))?.routes[0], {
    name: "",
    layers: [],
    hosts: ["shop.example.com", "*.example.com", "xn--bcher-kva.example"],
    paths: ["/api", "/v1.2/~a_b-c"],
    target: { port: 8000, isH2c: true },
    weight: 0,
    certificate: { kind: "secret", name: "shop.pem" },
  });
});

const SYNTAX = ["\n", "\r", "\t", "\0", " ", '"', "'", "#", "$", "%", "\\", ";", "{", "[", "(", "?", "\u2028"];
const REFUSED: Readonly<Record<string, readonly string[]>> = {
  host: [
    ...SYNTAX.map((sign) => `a${sign}b.example.com`),
    ...["", ",", "a.example.com,", "a..com", "-a.com", "a_b.com", "*", "*.", "a.*.com", "*a.com", "**.a.com"],
    ...[
      "https://a.com",
      "a.com:443",
      "a.com/api",
      "10.0.0.1",
      "10.0.0.1.",
      "10.0.0.300",
      "::1",
      "bücher.example",
      "\u212a.com",
    ],
    ...[`${"a".repeat(64)}.com`, `${"a.".repeat(126)}com`, "a".repeat(1e6), many(101, (at) => `h${at}.com`)],
  ],
  path: [
    ...SYNTAX.map((sign) => `/a${sign}b`),
    "",
    "api",
    "//",
    "/a//b",
    "/a/../b",
    "/.",
    "/a*",
    "/a,",
    `/${"a".repeat(200)}`,
    many(21, (at) => `/${at}`),
  ],
  port: ["", "0", "65536", "-1", "80.0", "0x50", "1e3", " 80", "80\n", "80,81", "80/tcp", "9".repeat(1e6)],
  weight: ["", "101", "-1", "50%", "0.5"],
  protocol: ["", "tls", "HTTP", "grpc", "h2c\n"],
  allow: ["", "10.0.0.0/33", "example.com", "10.0.0.1,", "10.0.0.1 10.0.0.2", many(101, (at) => `10.0.0.${at}`)],
  "rate-limit": ["", "100", "0/s", "100/d", "1.5/s", "100/m\n"],
  "forward-auth": [
    "",
    "authelia:9091",
    "http://a:b@auth/",
    "http://localhost/",
    ...["\n", " ", "'", "#", "$"].map((sign) => `http://a/b${sign}c`),
  ],
  "forward-auth-headers": ["", "*", "X-*", "X-Forwarded-*", "Host", "a b"],
  upstream: [
    "",
    "nas.lan",
    "http://127.0.0.1:80",
    "http://2130706433",
    "http://nas.lan/path",
    "http://nas.lan:99999",
    "ftp://nas.lan",
  ],
  redirect: [
    "",
    "example.com",
    "//example.com",
    "https://a.com/?b",
    ...SYNTAX.map((sign) => `https://a.com/b${sign}c`),
  ],
  hsts: ["", "365", "1y", "true", "365d,all"],
  cors: ["", "example.com", "https://a.com/path", "*,https://a.com", "https://*.a.com"],
  compress: ["", "yes", "gzip"],
  policy: ["", "a b", "a,", "a@file"],
  "header.x-test": ["a\r\nb: c", "\0", "ü", "a".repeat(4097)],
  certificate: ["", "ACME", "secret", "secret:", "secret:../a", "secret:a b", "secret:a\n", `secret:${"a".repeat(65)}`],
};

for (const [name, texts] of Object.entries(REFUSED)) {
  test(`a bad ${name} is refused in one short line that names the label`, (t) => {
    for (const text of texts) {
      const about = JSON.stringify(text.slice(0, 40));
      const error = t.throws(() => parseHttpRouting(labels({ [name]: text })), { instanceOf: HttpLabelError }, about);
      t.regex(error.message, new RegExp(`^label tswarm\\.http\\.${name}: [^\\n\\r\\0]{1,250}$`), about);
      t.is(httpRoutingOf(labels({ [name]: text })), undefined, "a stored one routes nothing");
    }
  });
}

test("labels that are missing, unknown or do not fit together are named", (t) => {
  const cases = [
    [{ port: undefined }, /^label tswarm.http.port is missing; /],
    [{ host: undefined }, /^label tswarm.http.host is missing; /],
    [{ hosts: "a.com" }, /^label tswarm.http.hosts is unknown; did you mean tswarm.http.host\?$/],
    [{ ["x".repeat(1e6)]: "" }, /^label .{80} is unknown/],
    [
      { "routes.api.prot": "81" },
      /^label tswarm.http.routes.api.prot is unknown; did you mean tswarm.http.routes.api.port/,
    ],
    [{ "routes.api": "81" }, /^label tswarm.http.routes.api: the route name .* as in tswarm.http.routes.api.path$/],
    [{ "routes.a b.path": "/a" }, /NAME has only letters/],
    [{ "routes.api.path": "api" }, /^label tswarm.http.routes.api.path: "api" is not a path prefix/],
    [{ "routes.api.port": "81" }, /routes.api.path: the main route already serves shop.example.com\//],
    [{ "routes.api.path": "/a", "routes.api.certificate": "none" }, /another route already uses acme for /],
    [{ upstream: "http://10.1.1.1" }, /a route cannot have both a port and an upstream/],
    [{ "redirect-status": "302" }, /redirect-status has no effect without redirect/],
    [{ redirect: "https://shop.example.com" }, /would redirect to itself/],
    [{ cors: "*", "cors-credentials": "true" }, /would let any website send requests with a visitor's cookies/],
    [{ "header.X-A": "1", "header.x-a": "2" }, /another label names the same header/],
    [{ "header.Content-Length": "1" }, /only the HTTPS proxy can set content-length/],
    [{ "basic-auth": "anna:$apr1$abc" }, /^[^$]*put the output of htpasswd into a secret$/],
  ] as const;
  for (const [values, message] of cases) t.throws(() => parseHttpRouting(labels(values)), { message });
});

test("a named route inherits all but the path, and brings its own port to the tasks", (t) => {
  const { routes, hosts, target } = parseHttpRouting(
    labels({
      path: "/app",
      "strip-prefix": "true",
      policy: "sso",
      allow: "10.0.0.0/8",
      "routes.open.path": "/app/health",
      "routes.open.allow": "none",
      "routes.admin.host": "admin.example.com",
      "routes.admin.port": "9443",
      "routes.admin.protocol": "https",
      "routes.nas.host": "nas.example.com",
      "routes.nas.upstream": "https://NAS.lan:5001/",
    }),
  )!;
  const admin = { port: 9443, isH2c: false, isTls: true };
  const inherited = ["sso", { allow: "10.0.0.0/8" }];
  t.deepEqual(hosts, ["shop.example.com", "admin.example.com", "nas.example.com"]);
  t.deepEqual(target, { port: 8000, isH2c: false, others: { routes: { admin } } });
  t.like(routes, [
    { name: "", paths: ["/app"], stripsPrefix: true, layers: inherited },
    { name: "admin", paths: ["/"], stripsPrefix: undefined, target: admin, layers: inherited },
    { name: "nas", target: undefined, upstream: { url: "https://nas.lan:5001", skipsVerification: false } },
    { name: "open", hosts: ["shop.example.com"], target: { port: 8000 }, layers: [...inherited, { allow: "none" }] },
  ]);
});

test("labels need rules unless they only pass requests on", (t) => {
  t.false(
    needsRouteRules(labels({ host: "*.a.com", certificate: "private", protocol: "h2c", weight: "1", path: "/a" })),
  );
  const ruled = [{ compress: "true" }, { protocol: "https" }, { host: "*.a.com" }, { "routes.a.path": "/a" }];
  for (const values of ruled) t.true(needsRouteRules(labels(values)), JSON.stringify(values));
});

test("only the labels of routes count as their change", (t) => {
  t.true(hasSameHttpLabels({ ...labels({}), tier: "a" }, labels({})));
  t.true(hasSameHttpLabels({ tier: "a" }, undefined));
  t.false(hasSameHttpLabels(labels({}), labels({ weight: "1" })));
  t.false(hasSameHttpLabels(labels({ weight: "1" }), labels({})));
});

test("whatever is accepted has only harmless characters, and reads the same when it is written again", async (t) => {
  const sign = fc.oneof(
    { arbitrary: fc.constantFrom(..."abZ09"), weight: 12 },
    fc.constantFrom(..."./,*-_~", ...SYNTAX),
  );
  const text = fc.string({ unit: sign, minLength: 1, maxLength: 8 });
  let accepted = 0;
  const property = fc.property(text, text, (host, path) => {
    const routing = httpRoutingOf(labels({ host, path: `/${path}`, certificate: "private" }));
    if (!routing) return;
    accepted++;
    for (const one of routing.hosts) t.regex(one, /^(\*\.)?[a-z0-9][a-z0-9.-]*$/);
    for (const one of routing.routes[0].paths) t.regex(one, /^\/[\w.~/-]*$/);
    const again = labels({ host: routing.hosts.join(), path: routing.routes[0].paths.join(), certificate: "private" });
    t.deepEqual(parseHttpRouting(again), routing);
  });
  await fc.assert(property, { numRuns: 1000 });
  t.true(accepted > 100, `${accepted} of 1000 were accepted`);
});
