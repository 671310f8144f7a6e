/** What a real HAProxy does with the rules of a route: headers, CORS, compression, redirects and stripped prefixes. */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { createGunzip, gunzipSync } from "node:zlib";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import type { ProxyRoute } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { answerer, http2Session, open, seenIn, send, sendHttp2, WebSocketClient } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { plain, route, withRules } from "./wanted.js";

const certificates = { "tls.test": certificate("tls", ["tls.test"]) };

async function start(t: ExecutionContext, routes: readonly ProxyRoute[]): Promise<[RunningHaproxy, Task]> {
  const web = await Task.start(t, "web");
  const setup = { routes, certificates, servers: { web: [web] }, trustedProxies: ["127.0.8.0/24"] };
  const proxy = await RunningHaproxy.start(t, setup);
  t.deepEqual(proxy.control.refusals, []);
  return [proxy, web];
}

test("response headers are set and removed, also on the proxy's own answers, and no value is syntax", async (t) => {
  const signs = String.fromCharCode(...Array.from({ length: 94 }, (_, index) => 33 + index));
  const values = {
    "x-frame-options": "DENY",
    "x-signs": signs,
    "x-syntax": `%[src] %ci 100% $HOME "$\{PATH}"  # \\x41 'self' if TRUE`,
    "x-word": "if",
    "content-security-policy": "script-src 'self' https://a.example; ".repeat(10).trim(),
  };
  const responseHeaders = Object.entries({ ...values, server: "" }).map(([name, value]) => ({ name, value }));
  const rules = { responseHeaders, hsts: "max-age=60; preload" };
  const [proxy, web] = await start(t, [
    ...[route("tls.test", "web"), plain("a.test", "web"), plain("taskless.test", "none")].map((one) =>
      withRules(one, rules),
    ),
    withRules(plain("www.test", "web"), { ...rules, redirect: { location: "http://a.test", status: 308 } }),
    plain("other.test", "web"),
  ]);
  web.handlers.set("/", (_, response) =>
    response.writeHead(200, { server: "secret", "x-frame-options": "SAMEORIGIN" }).end("x".repeat(300_000)),
  );
  for (const [url, status] of [
    ["https://tls.test", 200],
    ["http://taskless.test", 503],
    ["http://www.test", 308],
  ] as const) {
    t.like(await send(proxy, url), { status, headers: { ...values, server: undefined } }, url);
  }
  t.like((await send(proxy, "http://other.test")).headers, { server: "secret", "x-signs": undefined });
  const webSocket = await WebSocketClient.open(proxy, "https://tls.test");
  t.is(await webSocket.echo("hello"), "hello");
  webSocket.close();

  const hsts = async (url: string, localAddress: string): Promise<unknown> =>
    (await send(proxy, url, { localAddress, headers: { "x-forwarded-proto": "https" } })).headers[
      "strict-transport-security"
    ];
  t.is(await hsts("https://tls.test", "127.0.0.1"), rules.hsts);
  t.is(await hsts("http://a.test", "127.0.0.1"), undefined, "not over HTTP");
  t.is(await hsts("http://a.test", "127.0.8.1"), rules.hsts, "unless a trusted proxy has ended HTTPS");
});

test("CORS admits the listed origins, and preflights reach no task", async (t) => {
  const origins = [...Array.from({ length: 99 }, (_, index) => `https://h${index}.test`), "https://app.test"];
  const [proxy, web] = await start(t, [
    withRules(plain("a.test", "web"), { cors: { origins, allowsCredentials: true } }),
    withRules(plain("any.test", "web"), { cors: { origins: ["*"], allowsCredentials: false } }),
  ]);
  const own = { "access-control-allow-origin": "*", "access-control-allow-credentials": "true", vary: "Cookie" };
  web.handlers.set("/", (_, response) => response.writeHead(200, own).end());
  const answer = async (host: string, headers: Record<string, string>, method = "GET"): Promise<unknown[]> => {
    const reply = await send(proxy, `http://${host}`, { method, headers });
    const allowed = ["origin", "credentials", "methods", "headers"].map(
      (name) => reply.headers[`access-control-allow-${name}`] || "-",
    );
    return [reply.status, allowed.join(" "), reply.headers.vary];
  };
  const origin = "https://app.test";
  const asking = { origin, "access-control-request-method": "PUT" };
  const vary = "Access-Control-Request-Method, Access-Control-Request-Headers";
  t.deepEqual(await answer("a.test", { ...asking, "access-control-request-headers": "authorization,x-a" }, "OPTIONS"), [
    204,
    `${origin} true PUT authorization,x-a`,
    `${vary}, Origin`,
  ]);
  t.deepEqual(await answer("any.test", asking, "OPTIONS"), [204, "* - PUT -", vary]);
  t.like(await answer("a.test", { ...asking, origin: "https://other.test" }, "OPTIONS"), [204, "- - PUT -"]);
  t.is(web.requests, 0);

  t.deepEqual(await answer("a.test", { origin }), [200, `${origin} true - -`, "Cookie, Origin"]);
  t.deepEqual(await answer("any.test", { origin }), [200, "* - - -", "Cookie"]);
  for (const other of ["https://app.test.other.test", "http://app.test", `x, ${origin}`, "null", ""]) {
    t.deepEqual(await answer("a.test", other ? { origin: other } : {}), [200, "- - - -", "Cookie, Origin"], other);
  }
  t.like(await answer("a.test", { origin }, "OPTIONS"), [200], "WebDAV's OPTIONS is no preflight");
});

test("text is compressed for clients that accept it, and each part of a stream arrives at once", async (t) => {
  const [proxy, web] = await start(t, [withRules(plain("a.test", "web"), { compresses: true })]);
  const get = async (type: string, encoding = "gzip, br"): Promise<[IncomingMessage, ServerResponse]> => {
    const held = new Promise<ServerResponse>((resolve) => web.handlers.set("/", (_, response) => resolve(response)));
    const request = open(proxy, "http://a.test", { headers: { "accept-encoding": encoding } }).end();
    const response = await held;
    response.writeHead(200, { "content-type": type }).flushHeaders();
    return [(await once(request, "response"))[0] as IncomingMessage, response];
  };
  const page = "<p>Hello</p>".repeat(20_000);
  for (const [type, encoding, isCompressed] of [
    ["text/html; charset=utf-8", undefined, true],
    ["application/json", undefined, true],
    ["text/html", "identity", false],
    ["image/png", undefined, false],
  ] as const) {
    const [reply, response] = await get(type, encoding);
    response.end(page);
    const body = await buffer(reply);
    t.is(reply.headers["content-encoding"], isCompressed ? "gzip" : undefined, type);
    t.is((isCompressed ? gunzipSync(body) : body).toString(), page);
    if (isCompressed) t.true(body.length < page.length / 10 && reply.headers.vary === "Accept-Encoding");
  }
  for (const type of ["text/event-stream", "application/x-ndjson", "text/plain"]) {
    const [reply, response] = await get(type);
    let sent = "";
    let received = "";
    (reply.headers["content-encoding"] ? reply.pipe(createGunzip()) : reply).on("data", (chunk: Buffer) => {
      received += chunk;
    });
    for (const part of ["data: 1\n\n", `data: ${"long ".repeat(1000)}\n\n`, "data: 3\n\n"]) {
      sent += part;
      response.write(part);
      await until(`the ${type} so far has arrived`, () => received === sent);
    }
    response.end();
    await once(reply, "end");
  }
  const [events, source] = await get("text/event-stream");
  const delaysMs: number[] = [];
  while (delaysMs.length < 21) {
    const startMs = performance.now();
    source.write("data: now\n\n");
    await once(events, "data");
    delaysMs.push(performance.now() - startMs);
  }
  source.end();
  // An event that the kernel holds back takes 200 ms or more. A busy machine delays some, but not the fastest of the later ones.
  t.true(Math.min(...delaysMs.slice(1)) < 190, delaysMs.map(Math.round).join());
});

test("a redirect replaces the host and the prefix, keeps the rest, and never leads to a host of the client's choice", async (t) => {
  const redirect = (address: string, location: string, status = 308): ProxyRoute =>
    withRules(plain(address, "none"), { redirect: { location, status } }, { route: "r" });
  const [proxy] = await start(t, [
    redirect("www.test", "https://a.test", 301),
    redirect("docs.test", "https://a.test/my%20docs/"),
    redirect("a.test/old", "/new"),
    redirect("a.test/up", "/"),
    redirect("a.test/away", "https://b.test"),
  ]);
  const cases: Readonly<Record<string, string | number>> = {
    "www.test/": "https://a.test",
    "www.test/?q=1": "https://a.test?q=1",
    "www.test/a/b%20c?q=//x&r": "https://a.test/a/b%20c?q=//x&r",
    "docs.test/": "https://a.test/my%20docs/",
    "docs.test/page": "https://a.test/my%20docs/page",
    "a.test/old": "/new",
    "a.test/old?q": "/new?q",
    "a.test/old/": "/new/",
    "a.test/old/x?q": "/new/x?q",
    "a.test/older": 404,
    "a.test/up": "/",
    "a.test/up/x": "/x",
    "a.test/up//other.test": "/other.test",
    "a.test/up/\\/other.test": "/other.test",
    "a.test/away;@other.test": 400,
    "a.test/away%2F.other.test": 400,
  };
  for (const [address, expected] of Object.entries(cases)) {
    const { status, headers } = await send(proxy, `http://${address}`);
    t.is(headers.location ?? status, expected, address);
  }
  t.deepEqual([await answerer(proxy, "http://www.test"), await answerer(proxy, "http://a.test/old")], [301, 308]);
});

test("a prefix is stripped and named in a header, and a path that spells it otherwise is refused", async (t) => {
  const stripping = ["tls.test/v1.0/api", "tls.test/b", "tls.test"].map((address) => route(address, "web"));
  const [proxy] = await start(
    t,
    stripping.map((one) => withRules(one, { stripsPrefix: true })),
  );
  const cases: Readonly<Record<string, string | number>> = {
    "/v1.0/api": "/v1.0/api /",
    "/v1.0/api?q=/b": "/v1.0/api /?q=/b",
    "/v1.0/api/": "/v1.0/api /",
    "/v1.0/api/a%2Fb/v1.0/api?q": "/v1.0/api /a%2Fb/v1.0/api?q",
    "/b/b//c": "/b /b//c",
    "/b//other/c": "/b /other/c",
    "/b/\\other/c": "/b /other/c",
    "/bb": " /bb",
    ...Object.fromEntries(
      ["/%62/x", "//b/x", "/b;v/x", "/b%2Fx", "/b\\x", "/./b/x", "/b/../b/x", "/b/%2e%2e/b"].map((path) => [path, 400]),
    ),
  };
  const session = http2Session(proxy, "tls.test");
  t.teardown(() => session.destroy());
  const headers = { "x-forwarded-prefix": "/forged" };
  for (const [path, expected] of Object.entries(cases)) {
    for (const reply of [
      await send(proxy, `https://tls.test${path}`, { headers }),
      await sendHttp2(session, { ":authority": "tls.test", ":path": path, ...headers }),
    ]) {
      const seen = reply.status === 200 ? seenIn(reply) : undefined;
      const prefix = seen?.headers.flatMap((line) => /^x-forwarded-prefix: (.*)/.exec(line)?.[1] ?? []);
      t.is(seen ? `${prefix} ${seen.url.replace("https://tls.test", "")}` : reply.status, expected, path);
    }
  }
});
