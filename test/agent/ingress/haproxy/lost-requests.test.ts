/** Tests with a real HAProxy which requests count as lost because a running task has closed a reused connection. */
import { Agent, type IncomingMessage } from "node:http";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { answerer, open, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { Task } from "./tasks.js";
import { plain, withRules } from "./wanted.js";

const routes = [plain("shop.test", "web"), withRules(plain("retry.test", "web"), { retries: true })];
const MAX_TRIES = 50;

async function start(t: ExecutionContext) {
  const web = await Task.start(t, "web");
  const lost: string[] = [];
  const onLost = (serviceId: string, count: number) => lost.push(...Array<string>(count).fill(serviceId));
  const setup = { routes, servers: { web: [web] } };
  const proxy = await RunningHaproxy.start(t, setup, { onLost });
  await proxy.apply(setup);
  await proxy.control.counts();
  /** Returns an agent whose connection has had a request. */
  const reusing = async (host = "shop.test"): Promise<Agent> => {
    const agent = new Agent({ keepAlive: true });
    t.teardown(() => agent.destroy());
    await send(proxy, `http://${host}`, { agent });
    return agent;
  };
  /**
   * Has the task fail one request on a reused connection. On a busy machine the proxy may have closed the idle one
   * already, and HAProxy 3.2 would answer a failure on a new one with 502. So the task serves such a request.
   */
  const lose = async (fail: (request: IncomingMessage) => unknown): Promise<void> => {
    const agent = await reusing();
    const requestsBefore = web.requests;
    web.handlers.set("/fail", (request, response) =>
      request.socket.bytesWritten > 0 ? fail(request) : response.end(),
    );
    for (let sent = 1; ; sent++) {
      const reply = await send(proxy, "http://shop.test/fail", { agent }).catch(() => undefined);
      t.is(web.requests - requestsBefore, sent, "each request is sent once");
      if (!reply) return;
      if (reply.status !== 200 || sent === MAX_TRIES) t.fail(`request ${sent} has got the status ${reply.status}`);
    }
  };
  const untilIdle = () =>
    until("all requests have ended", async () => {
      const [header = "", ...rows] = (await proxy.ask("show stat -1 2 -1")).trim().split("\n");
      return rows.every((row) => row.split(",")[header.split(",").indexOf("scur")] === "0");
    });
  /** Returns what is counted after as many readings as that takes. */
  const settled = async (): Promise<string[]> => {
    await untilIdle();
    for (let reading = 0; reading < 4; reading++) await proxy.control.counts();
    return lost.splice(0);
  };
  return { web, proxy, reusing, lose, untilIdle, settled };
}

test("without retry a request is sent once, and its loss is counted once", async (t) => {
  const { web, proxy, reusing, lose, settled } = await start(t);
  await lose(({ socket }) => socket.end());
  await lose(({ socket }) => socket.resetAndDestroy());
  t.deepEqual(await settled(), ["web", "web"]);
  t.deepEqual(await settled(), []);
  web.handlers.set("/fail", ({ socket }) => socket.end());
  const agent = await reusing("retry.test");
  // The last repeat has a new connection. After it, HAProxy 3.2 answers 502, and earlier versions close the client's.
  const outcome = await answerer(proxy, "http://retry.test/fail", { agent }).catch(() => "closed");
  t.true(outcome === "closed" || outcome === 502, `the outcome is ${outcome}`);
  t.deepEqual(await settled(), [], "a route that has the label");
});

test("a client that leaves, an open request and a failure on a new connection are no such loss", async (t) => {
  const { web, proxy, reusing, settled } = await start(t);
  for (const leave of ["destroy", "resetAndDestroy"] as const) {
    const request = open(proxy, "http://shop.test/slow", { agent: await reusing() }).on("error", () => {});
    web.handlers.set("/slow", () => request.socket![leave]());
    await new Promise((resolve) => request.on("close", resolve).end());
  }
  web.handlers.set("/slow", async (_, response) => {
    for (let reading = 0; reading < 4; reading++) await proxy.control.counts();
    response.end();
  });
  t.like(await send(proxy, "http://shop.test/slow"), { status: 200 });
  web.handlers.set("/fail", ({ socket }) => socket.end());
  t.is(await answerer(proxy, "http://shop.test/fail"), 502);
  t.deepEqual(await settled(), []);
});

test("the requests of a task that crashes are not counted", async (t) => {
  const { proxy, lose, untilIdle, settled } = await start(t);
  await lose(({ socket }) => socket.destroy());
  await untilIdle();
  for (let reading = 0; reading < 2; reading++) await proxy.control.counts();
  await proxy.apply({ routes, servers: { web: [await Task.start(t, "next")] } });
  t.deepEqual(await settled(), []);
});

test("nor are those of a replaced task that is killed long after its drain began", async (t) => {
  const { proxy, lose, settled } = await start(t);
  const next = await Task.start(t, "next");
  await lose(async ({ socket }) => {
    await proxy.apply({ routes, servers: { web: [next] } });
    for (let reading = 0; reading < 4; reading++) await proxy.control.counts();
    socket.destroy();
  });
  t.deepEqual(await settled(), []);
});
