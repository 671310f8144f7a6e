/** The limits of a real HAProxy: the size and number of headers, the window of HTTP/2, repeated requests and old workers. */
import { once } from "node:events";
import { Agent, type IncomingMessage, type ServerResponse } from "node:http";
import { connect, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import test from "ava";
import { rounds } from "../../../soak.js";
import { answerer, http2Session, seenIn, send, sendHttp2, WebSocketClient } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { plain, route, withRules } from "./wanted.js";

const SITE = {
  routes: [route("tls.test", "web"), route("tls.test/h2c", "h2c"), plain("shop.test", "web")],
  certificates: { "tls.test": certificate("tls", ["tls.test"]) },
};
const ROOMY = { maxHeaderSize: 1 << 17 };
const ROOMY_HTTP2 = { maxHeaderListPairs: 400, maxSendHeaderBlockLength: 1 << 18 };

/** Returns headers whose lines have so many bytes in all. */
function headersOf(count: number, bytes: number): Record<string, string> {
  const names = Array.from({ length: count }, (_, index) => `x-${100 + index}`);
  return Object.fromEntries(
    names.map((name) => [name, "v".repeat(Math.floor(bytes / count) - `${name}: \r\n`.length)]),
  );
}

for (const count of [1, 250]) {
  test(`64 KiB in ${count} header lines pass in both directions, by HTTP/1.1 and HTTP/2`, async (t) => {
    // Node.js takes no more than this by HTTP/2, where each line counts 32 bytes more, and the proxy adds some.
    const headers = headersOf(count, 65_536);
    const headers2 = headersOf(count, 65_000 - 32 * count);
    const web = await Task.start(t, "web");
    web.handlers.set("/large", (_, response) => response.writeHead(200, headers).end());
    web.handlers.set("/large2", (_, response) => response.writeHead(200, headers2).end());
    const h2c = createServer(ROOMY_HTTP2, (request, response) => {
      response.writeHead(200, headers2).end(String(Object.keys(headers2).every((name) => name in request.headers)));
    }).listen(0, "127.0.0.1");
    t.teardown(() => void h2c.close());
    await once(h2c, "listening");
    const server = { taskId: "h2c", address: "127.0.0.1", port: (h2c.address() as AddressInfo).port, isH2c: true };
    const proxy = await RunningHaproxy.start(t, { ...SITE, servers: { web: [web], h2c: [server] } });
    const lines = (some: object): string[] => Object.entries(some).map(([name, value]) => `${name}: ${value}`);
    const ours = (seen: readonly string[]): string[] => seen.filter((line) => /^x-\d/.test(line));

    const body = Buffer.alloc(1 << 20);
    const seen = seenIn(await send(proxy, "https://tls.test/%41", { method: "POST", headers, body }));
    t.deepEqual([ours(seen.headers), seen.bodyBytes], [lines(headers), body.length]);
    t.like(await send(proxy, "http://shop.test/large", ROOMY), { status: 200, headers });

    const options = { ...ROOMY_HTTP2, servername: "tls.test", rejectUnauthorized: false };
    const session = connect(`https://127.0.0.1:${proxy.ports.https}`, options);
    t.teardown(() => session.destroy());
    const ask = (path: string, more = {}) => sendHttp2(session, { ":authority": "tls.test", ":path": path, ...more });
    t.deepEqual(ours(seenIn(await ask("/", headers)).headers), lines(headers));
    t.like(await ask("/large2"), { status: 200, headers: headers2 });
    t.like(await ask("/h2c", headersOf(count, 64_000 - 32 * count)), { status: 200, headers: headers2, body: "true" });
  });
}

test("far more headers are refused", async (t) => {
  const web = await Task.start(t, "web");
  web.handlers.set("/large", (_, response) => response.writeHead(200, headersOf(4, 100_000)).end());
  const proxy = await RunningHaproxy.start(t, { ...SITE, servers: { web: [web] } });
  t.is(await answerer(proxy, "http://shop.test", { headers: headersOf(400, 8000) }), 400);
  t.is(await answerer(proxy, "http://shop.test/large", ROOMY), 502);
});

test("a client of HTTP/2 may send megabytes without waiting for the proxy", async (t) => {
  const session = http2Session(await RunningHaproxy.start(t, SITE), "tls.test");
  t.teardown(() => session.destroy());
  await once(session, "remoteSettings");
  t.true(session.remoteSettings.initialWindowSize! >= 2 << 20);
});

test("with retry, a GET or HEAD is repeated when a reused connection closes before any answer, and no other request is", async (t) => {
  const web = await Task.start(t, "web");
  const routes = [withRules(plain("shop.test", "web"), { retries: true })];
  const proxy = await RunningHaproxy.start(t, { routes, servers: { web: [web] } });
  /** Returns whether the client has got an answer, and how often the task has got the request. */
  const outcome = async (method: string, fail: (request: IncomingMessage) => void, isFirst = false) => {
    const agent = new Agent({ keepAlive: true });
    t.teardown(() => agent.destroy());
    if (!isFirst) await send(proxy, "http://shop.test", { agent });
    let count = 0;
    web.handlers.set("/once", (request, response: ServerResponse) => (count++ ? response.end() : fail(request)));
    const reply = await send(proxy, "http://shop.test/once", { agent, method }).catch(() => undefined);
    return [reply?.status === 200, count];
  };
  for (const fail of [
    ({ socket }: IncomingMessage) => socket.end(),
    ({ socket }: IncomingMessage) => socket.resetAndDestroy(),
  ]) {
    for (const method of ["GET", "HEAD"]) t.deepEqual(await outcome(method, fail), [true, 2], method);
    for (const method of ["POST", "PUT", "DELETE"]) t.deepEqual(await outcome(method, fail), [false, 1], method);
    t.deepEqual(await outcome("GET", fail, true), [false, 1], "a new connection");
  }
  const half = "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf";
  t.deepEqual(await outcome("GET", ({ socket }) => socket.end(half)), [false, 1], "half an answer");
});

test("WebSockets outlive many reloads", async (t) => {
  const proxy = await RunningHaproxy.start(t, { ...SITE, servers: { web: [await Task.start(t, "web")] } });
  const sockets: WebSocketClient[] = [];
  for (let reload = 0; reload < rounds(22, 100); reload++) {
    for (let count = 0; count < rounds(1, 10); count++)
      sockets.push(await WebSocketClient.open(proxy, "https://tls.test"));
    await proxy.control.reload();
  }
  for (const socket of sockets) t.is(await socket.echo("still there").finally(() => socket.close()), "still there");
});
