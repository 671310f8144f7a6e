/** Streams through a real HAProxy: HTTP/2, gRPC, events and large bodies. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import test from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { http2Session, open, seenIn, send, sendHttp2 } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { route } from "./wanted.js";

const SITE = { routes: [route("tls.test", "web")], certificates: { "tls.test": certificate("tls", ["tls.test"]) } };
const LARGE = Buffer.alloc(8 << 20, "x");

test("HTTP/2 is negotiated, and bodies and events pass as they come", async (t) => {
  const web = await Task.start(t, "web");
  const proxy = await RunningHaproxy.start(t, { ...SITE, servers: { web: [web] } });
  const address = `tls.test:${proxy.ports.https}`;
  const curl = await promisify(execFile)("curl", [
    ...["-sk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_version} %{http_code}"],
    ...["--resolve", `${address}:127.0.0.1`, `https://${address}/`],
  ]);
  t.is(curl.stdout, "2 200");

  const session = http2Session(proxy, "tls.test");
  t.teardown(() => session.destroy());
  t.is(seenIn(await sendHttp2(session, { ":authority": "tls.test" }, LARGE)).bodyBytes, LARGE.length);
  t.is(seenIn(await send(proxy, "https://tls.test", { method: "PUT", body: LARGE })).bodyBytes, LARGE.length);
  web.handlers.set("/large", (_, response) => response.end(LARGE));
  t.is((await sendHttp2(session, { ":authority": "tls.test", ":path": "/large" })).body.length, LARGE.length);

  const begun = new Promise<ServerResponse>((resolve) =>
    web.handlers.set("/events", (_, response) => resolve(response)),
  );
  const request = open(proxy, "https://tls.test/events").end();
  const events = await begun;
  events.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
  const [response] = (await once(request, "response")) as [IncomingMessage];
  for (const event of ["data: 1\n\n", "data: 2\n\n"]) {
    events.write(event);
    t.is(String((await once(response, "data"))[0]), event);
  }
  response.destroy();
  await until("the task learns that the client has left", () => web.connections.size === 0);
});

test("a WebSocket on an HTTP/2 connection reaches a task that speaks HTTP/1.1, and outlives a reload", async (t) => {
  const proxy = await RunningHaproxy.start(t, { ...SITE, servers: { web: [await Task.start(t, "web")] } });
  const session = http2Session(proxy, "tls.test");
  t.teardown(() => session.destroy());
  await once(session, "remoteSettings");
  // RFC 8441, as browsers use it.
  const headers = { ":method": "CONNECT", ":protocol": "websocket", ":authority": "tls.test", ":path": "/" };
  const stream = session.request({ ...headers, "sec-websocket-version": "13" });
  t.like((await once(stream, "response"))[0], { ":status": 200 });
  await proxy.control.reload();
  stream.write(Buffer.from("\x81\x82\0\0\0\0hi", "latin1"));
  t.deepEqual((await once(stream, "data"))[0], Buffer.from("\x81\x02hi", "latin1"));
});

test("gRPC streams both ways to a task without TLS, through its drain, and gets its trailers", async (t) => {
  const same = (bytes: Buffer): Buffer => bytes;
  const server = new grpc.Server();
  t.teardown(() => server.forceShutdown());
  const chat = (call: grpc.ServerDuplexStream<Buffer, Buffer>): void => {
    const metadata = grpc.Metadata.fromHttp2Headers({ client: String(call.metadata.get("x-forwarded-for")) });
    call.on("data", (message: Buffer) => call.write(message));
    call.on("end", () => call.emit("error", { code: grpc.status.ABORTED, details: "enough", metadata }));
  };
  server.register("/test.Echo/Chat", chat, same, same, "bidi");
  const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  const proxy = await RunningHaproxy.start(t, {});
  await proxy.apply({ ...SITE, servers: { web: [{ taskId: "grpc", address: "127.0.0.1", port, isH2c: true }] } });

  const credentials = grpc.credentials.createSsl(null, null, null, { rejectUnauthorized: false });
  const client = new grpc.Client(`127.0.0.1:${proxy.ports.https}`, credentials, {
    "grpc.ssl_target_name_override": "tls.test",
    "grpc.default_authority": "tls.test:443",
    "grpc.enable_http_proxy": 0,
  });
  t.teardown(() => client.close());
  const call = client.makeBidiStreamRequest("/test.Echo/Chat", same, same);
  const echo = async (text: string): Promise<string> => {
    call.write(Buffer.from(text));
    return String((await once(call, "data"))[0]);
  };
  t.is(await echo("one"), "one");
  await proxy.apply(SITE);
  t.is(await echo("two"), "two");
  const [status] = (await once(call.end(), "error")) as [grpc.ServiceError];
  t.like(status, { code: grpc.status.ABORTED, details: "enough" });
  t.deepEqual(status.metadata.get("client"), ["127.0.0.1"]);
});
