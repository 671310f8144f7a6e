/** One real HAProxy under load, without a cluster, so that hundreds of changes fall into the time of 100,000 requests. */
import { Agent } from "node:https";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { http2Session, type Reply, send, sendHttp2, WebSocketClient } from "../agent/ingress/haproxy/clients.js";
import { RunningHaproxy } from "../agent/ingress/haproxy/running-haproxy.js";
import { certificate, Task } from "../agent/ingress/haproxy/tasks.js";
import { type ProxySetup, route } from "../agent/ingress/haproxy/wanted.js";

const REQUESTS = 100_000;
const CLIENTS = 8;
const WEBSOCKETS = 100;
const HOST = "shop.test";

test("no request fails and no WebSocket closes while tasks, weights and certificates change and HAProxy reloads", async (t) => {
  const chat = await Task.start(t, "chat");
  const tasks = [await Task.start(t, "task0")];
  const setupAt = (round: number, web: Task[], canary: Task[]): ProxySetup => ({
    routes: [
      route(HOST, { web: 50, canary: 1 + (round % 100) }),
      route(`${HOST}/chat`, "chat"),
      route(`r${round}.test`, "web"),
    ],
    servers: { web, canary, chat: [chat] },
    certificates: { [HOST]: certificate(`round${round}`, [HOST]) },
  });
  const proxy = await RunningHaproxy.start(t, setupAt(0, tasks, []), { sweepSeconds: 2 });
  const webSockets: WebSocketClient[] = [];
  while (webSockets.length < WEBSOCKETS) webSockets.push(await WebSocketClient.open(proxy, `https://${HOST}/chat`));

  let sent = 0;
  const failures: string[] = [];
  const load = async (request: (body: string | undefined) => Promise<Reply>): Promise<void> => {
    while (sent < REQUESTS) {
      const failure = await request(sent++ % 3 === 0 ? "order" : undefined).then(
        ({ status }) => (status === 200 ? undefined : `status ${status}`),
        (error: Error) => error.message,
      );
      if (failure !== undefined) failures.push(failure);
    }
  };
  const agent = new Agent({ keepAlive: true });
  let session = http2Session(proxy, HOST);
  const overHttp1 = (body: string | undefined) =>
    send(proxy, `https://${HOST}`, { agent, body, method: body && "POST" });
  const overHttp2 = (body: string | undefined): Promise<Reply> => {
    // After a reload the old worker sends GOAWAY. Node.js then refuses the streams that it has not yet sent, which a browser sends anew.
    if (session.closed) session = http2Session(proxy, HOST);
    const used = session;
    return sendHttp2(used, { ":authority": HOST }, body).catch((error: Error) =>
      used.closed && /REFUSED_STREAM|sending frame/.test(error.message) ? overHttp2(body) : Promise.reject(error),
    );
  };
  const clients = Array.from({ length: CLIENTS }, () => [load(overHttp1), load(overHttp2)]).flat();

  const stops: Promise<void>[] = [];
  let round = 0;
  let reloads = 0;
  while (sent < REQUESTS) {
    const old = tasks[round++] as Task;
    const next = await Task.start(t, `task${round}`);
    tasks.push(next);
    // The only task is now of one service, now of the other.
    await proxy.apply(round % 4 < 2 ? setupAt(round, [next], []) : setupAt(round, [], [next]));
    stops.push(until("a drained task has no connections", () => old.connections.size === 0).then(() => old.stop()));
    await proxy.control.maintain();
    if (sent > ((reloads + 1) * REQUESTS) / 6) await proxy.control.reload().then(() => reloads++);
  }
  await Promise.all([...clients, ...stops]);
  agent.destroy();
  session.destroy();

  t.log(`${round} changes and ${reloads} reloads`);
  t.deepEqual(failures, []);
  t.is(
    tasks.reduce((sum, task) => sum + task.requests, 0),
    REQUESTS,
    "no request was repeated",
  );
  t.deepEqual(await Promise.all(webSockets.map((one) => one.echo("open"))), Array(WEBSOCKETS).fill("open"));
});
