/** One real HAProxy under load, while the rules of its route change. Most changes reload it. */
import { createHash } from "node:crypto";
import { Agent } from "node:https";
import test from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import type { RouteRules } from "../../../../src/api/generated/tswarm/v1/route_rules.js";
import { rounds } from "../../../soak.js";
import { http2Session, type Reply, seenIn, send, sendHttp2, WebSocketClient } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { type ProxySetup, route, withRules } from "./wanted.js";

const CHANGES = rounds(8, 100);
const REQUESTS_PER_CHANGE = rounds(150, 1000);
const WEBSOCKETS_PER_CHANGE = 10;
const CLIENTS = 4;
const HOST = "shop.test";
const headers = { authorization: `Basic ${btoa("ann:secret")}` };
const passwordFiles = [{ secretId: "users", text: `ann:{SHA}${createHash("sha1").update("secret").digest("base64")}` }];

test("no request fails and no WebSocket closes while the rules of a route change", async (t) => {
  t.timeout(rounds(120_000, 1_200_000));
  const web = await Task.start(t, "web");
  const login = await Task.start(t, "login");
  const at = (task: Task, host: string) => ({ url: `http://${host}:${task.port}/`, skipsVerification: false });
  const kinds: readonly Partial<RouteRules>[] = [
    { compresses: true, hsts: "max-age=60" },
    { forwardAuth: { serviceId: "login", upstream: at(login, "login") }, identityHeaders: ["remote-user"] },
    { allowed: ["127.0.0.0/8"], rateLimit: { requests: 1_000_000, periodSeconds: 1 } },
    { basicAuth: { secretId: "users" }, cors: { origins: ["*"], allowsCredentials: false } },
    { stripsPrefix: true, algorithm: "source-hash" },
    { upstream: at(web, web.address) },
  ];
  const certificates = { [HOST]: certificate("shop", [HOST]) };
  const setupAt = (change: number): ProxySetup => {
    const kind = kinds[change % (kinds.length + 1)];
    const rules = kind ? { ...kind, responseHeaders: [{ name: "x-change", value: `${change}` }] } : {};
    const routes = [withRules(route(`${HOST}/app`, "web"), rules, { target: { port: web.port, isH2c: false } })];
    return { routes, certificates, passwordFiles, servers: { web: [web], login: [login] } };
  };
  const proxy = await RunningHaproxy.start(t, setupAt(0));

  let answered = 0;
  let isOver = false;
  const failures: string[] = [];
  const load = async (request: (body: string | undefined) => Promise<Reply>): Promise<void> => {
    for (let count = 0; !isOver; count++, answered++) {
      const body = count % 3 === 0 ? "order" : undefined;
      const reply = await request(body).catch((error: Error) => ({ status: 0, headers: {}, body: error.message }));
      const isGood = reply.status === 200 && seenIn(reply).bodyBytes === (body?.length ?? 0);
      if (!isGood) failures.push(`${reply.status} ${reply.body}`);
    }
  };
  const agent = new Agent({ keepAlive: true });
  let session = http2Session(proxy, HOST);
  const overHttp1 = (body: string | undefined) =>
    send(proxy, `https://${HOST}/app`, { agent, headers, body, method: body && "POST" });
  const overHttp2 = (body: string | undefined): Promise<Reply> => {
    // After a reload the old worker sends GOAWAY. Node.js then refuses the streams that it has not yet sent, which a browser sends anew.
    if (session.closed) session = http2Session(proxy, HOST);
    const used = session;
    return sendHttp2(used, { ":authority": HOST, ":path": "/app", ...headers }, body).catch((error: Error) =>
      used.closed && /REFUSED_STREAM|sending frame/.test(error.message) ? overHttp2(body) : Promise.reject(error),
    );
  };
  const clients = Array.from({ length: CLIENTS }, () => [load(overHttp1), load(overHttp2)]).flat();

  // Each worker gets some, so that none of them can end.
  const webSockets: WebSocketClient[] = [];
  t.teardown(() => {
    isOver = true;
    for (const webSocket of webSockets) webSocket.close();
    for (const client of [agent, session]) client.destroy();
  });
  for (let change = 1; change <= CHANGES; change++) {
    const goal = answered + REQUESTS_PER_CHANGE;
    for (let count = 0; count < WEBSOCKETS_PER_CHANGE; count++) {
      webSockets.push(await WebSocketClient.open(proxy, `https://${HOST}/app`, { headers }));
    }
    await proxy.apply(setupAt(change));
    await until("more requests are answered", () => answered >= goal);
  }
  isOver = true;
  await Promise.all(clients);

  t.log(`${answered} requests and ${webSockets.length} WebSockets through ${CHANGES} changes`);
  t.deepEqual(failures, []);
  t.is(web.requests, answered, "no request was repeated");
  const echoes = await Promise.all(webSockets.map((one) => one.echo("open").catch(() => undefined)));
  t.is(echoes.filter((echo) => echo !== "open").length, 0);
});
