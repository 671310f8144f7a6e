/** What a real HAProxy does with a request: its route, redirects, challenges, weights and the headers that name the client. */
import { Agent } from "node:http";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { HEALTH_PATH } from "../../../../src/agent/ingress/haproxy/request-rules.js";
import { answerer, type Options, seenIn, send } from "./clients.js";
import { IPV6_LOOPBACK, RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { plain, route, wantedOf } from "./wanted.js";

const TRUSTED = { localAddress: "127.0.9.1" };

async function startShop(t: ExecutionContext): Promise<RunningHaproxy> {
  const names = ["web", "api", "v2", "any"];
  const tasks = await Promise.all(names.map((name) => Task.start(t, name)));
  return RunningHaproxy.start(t, {
    routes: [
      plain("shop.test", "web"),
      plain("shop.test/api", "api"),
      plain("shop.test/api/v2", "v2"),
      plain("*.shop.test", "any"),
      plain("www.shop.test", "web"),
      plain("part.shop.test/api", "api"),
      plain("only.test/api", "api"),
      plain("empty.test", "empty"),
      route("tls.test", "web"),
    ],
    servers: Object.fromEntries(tasks.map((task) => [task.taskId, [task]])),
    certificates: { "tls.test": certificate("tls", ["tls.test"]) },
    challenges: [{ token: "known", answer: "known.print" }],
    trustedProxies: ["127.0.9.0/24"],
  });
}

const ROUTED: Readonly<Record<string, string | number>> = {
  "shop.test/": "web",
  "shop.test/api": "api",
  "shop.test/api/": "api",
  "shop.test/api?x=/v2": "api",
  "shop.test/api/x": "api",
  "shop.test/apix": "web",
  "shop.test/API": "web",
  "shop.test/api/v2/x": "v2",
  "shop.test/api/v22": "api",
  "SHOP.Test.:8080/api": "api",
  "a.shop.test/api": "any",
  "www.shop.test/": "web",
  "part.shop.test/api": "api",
  "part.shop.test/other": "any",
  "a.b.shop.test/": 404,
  "*.shop.test/": 404,
  ".shop.test/": 404,
  "shop.test.evil.test/": 404,
  "only.test/": 404,
  "empty.test/": 503,
  // Every reading of these paths has the same route.
  "shop.test//x": "web",
  "shop.test/api//x": "api",
  "shop.test/api/a%2Fb%20c;d=1": "api",
  "shop.test/.well-known/..x": "web",
  "shop.test/api/x?to=../..//%zz": "api",
  "shop.test/.%23notes.org": "web",
  "shop.test/bucket/./logs/a.txt": "web",
  "shop.test/a/b/../../c": "web",
  "shop.test/api/a/../b": "api",
  "shop.test/100%": "web",
  "shop.test/caf%C3%A9/api": "web",
  "shop.test/api%20docs": "web",
  "shop.test/login;next=%2Fapi": "web",
  "empty.test/a/%2e%2e//..;/%zz": 503,
  // These would have another route, or none, on some servers.
  "shop.test//api": 400,
  "shop.test/api//v2": 400,
  "shop.test/%61pi": 400,
  "shop.test/api%2fv2": 400,
  "shop.test/api;x/y": 400,
  "shop.test/api\\v2": 400,
  "shop.test/./api": 400,
  "shop.test/x/../api": 400,
  "shop.test//x/api": 400,
  "shop.test/;%2fx/api": 400,
  "shop.test/%2561pi": 400,
  "part.shop.test/x/../api": 400,
  "only.test/api/../admin": 400,
  "only.test/api/..": 400,
  "only.test/api/%2e%2E/admin": 400,
  "only.test/api/..;/admin": 400,
  "only.test/api/x\\..\\..\\admin": 400,
  "only.test/api/%2e%2e/admin/%zz": 400,
};

test("a request goes to the exact host before the wildcard, and to the longest prefix of whole segments", async (t) => {
  const proxy = await startShop(t);
  const answers: Record<string, string | number> = {};
  for (const address of Object.keys(ROUTED)) answers[address] = await answerer(proxy, `http://${address}`);
  t.deepEqual(answers, ROUTED);
  // Later versions of HAProxy refuse some of these themselves.
  for (const host of ["only.test/api", "only.test/api/", "shop.test:80@evil.test", "shop.test,evil.test"]) {
    t.true([400, 404].includes((await send(proxy, "http://x/admin", { headers: { host } })).status), host);
  }
  t.is(seenIn(await send(proxy, "http://shop.test/api//a%2Fb")).url, "/api//a%2Fb", "paths are not rewritten");
  const text = { "content-type": "text/plain" };
  t.like(await send(proxy, "http://none.test"), { headers: text, body: "404 No route for this host and path\n" });
  t.like(await send(proxy, "http://empty.test"), { headers: text, body: "503 No task of the service is available\n" });
});

test("HTTP is redirected, but for known challenges and what a trusted proxy has got by HTTPS", async (t) => {
  const proxy = await startShop(t);
  t.like(await send(proxy, "http://TLS.test:80/a%20b?c=d&e", { method: "POST" }), {
    status: 308,
    headers: { location: "https://tls.test/a%20b?c=d&e" },
  });
  t.is(await answerer(proxy, "https://tls.test"), "web");
  const challenge = "/.well-known/acme-challenge";
  for (const host of ["tls.test", "shop.test", "unrouted.test"]) {
    t.like(await send(proxy, `http://${host}${challenge}/known`), { status: 200, body: "known.print" }, host);
  }
  t.like(await send(proxy, `https://tls.test${challenge}/known`), { status: 200, body: "known.print" });
  t.is(await answerer(proxy, `http://tls.test${challenge}/other`), 308);
  t.is(await answerer(proxy, `http://shop.test${challenge}/other`), "web");
  const headers = { "x-forwarded-proto": "https" };
  t.is(await answerer(proxy, "http://tls.test", { headers }), 308);
  t.is(await answerer(proxy, "http://tls.test", TRUSTED), 308);
  t.is(await answerer(proxy, "http://tls.test", { ...TRUSTED, headers }), "web");
});

test("a task learns the client's address, which only a trusted proxy can state", async (t) => {
  const proxy = await startShop(t);
  const seen = async (url: string, options?: Options): Promise<string[]> =>
    seenIn(await send(proxy, url, options))
      .headers.filter((line) => !/^(host|connection):/.test(line))
      .sort();
  const told = (chain: string, client: string, host: string, port: number, proto: string): string[] => [
    `x-forwarded-for: ${chain}`,
    `x-forwarded-host: ${host}`,
    `x-forwarded-port: ${port}`,
    `x-forwarded-proto: ${proto}`,
    `x-real-ip: ${client}`,
  ];
  const local = told("127.0.0.1", "127.0.0.1", "shop.test", 80, "http");
  t.deepEqual(await seen("http://shop.test"), local);
  t.deepEqual(await seen("http://shop.test", { port: proxy.ports.mapped }), local);
  t.deepEqual(await seen("https://tls.test"), told("127.0.0.1", "127.0.0.1", "tls.test", 443, "https"));
  t.deepEqual(await seen("https://tls.test:8443"), told("127.0.0.1", "127.0.0.1", "tls.test:8443", 8443, "https"));
  const ipv6 = { host: IPV6_LOOPBACK, port: proxy.ports.ipv6 };
  t.deepEqual(await seen("http://shop.test", ipv6), told(ipv6.host, ipv6.host, "shop.test", 80, "http"));

  const misspelt = ["X_Forwarded_For", "X-Forwarded_For", "x_forwarded-proto", "X.Real.IP", "X-Real_IP"];
  const forwarding = ["For", "Proto", "Host", "Port", "Prefix"].map((name) => `X-Forwarded-${name}`);
  for (const name of [...misspelt, ...forwarding, "X-Real-IP", "Forwarded"]) {
    t.deepEqual(await seen("http://shop.test", { headers: { [name]: ["192.0.2.1", "192.0.2.2"] } }), local, name);
  }
  t.deepEqual(await seen("http://shop.test", { headers: { x_realm: "kept" } }), [...local, "x_realm: kept"]);
  t.deepEqual(await seen("http://shop.test", { headers: { connection: "upgrade", upgrade: "h2c" } }), local);

  const stated = {
    ...Object.fromEntries(misspelt.map((name) => [name, "192.0.2.66"])),
    "x-forwarded-for": "192.0.2.1, 2001:db8::2",
    "x-forwarded-proto": "https",
    forwarded: "for=192.0.2.1",
  };
  t.deepEqual(
    await seen("http://shop.test", { ...TRUSTED, headers: stated }),
    told("192.0.2.1, 2001:db8::2, 127.0.9.1", "2001:db8::2", "shop.test", 443, "https"),
  );
  t.deepEqual(await seen("http://shop.test", TRUSTED), told("127.0.9.1", "127.0.9.1", "shop.test", 80, "http"));
});

test("weights hold between services whatever their numbers of tasks, and each service has its counts", async (t) => {
  const [many1, many2, many3, one, idle] = await Promise.all([
    ...([Task.start(t, "many1"), Task.start(t, "many2"), Task.start(t, "many3")] as const),
    ...([Task.start(t, "one"), Task.start(t, "idle")] as const),
  ]);
  one.handlers.set("/missing", (_, response) => response.writeHead(404).end());
  const routes = [plain("shop.test", { many: 25, one: 75, idle: 0, taskless: 100 })];
  const proxy = await RunningHaproxy.start(t, {});
  await proxy.apply({ routes, servers: { many: [many1, many2, many3], one: [one], idle: [idle] } });
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  for (let count = 0; count < 400; count++) t.is((await send(proxy, "http://shop.test", { agent })).status, 200);
  // 300 are expected, and the bounds are seven standard deviations away.
  t.true(one.requests > 240 && one.requests < 360, `${one.requests} of 400`);
  t.is(idle.requests, 0);

  await proxy.apply({ routes, servers: { one: [one], idle: [idle] } });
  for (let count = 0; count < 20; count++) t.is(await answerer(proxy, "http://shop.test/missing", { agent }), 404);
  await proxy.apply({ routes: [plain("shop.test", { one: 1, idle: 0 })], servers: { idle: [idle] } });
  t.is(await answerer(proxy, "http://shop.test"), 503);
  await until("the last request is counted", async () => (await proxy.control.counts()).get("one")?.serverErrors === 1);
  const counts = await proxy.control.counts();
  t.deepEqual(counts.get("one"), { requests: one.requests + 1, clientErrors: 20, serverErrors: 1 });
  t.deepEqual(counts.get("many"), { requests: 420 - one.requests, clientErrors: 0, serverErrors: 0 });
});

test("the health URL answers for any host, fails while the node is drained, and hides no other path", async (t) => {
  const setup = {
    routes: [route("tls.test", "web")],
    servers: { web: [await Task.start(t, "web")] },
    certificates: { "tls.test": certificate("tls", ["tls.test"]) },
  };
  const proxy = await RunningHaproxy.start(t, setup);
  const workerId = await proxy.workerId();
  const origins = ["http://192.0.2.1", "http://tls.test", "https://tls.test"];
  const health = () => Promise.all(origins.map(async (one) => (await send(proxy, `${one}${HEALTH_PATH}?x`)).status));
  t.deepEqual(await health(), [200, 200, 200]);
  await proxy.control.apply({ ...wantedOf(setup), isDrained: true });
  t.deepEqual(await health(), [503, 503, 503]);
  for (const path of ["/", "/health", `${HEALTH_PATH}/x`])
    t.is(await answerer(proxy, `https://tls.test${path}`), "web");
  t.true((await proxy.adopt().adopted())?.isDrained, "a new agent knows it without a manager");
  await proxy.apply(setup);
  t.deepEqual(await health(), [200, 200, 200]);
  t.is(await proxy.workerId(), workerId);
});
