/** Tests what a real HAProxy reports about requests, and the lines that are made of it. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { LineMaker } from "../../../../src/agent/ingress/access-log/line-maker.js";
import type { LogSettings } from "../../../../src/agent/ingress/haproxy/log-rules.js";
import type { RouteRules } from "../../../../src/api/generated/tswarm/v1/route_rules.js";
import type { RequestLine } from "../../../../src/model/ingress/access-log.js";
import { http2Session, open, send, sendHttp2, servedCertificate, WebSocketClient } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { type ProxySetup, plain, route, withRules } from "./wanted.js";

async function start(t: ExecutionContext, detail: LogSettings["detail"], more: ProxySetup = {}) {
  const task = await Task.start(t, "task1");
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.teardown(() => void socket.close());
  await once(socket, "listening");
  const lines: string[] = [];
  const refusals: string[] = [];
  const maker = new LineMaker(
    "host1",
    { web: "shop_web" },
    (...refusal) => refusals.push(refusal.join(" ").trim()),
    () => {},
  );
  socket.on("message", (datagram) => {
    maker.add(datagram, datagram.length - 1);
    const line = maker.take().text.toString();
    if (line !== "") lines.push(line);
  });
  const routes = [
    plain("shop.test", "web"),
    plain("shop.test/api", "api"),
    plain("gone.test", "gone"),
    route("tls.test", "web"),
  ];
  const servers = { web: [task], gone: [{ taskId: "task2", address: task.address, port: 1, isH2c: false }] };
  const accessLog = detail === "refusals" ? undefined : { hasQueries: detail === "queries", serviceNames: {} };
  const setup = { routes, servers, accessLog, certificates: { "tls.test": certificate("c1", ["tls.test"]) }, ...more };
  const proxy = await RunningHaproxy.start(t, setup, { logPort: socket.address().port });
  await proxy.apply(setup);
  const next = async (): Promise<RequestLine> => {
    await until("a line", () => lines.length > 0);
    return JSON.parse(lines.shift()!) as RequestLine;
  };
  return { proxy, task, lines, refusals, next };
}

/** Sends bytes, and waits until the proxy closes the connection. */
async function sendRaw(proxy: RunningHaproxy, text: string): Promise<void> {
  const socket = connect(proxy.ports.http, "127.0.0.1").on("error", () => {});
  socket.resume().write(Buffer.from(text, "latin1"));
  await new Promise((resolve) => socket.on("close", resolve));
}

const HEADERS = { "user-agent": "curl/8", referer: "https://a.test/from?token=secret#more" };

test("a line has the facts of a request, and no query string", async (t) => {
  const { proxy, lines, next } = await start(t, "paths");
  const startMs = Date.now();
  await send(proxy, "http://Shop.test/cart/1?token=secret", { headers: HEADERS, method: "PUT" });
  await until("a line", () => lines.length > 0);
  t.true(lines[0]!.includes('"path":"/cart/1"'));
  const { time, bytes, durationMs, ...rest } = await next();
  t.true(Math.abs(Date.parse(time) - startMs) < 60_000 && bytes > 100 && durationMs >= 0);
  t.deepEqual(rest, {
    node: "host1",
    client: "127.0.0.1",
    host: "Shop.test",
    method: "PUT",
    path: "/cart/1",
    status: 200,
    userAgent: "curl/8",
    referer: "https://a.test/from",
    service: "shop_web",
    task: "task1",
    cause: "",
  });

  const session = http2Session(proxy, "tls.test");
  t.teardown(() => session.destroy());
  await sendHttp2(session, { ":authority": "tls.test", ":path": "/two?token=secret", ":method": "PROPFIND" });
  t.like(await next(), { host: "tls.test", method: "PROPFIND", path: "/two", userAgent: "", referer: "", status: 200 });
  await send(proxy, "http://shop.test/", { port: proxy.ports.mapped, headers: { "x-forwarded-for": "192.0.2.9" } });
  t.like(await next(), { client: "127.0.0.1" });
  await send(proxy, "http://shop.test/", { path: "http://user:secret@shop.test/whole?token=secret" });
  t.notRegex(JSON.stringify(await next()), /secret/);
});

test("query strings are kept when asked for, and a trusted proxy names the client", async (t) => {
  const { proxy, next } = await start(t, "queries", { trustedProxies: ["127.0.0.1"] });
  await send(proxy, "http://shop.test/a?b=c", { headers: { ...HEADERS, "x-forwarded-for": "192.0.2.1, 2001:db8::9" } });
  t.like(await next(), { path: "/a?b=c", referer: HEADERS.referer, client: "2001:db8::9" });
  await send(proxy, "http://other.test/", { headers: { "x-forwarded-for": "192.0.2.1" } });
  t.like(await next(), { status: 404, client: "192.0.2.1" });
  await send(proxy, "http://shop.test/", { headers: { "x-forwarded-for": "unknown" } });
  t.like(await next(), { client: "0.0.0.0" }, "the trusted proxy is not blamed");
});

test("access rules have their causes and their service", async (t) => {
  const login = await Task.start(t, "login");
  login.handlers.set("/check", (_, response) => response.writeHead(302, { location: "/login" }).end());
  const askAt = (port: number) => ({
    forwardAuth: {
      serviceId: "",
      upstream: { url: `http://${login.address}:${port}/check`, skipsVerification: false },
    },
  });
  const cases: readonly (readonly [Partial<RouteRules>, number, string])[] = [
    [{ allowed: ["192.0.2.0/24"] }, 403, "forbidden"],
    [{ basicAuth: { secretId: "users" } }, 401, "unauthorized"],
    [askAt(login.port), 302, "login-required"],
    [askAt(1), 503, "login-unavailable"],
    [{ closedBecause: "the secret is missing" }, 503, "route-closed"],
    [{ redirect: { location: "/new", status: 302 } }, 302, "redirect"],
    [{ rateLimit: { requests: 1, periodSeconds: 3600 } }, 200, ""],
  ];
  const routes = cases.map(([rules], at) => withRules(plain(`r${at}.test`, "web"), rules));
  const passwordFiles = [{ secretId: "users", text: "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n" }];
  const { proxy, next } = await start(t, "paths", { routes, passwordFiles });
  for (const [at, [, status, cause]] of [...cases.entries(), [6, [{}, 429, "rate-limited"]] as const]) {
    await send(proxy, `http://r${at}.test/`, { auth: "ann:wrong" });
    t.like(await next(), { status, cause, ...(cause !== "route-closed" && { service: "shop_web" }) });
  }
});

test("odd and long values leave a line valid", async (t) => {
  const { proxy, next } = await start(t, "queries");
  const userAgent = String.raw`a","client":"192.0.2.1 \/ \ %[src] | ${"\t\xf0\x9f\x98\x80\xff"}`;
  await send(proxy, 'http://shop.test/"\\', { headers: { "user-agent": userAgent } });
  t.like(await next(), { client: "127.0.0.1", path: '/"\\', userAgent });
  const long = "\xff".repeat(2000);
  await send(proxy, `http://shop.test/${'"'.repeat(3000)}`, { headers: { "user-agent": long, referer: long } });
  const { path, referer, status } = await next();
  t.deepEqual([path.length, referer.length, status], [1200, 600, 200]);
});

for (const detail of ["paths", "refusals"] as const) {
  test(`the proxy's own answers have their cause: ${detail}`, async (t) => {
    const { proxy, task, lines, refusals, next } = await start(t, detail);
    task.handlers.set("/invalid", ({ socket }) => socket.end("HTTP/1.1 200 OK\r\nno colon\r\n\r\n"));
    task.handlers.set("/silent", ({ socket }) => socket.destroy());
    task.handlers.set("/own", (_, response) => response.writeHead(503).end());
    const request = (url: string) => () => send(proxy, url, { method: "POST" });
    const raw = (headers: string) => () => sendRaw(proxy, `GET / HTTP/1.1\r\nHost: shop.test\r\n${headers}\r\n`);
    const tooLarge = Number.parseFloat((await proxy.control.version())!) >= 3.1 ? 431 : 400;
    const cases: readonly (readonly [() => Promise<unknown>, number, string, string?])[] = [
      [request("http://shop.test/own"), 503, ""],
      [request("http://tls.test/"), 308, "redirect"],
      [request("http://other.test/"), 404, "no-route", "no-route  other.test"],
      [request("http://shop.test/x/../api"), 400, "ambiguous-path", "ambiguous-path  shop.test"],
      [request("http://shop.test/api"), 503, "no-task", "no-task api shop.test"],
      [request("http://shop.test/invalid"), 502, "invalid-response", "invalid-response web shop.test"],
      [request("http://shop.test/silent"), 502, "no-response", "no-response web shop.test"],
      [raw(`Cookie: ${"a".repeat(200_000)}\r\n`), tooLarge, "unreadable-request", "unreadable-request"],
      [raw("A: b\r\n".repeat(1000)), 400, "unreadable-request", "unreadable-request"],
      [request("http://gone.test/"), 503, "no-connection", "no-connection gone gone.test"],
    ];
    for (const [act, status, cause, refusal] of cases) {
      await act();
      if (detail === "paths") t.like(await next(), { status, cause, client: "127.0.0.1" });
      else if (refusal) await until(refusal, () => refusals.length > 0);
      t.deepEqual(refusals.splice(0), refusal ? [refusal] : []);
    }
    await servedCertificate(proxy, "other.test");
    await until("the handshake is counted", () => refusals.length > 0);
    t.deepEqual([refusals, lines], [["tls-handshake"], []]);
  });
}

test("a client that leaves is no refusal, and requests that outlast a reload have one line each", async (t) => {
  const { proxy, task, lines, refusals, next } = await start(t, "paths");
  const request = open(proxy, "http://shop.test/slow").on("error", () => {});
  task.handlers.set("/slow", () => request.destroy());
  request.end();
  t.like(await next(), { path: "/slow", cause: "client-left", status: 0 });

  const socket = await WebSocketClient.open(proxy, "http://shop.test/socket");
  const idle = connect(proxy.ports.http, "127.0.0.1").resume();
  t.teardown(() => idle.destroy());
  idle.write("GET /before HTTP/1.1\r\nHost: shop.test\r\n\r\n");
  t.like(await next(), { path: "/before" });
  await proxy.control.reload();
  idle.write("GET /after HTTP/1.1\r\nHost: shop.test\r\n\r\n");
  t.like(await next(), { path: "/after", client: "127.0.0.1", service: "shop_web" });
  socket.close();
  t.like(await next(), { path: "/socket", status: 101, cause: "" });
  t.deepEqual([lines, refusals], [[], []]);
});
