/** The requests that wait while a service is between two tasks, in a real HAProxy. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { constants } from "node:http2";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { type Outcome, parseOutcome } from "../../../../src/agent/ingress/haproxy/log-rules.js";
import { answerer, http2Session, open, seenIn, send, sendHttp2, WebSocketClient } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { plain, route, withRules } from "./wanted.js";

const NO_TASK = { status: 503, body: "503 No task of the service is available\n" };
const betweenTasks = new Set(["web"]);
const certificates = { "shop.test": certificate("c1", ["shop.test"]) };
const routes = [plain("shop.test", "web")];

/** Waits until the current worker holds exactly so many requests. */
function untilHeld(proxy: RunningHaproxy, count: number, tableName = "held-requests"): Promise<unknown> {
  return until(`${count} requests wait`, async () => {
    const table = await proxy.ask(`show table ${tableName}`);
    return [...table.matchAll(/conn_cur=(\d+)/g)].reduce((sum, [, held]) => sum + Number(held), 0) === count;
  });
}

async function logOf(t: ExecutionContext): Promise<{ logPort: number; outcomes: Outcome[] }> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.teardown(() => void socket.close());
  await once(socket, "listening");
  const outcomes: Outcome[] = [];
  socket.on("message", (datagram) => {
    const outcome = /^\d+ /.test(String(datagram)) && parseOutcome(String(datagram).split(" ")[1]!);
    if (outcome) outcomes.push(outcome);
  });
  return { logPort: socket.address().port, outcomes };
}

test("requests of every kind wait for the next task, without a reload", async (t) => {
  const web = await Task.start(t, "web2");
  const all = [
    ...routes,
    plain("*.wild.test/app", "web"),
    withRules(plain("api.test/v1", "web"), { stripsPrefix: true }),
  ];
  const setup = { routes: all, certificates, betweenTasks };
  const proxy = await RunningHaproxy.start(t, setup);
  const workerId = await proxy.workerId();
  const session = http2Session(proxy, "shop.test");
  t.teardown(() => session.destroy());
  const body = Buffer.alloc(3_000_000);
  const replies = Promise.all([
    send(proxy, "http://shop.test/cart?a=b"),
    send(proxy, "https://shop.test/upload", { method: "POST", body }),
    send(proxy, "http://a.wild.test/app/x"),
    send(proxy, "http://api.test/v1/v1/users"),
    sendHttp2(session, { ":authority": "shop.test", ":path": "/form" }, "card=1"),
  ]);
  const opening = WebSocketClient.open(proxy, "http://shop.test/socket");
  await untilHeld(proxy, 6);

  await proxy.apply({ ...setup, servers: { web: [web] } });
  t.deepEqual(
    (await replies).map(seenIn).map(({ url, bodyBytes }) => [url, bodyBytes]),
    [
      ["/cart?a=b", 0],
      ["/upload", body.length],
      ["/app/x", 0],
      ["/v1/users", 0],
      ["/form", 6],
    ],
  );
  const socket = await opening;
  t.is(await socket.echo("hello"), "hello");
  socket.close();
  t.is(await proxy.workerId(), workerId);
});

test("no request fails while one task after the other leaves before the next one comes", async (t) => {
  const tasks = await Promise.all([1, 2, 3, 4].map((number) => Task.start(t, `web${number}`)));
  const proxy = await RunningHaproxy.start(t, { routes, servers: { web: [tasks[0]!] } });
  const answers = new Set<string | number>();
  let isDone = false;
  const visitors = Array.from({ length: 8 }, async () => {
    while (!isDone) answers.add(await answerer(proxy, "http://shop.test/"));
  });
  await until("the first task answers", () => answers.has("web1"));
  for (const task of tasks.slice(1)) {
    await proxy.apply({ routes, betweenTasks });
    await untilHeld(proxy, visitors.length);
    await proxy.apply({ routes, servers: { web: [task] } });
    await until("the next task answers", () => answers.has(task.taskId));
  }
  isDone = true;
  await Promise.all(visitors);
  t.deepEqual([...answers], ["web1", "web2", "web3", "web4"]);
});

test("a request whose client has left gives up its place, and reaches no task", async (t) => {
  const web = await Task.start(t, "web2");
  const { logPort, outcomes } = await logOf(t);
  const setup = { routes, certificates, betweenTasks };
  const proxy = await RunningHaproxy.start(t, setup, { logPort });
  const requests = ["http", "https"].flatMap((scheme) =>
    ["", "card=1", Buffer.alloc(50_000)].map((body) =>
      open(proxy, `${scheme}://shop.test/pay`, { method: "POST" })
        .on("error", () => {})
        .end(body),
    ),
  );
  const [cancelling, closing] = [http2Session(proxy, "shop.test"), http2Session(proxy, "shop.test")];
  t.teardown(() => cancelling.destroy());
  const [cancelled] = [cancelling, closing].map((session) =>
    session
      .request({ ":method": "POST", ":authority": "shop.test", ":path": "/pay" })
      .on("error", () => {})
      .end("card=1"),
  );
  const staying = answerer(proxy, "http://shop.test/");
  await untilHeld(proxy, requests.length + 3);

  for (const request of requests) request.destroy();
  cancelled!.close(constants.NGHTTP2_CANCEL);
  await untilHeld(proxy, 2);
  // HAProxy 2.6 notices this only when the gate opens.
  closing.destroy();
  await once(closing, "close");
  await proxy.apply({ ...setup, servers: { web: [web] } });
  t.is(await staying, "web2");
  await until("all are logged", () => outcomes.length >= requests.length + 2);
  t.is(web.requests, 1);
  const left = { status: 503, cause: "client-left", serviceId: "web", taskId: "", wasHeld: true };
  t.deepEqual(outcomes.slice(0, requests.length + 1), Array(requests.length + 1).fill(left));
});

test("held requests outlast a reload that gives their route other rules, and their headers are as without it", async (t) => {
  const web = await Task.start(t, "web2");
  const setup = { routes, certificates, betweenTasks, trustedProxies: ["127.0.0.1"] };
  const proxy = await RunningHaproxy.start(t, setup);
  const workerId = await proxy.workerId();
  const session = http2Session(proxy, "shop.test");
  t.teardown(() => session.destroy());
  const options = { method: "POST", body: "card=1", headers: { "x-forwarded-for": "203.0.113.7" } };
  const first = send(proxy, "https://shop.test/pay", options);
  const second = sendHttp2(session, { ":authority": "shop.test", ":path": "/form" }, "card=2");
  await untilHeld(proxy, 2);

  const ruled = [withRules(routes[0]!, { requestHeaders: [{ name: "x-release", value: "2" }] })];
  await proxy.apply({ ...setup, routes: ruled });
  t.not(await proxy.workerId(), workerId);
  const third = answerer(proxy, "http://shop.test/");
  await untilHeld(proxy, 1);
  await proxy.apply({ ...setup, routes: ruled, servers: { web: [web] } });
  const unheld = seenIn(await send(proxy, "https://shop.test/pay", options));
  t.true(unheld.headers.includes("x-release: 2"));
  const comparable = (headers: readonly string[]) => headers.filter((line) => !line.startsWith("connection:")).sort();
  t.deepEqual(comparable(seenIn(await first).headers), comparable(unheld.headers));
  t.like(seenIn(await second), { task: "web2", bodyBytes: 6 });
  t.is(await third, "web2");
});

test("a request gets 503 when its time is over", async (t) => {
  const { logPort, outcomes } = await logOf(t);
  const holdMs = 2000;
  const proxy = await RunningHaproxy.start(t, { routes, betweenTasks }, { holdMs, logPort });
  const begunMs = performance.now();
  t.like(await send(proxy, "http://shop.test/"), NO_TASK);
  t.true(performance.now() - begunMs >= 0.9 * holdMs);
  await until("it is logged", () => outcomes.length > 0);
  t.deepEqual(outcomes, [{ status: 503, cause: "no-task", serviceId: "web", taskId: "", wasHeld: true }]);
});

test("the requests of one service go on while those of another wait, also after a restart of the agent", async (t) => {
  const [web, api] = await Promise.all([Task.start(t, "web2"), Task.start(t, "api2")]);
  const setup = { routes: [...routes, plain("api.test", "api")], betweenTasks: new Set(["web", "api"]) };
  const proxy = await RunningHaproxy.start(t, setup);
  const [ofWeb, ofApi] = ["shop", "api"].map((host) => answerer(proxy, `http://${host}.test/`));
  await untilHeld(proxy, 2);
  proxy.adopt();
  await proxy.apply({ ...setup, servers: { api: [api] } });
  t.is(await ofApi, "api2");
  await untilHeld(proxy, 1);
  await proxy.apply({ ...setup, servers: { api: [api], web: [web] } });
  t.is(await ofWeb, "web2");
});

test("a request gets 503 beyond the limit, and when the service turns out to be down", async (t) => {
  // A quarter of (1024 - 400) / 2 connections.
  const limit = 78;
  const proxy = await RunningHaproxy.start(t, { routes, betweenTasks }, { maxDescriptors: 1024 });
  const held = Array.from({ length: limit }, () => answerer(proxy, "http://shop.test/"));
  await untilHeld(proxy, limit);
  t.like(await send(proxy, "http://shop.test/"), NO_TASK);
  await untilHeld(proxy, limit);

  await proxy.apply({ routes });
  t.deepEqual(await Promise.all(held), Array(limit).fill(503));
  t.like(await send(proxy, "http://shop.test/"), NO_TASK);
});

test("a request that passes its gate and is held again needs no second place", async (t) => {
  const limit = 78;
  const api = await Task.start(t, "api2");
  const setup = { routes: [...routes, plain("api.test", "api")], betweenTasks: new Set(["web", "api"]) };
  const proxy = await RunningHaproxy.start(t, setup, { maxDescriptors: 1024 });
  const heldTwice = answerer(proxy, "http://shop.test/");
  const others = Array.from({ length: limit }, () => answerer(proxy, "http://api.test/"));
  await untilHeld(proxy, limit + 1);

  const moved = { ...setup, routes: [plain("shop.test", "api"), plain("api.test", "api")] };
  await proxy.apply(moved);
  await Promise.race([heldTwice, untilHeld(proxy, 1, "held-again")]);
  await proxy.apply({ ...moved, servers: { api: [api] } });
  t.deepEqual(await Promise.all([heldTwice, ...others]), Array(limit + 1).fill("api2"));
});

test("a maintenance page, another service of the route, a redirect to HTTPS and the health URL answer at once", async (t) => {
  const [page, canary, web] = await Promise.all(["page1", "canary1", "web2"].map((id) => Task.start(t, id)));
  const fallback = (serviceId: string) => ({ fallback: { serviceId, port: page!.port, isH2c: false, isTls: false } });
  const setup = {
    routes: [
      withRules(plain("page.test", "web"), fallback("page")),
      withRules(plain("no-page.test", "web"), fallback("stopped")),
      plain("canary.test", { web: 90, canary: 10 }),
      plain("both.test", { stopped: 90, web: 10 }),
      route("shop.test", "web"),
    ],
    servers: { page: [page!], canary: [canary!] },
    betweenTasks,
  };
  const proxy = await RunningHaproxy.start(t, setup);
  t.is(seenIn(await send(proxy, "http://page.test/")).task, "page1");
  t.is(await answerer(proxy, "http://canary.test/"), "canary1");
  t.is(await answerer(proxy, "http://shop.test/", { headers: { "x-forwarded-proto": "https" } }), 308);
  t.like(await send(proxy, "http://both.test/.well-known/tswarm/health"), { status: 200 });

  const held = Promise.all(["no-page", "both"].map((host) => answerer(proxy, `http://${host}.test/`)));
  await untilHeld(proxy, 2);
  await proxy.apply({ ...setup, servers: { web: [web!] } });
  t.deepEqual(await held, ["web2", "web2"]);
});
