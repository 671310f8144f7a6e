/** Tests with a real HAProxy which requests count as successes and as failures. Its versions log and count a client that leaves differently. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { constants } from "node:http2";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { FailureCounter } from "../../../../src/agent/ingress/access-log/failure-counter.js";
import { type FailedRequest, LineMaker } from "../../../../src/agent/ingress/access-log/line-maker.js";
import { http2Session, open, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { type ProxySetup, plain, route, withRules } from "./wanted.js";

/** What is added to the time that HAProxy has measured, so that no test has to wait. */
const PATIENCE_MS = 2000;
const routes = [
  plain("shop.test", "web"),
  route("tls.test", "web"),
  withRules(plain("old.test", "web"), { redirect: { location: "/new", status: 302 } }),
];

async function start(t: ExecutionContext, accessLog?: ProxySetup["accessLog"]) {
  const task = await Task.start(t, "task1");
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  t.teardown(() => void socket.close());
  await once(socket, "listening");
  const counter = new FailureCounter();
  counter.follow(routes);
  const failed: FailedRequest[] = [];
  const onFailure = (request: FailedRequest): void => {
    failed.push(request);
    counter.add({ ...request, durationMs: request.durationMs + PATIENCE_MS });
  };
  const maker = new LineMaker("host1", {}, () => {}, onFailure);
  socket.on("message", (datagram) => maker.add(datagram, datagram.length - 1));
  const certificates = { "tls.test": certificate("c1", ["tls.test"]) };
  const setup = { routes, servers: { web: [task] }, certificates, accessLog };
  const options = { logPort: socket.address().port, takeFailures: () => counter.take() };
  const proxy = await RunningHaproxy.start(t, setup, options);
  await proxy.apply(setup);
  /** Returns the counts that are not 0, once so many requests have ended and so many have failed. */
  const counted = async (requests: number, failures: number): Promise<Record<string, number>> => {
    await until("the failures are logged", () => failed.length >= failures);
    await until(
      "the requests are counted",
      async () => (await proxy.control.counts()).get("web")!.requests >= requests,
    );
    const all = { ...(await proxy.control.counts()).get("web"), ...proxy.control.outcomes.get("web") };
    return Object.fromEntries(Object.entries(all).filter(([, count]) => count > 0));
  };
  return { proxy, task, setup, failed, counted };
}

for (const accessLog of [undefined, { hasQueries: true, serviceNames: {} }]) {
  const title = `with${accessLog ? "" : "out"} an access log`;

  test(`a request that a hung task leaves unanswered is a failure, and no 4xx, ${title}`, async (t) => {
    const { proxy, task, failed, counted } = await start(t, accessLog);
    for (const leave of ["destroy", "resetAndDestroy"] as const) {
      const request = open(proxy, "http://shop.test/?a=b").on("error", () => {});
      task.handlers.set("/?a=b", () => request.socket![leave]());
      await new Promise((resolve) => request.on("close", resolve).end());
    }
    const session = http2Session(proxy, "tls.test").on("error", () => {});
    t.teardown(() => session.destroy());
    for (const isCancelled of [true, false]) {
      const stream = session.request({ ":authority": "tls.test", ":path": "/" }).on("error", () => {});
      task.handlers.set("/", () => (isCancelled ? stream.close(constants.NGHTTP2_CANCEL) : session.destroy()));
      await once(stream.end(), "close");
    }
    t.deepEqual(await counted(4, 4), { requests: 4, frontPageFailures: 4, unanswered: 4, frontPageUnanswered: 4 });
    t.true(failed.every(({ hasLeft, method, path }) => hasLeft && method === "GET" && path === "/"));
  });

  test(`a deployment's own request is no failure, ${title}`, async (t) => {
    const { proxy, task, counted } = await start(t, accessLog);
    const options = { headers: { "user-agent": "tswarm-deploy" } };
    const request = open(proxy, "http://shop.test/", options).on("error", () => {});
    task.handlers.set("/", () => request.destroy());
    await new Promise((resolve) => request.on("close", resolve).end());
    task.handlers.set("/", (_, response) => response.writeHead(502).end());
    await send(proxy, "http://shop.test/", options);
    t.deepEqual(await counted(2, 2), { requests: 2 });
  });

  test(`only a task's response below 400 is a success, and errors are told apart by their page, ${title}`, async (t) => {
    const { proxy, task, counted } = await start(t, accessLog);
    const answers = { "/missing": 404, "/": 500, '/a"b?1': 500, '/a"b?2': 503 };
    for (const [path, status] of Object.entries(answers)) {
      task.handlers.set(path, (_, response) => response.writeHead(status).end());
      await send(proxy, `http://shop.test${path}`);
    }
    t.like(await send(proxy, "http://old.test/"), { status: 302 });
    const failures = { frontPageFailures: 1, otherPageFailures: 1, samePageFailures: 1 };
    t.deepEqual(await counted(5, 3), { requests: 5, clientErrors: 1, serverErrors: 3, ...failures });
    await send(proxy, "http://shop.test/well");
    t.like(await counted(6, 3), { successes: 1 });
  });
}

test("a stream is a success when it begins, and neither its end, a reload nor a new agent adds one", async (t) => {
  const { proxy, task, setup, counted } = await start(t);
  const stream = new Promise<ServerResponse>((resolve) => task.handlers.set("/events", (_, one) => resolve(one)));
  const request = open(proxy, "http://shop.test/events").end();
  (await stream).write("data: 1\n\n");
  const [response] = await once(request, "response");
  t.deepEqual(await counted(0, 0), { successes: 1 });
  (await stream).end();
  await once(response.resume(), "end");
  t.deepEqual(await counted(1, 0), { requests: 1, successes: 1 });

  task.handlers.set("/", (_, one) => one.writeHead(500).end());
  await send(proxy, "http://shop.test/");
  await counted(2, 1);
  await proxy.control.reload();
  await send(proxy, "http://shop.test/");
  await counted(3, 2);
  proxy.adopt();
  await proxy.apply(setup);
  t.deepEqual(await counted(3, 2), { requests: 3, serverErrors: 2, frontPageFailures: 2, successes: 1 });
  await send(proxy, "http://shop.test/well");
  t.like(await counted(4, 2), { successes: 2 });
});
