/** Tests what is proxied to the node's Docker Engine, which a small fake server replaces. */
import { createServer } from "node:http";
import { setTimeout as wait } from "node:timers/promises";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { serve } from "./served.js";

test("requests go to the engine as they are, bodies of any length included, and its answers come back", async (t) => {
  const { ask } = await serve(t, [], async (request, response) => {
    let bytes = 0;
    for await (const part of request) bytes += (part as Buffer).length;
    response.writeHead(201, { "x-own": "yes", "content-type": "application/x-tar" });
    response.end(`${request.method} ${request.url} ${request.headers["x-registry-auth"]} ${bytes}`);
  });
  const { status, headers, text } = await ask("PUT", "/v1.41/containers/a/archive?path=/", Buffer.alloc(20_000_000), {
    "x-registry-auth": "e30=",
  });
  t.deepEqual([status, headers["x-own"], headers["content-type"]], [201, "yes", "application/x-tar"]);
  t.is(text, "PUT /v1.41/containers/a/archive?path=/ e30= 20000000");
});

test("the engine's response is streamed with backpressure, and cancelled when the client disconnects", async (t) => {
  let sent = 0;
  let isClosed = false;
  const { open } = await serve(t, [], async (_request, response) => {
    response.on("close", () => {
      isClosed = true;
    });
    while (!isClosed && sent < 200_000_000) {
      sent += 100_000;
      if (!response.write(Buffer.alloc(100_000)))
        await Promise.race([wait(1000), new Promise((go) => response.once("drain", go))]);
    }
  });
  const socket = await open();
  socket.pause();
  socket.write("GET /images/a/get HTTP/1.1\r\nhost: x\r\n\r\n");
  await wait(300);
  t.true(sent < 10_000_000, `${sent} bytes for a client that does not read`);
  socket.destroy();
  await until("the engine's connection is closed", () => isClosed);
  t.pass();
});

test("an upgraded connection is piped to the engine, and either side may half-close it", async (t) => {
  const engine = createServer();
  engine.on("upgrade", (request, socket, head) => {
    socket.write(`HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: ${request.headers.upgrade}\r\n\r\n`);
    let text = head.toString();
    socket.on("data", (part: Buffer) => {
      text += part;
    });
    socket.on("end", () => socket.end(text.toUpperCase()));
  });
  const { open } = await serve(t, [], engine);
  const socket = await open();
  socket.write(
    "POST /exec/1/start HTTP/1.1\r\nhost: x\r\nconnection: Upgrade\r\nupgrade: tcp\r\ncontent-length: 2\r\n\r\n{}abc",
  );
  let text = "";
  socket.on("data", (part) => {
    text += part;
  });
  await wait(20);
  socket.end("def");
  await new Promise((resolve) => socket.once("close", resolve));
  t.regex(text, /^HTTP\/1\.1 101 [\s\S]*\r\n\r\n\{\}ABCDEF$/);
});

test("an engine's socket that leads back to the server is noticed", async (t) => {
  const { ask } = await serve(t, []);
  const { status, text } = await ask("GET", "/containers/json", undefined, { via: "1.1 tswarm" });
  t.is(status, 508);
  t.regex(text, /leads back to tswarm/);
});
