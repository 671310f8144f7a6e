/** Tests how the server of the Engine API handles well-behaved, slow and hostile clients. */
import { PassThrough } from "node:stream";
import { setTimeout as wait } from "node:timers/promises";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { ApiError } from "../../../src/engine-api/route.js";
import { ByteBudget } from "../../../src/engine-api/server/byte-budget.js";
import { merged, wholeLines } from "../../../src/engine-api/server/event-routes.js";
import { RequestBody } from "../../../src/engine-api/server/request-body.js";
import type { ServerRoute } from "../../../src/engine-api/server/server-call.js";
import { serve } from "./served.js";

const echo: ServerRoute = {
  method: "POST",
  path: "/services/{id}/update",
  handle: async (call) => ({
    status: 200,
    body: { id: call.params.id, version: call.version, query: call.query.get("version"), body: await call.json() },
  }),
};

test("paths have a version that the server knows, or none", async (t) => {
  const { ask } = await serve(t, [echo]);
  const path = "/services/web%2F1/update?version=7";
  const { status, text, headers } = await ask("POST", `/v1.24${path}`, '{"Name":"web"}');
  t.deepEqual([status, JSON.parse(text)], [200, { id: "web/1", version: 24, query: "7", body: { Name: "web" } }]);
  t.is(headers["content-type"], "application/json");
  t.like(JSON.parse((await ask("POST", path)).text), { version: 57 });
  for (const [version, words] of [
    ["1.58", "client version 1.58 is too new. Maximum supported API version is 1.57"],
    ["1.23", /^client version 1\.23 is too old\. Minimum supported API version is 1\.24/],
  ] as const) {
    const refused = await ask("POST", `/v${version}${path}`);
    t.is(refused.status, 400);
    const { message } = JSON.parse(refused.text) as { message: string };
    if (typeof words === "string") t.is(message, words);
    else t.regex(message, words);
  }
});

test("64-bit integers pass through the server exactly", async (t) => {
  const { ask } = await serve(t, [echo]);
  t.regex((await ask("POST", "/services/web/update", "[18446744073709551615]")).text, /\[18446744073709551615\]/);
});

test("errors are JSON with a message, of exactly the type that clients compare", async (t) => {
  const fail = async () => {
    throw new ApiError(409, "name conflicts");
  };
  const { ask } = await serve(t, [{ method: "GET", path: "/nodes", handle: fail }, echo]);
  const cases = [
    ["GET", "/nodes", undefined, 409, "name conflicts"],
    ["GET", "/services/web/nothing", undefined, 404, "page not found"],
    ["POST", "/services/web/update", "{", 400, /^invalid JSON: /],
    ["POST", "/services/web/update", `${"[".repeat(1e5)}${"]".repeat(1e5)}`, 400, /^invalid JSON: it is nested/],
    ["POST", "/services/%E0%A4%A/update", "{}", 400, /^invalid escape/],
    ["GET", "/containers/json", undefined, 501, /^this node has no Docker Engine/],
  ] as const;
  for (const [method, path, body, status, words] of cases) {
    const answer = await ask(method, path, body);
    t.deepEqual([answer.status, answer.headers["content-type"]], [status, "application/json"], path);
    const { message } = JSON.parse(answer.text) as { message: string };
    if (typeof words === "string") t.is(message, words);
    else t.regex(message, words);
  }
});

test("HEAD and GET of /_ping say the version, with and without one in the path", async (t) => {
  const { ask } = await serve(t, []);
  for (const [method, path] of [
    ["HEAD", "/_ping"],
    ["GET", "/v1.41/_ping"],
  ] as const) {
    const { status, headers, text } = await ask(method, path, undefined, { connection: "keep-alive" });
    t.deepEqual([status, text], [200, method === "GET" ? "OK" : ""]);
    t.like(headers, { "api-version": "1.57", ostype: "linux", swarm: "inactive" });
    t.regex(String(headers["keep-alive"]), /timeout=(9\d|[1-9]\d\d)/, "Go's clients keep connections for 30 s");
  }
});

test("a first line may have a megabyte, since some clients copy the body into it; more is refused", async (t) => {
  const { ask, send } = await serve(t, [echo]);
  const long = await ask("POST", `/services/a/update?Data=${"x".repeat(1_000_000)}&version=3`, "{}");
  t.like(JSON.parse(long.text), { query: "3" });
  t.regex(await send(`GET /?${"x".repeat(1_200_000)}`), /^HTTP\/1\.1 431 [\s\S]*application\/json[\s\S]*"message"/);
});

test("an oversized body is rejected, by its Content-Length or by its actual size", async (t) => {
  const { ask, send } = await serve(t, [echo]);
  t.is((await ask("POST", "/services/a/update", Buffer.alloc(5_000_000, " "))).status, 413);
  const head = "POST /services/a/update HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n";
  const part = `100000\r\n${" ".repeat(0x100000)}\r\n`;
  t.regex(await send(head, ...Array.from({ length: 50 }, () => part)), /^HTTP\/1\.1 413 /);
});

test("a body that does not come in time is refused, and so are many large ones at once", async (t) => {
  const budget = new ByteBudget(100);
  const body = (timeoutMs?: number) => {
    const request = Object.assign(new PassThrough(), { headers: {} });
    return { request, body: new RequestBody(request as never, budget, timeoutMs) };
  };
  const slow = body(20);
  slow.request.write("{");
  t.like(await t.throwsAsync(slow.body.json()), { status: 408 });
  const first = body();
  const second = body();
  first.request.write("1".repeat(80));
  const text = first.body.text();
  await wait(1);
  second.request.end("1".repeat(80));
  t.like(await t.throwsAsync(second.body.text()), { status: 503 });
  first.request.end();
  t.is((await text).length, 80);
  for (const one of [slow, first, second]) one.body.drop();
  t.is(budget.used, 0);
});

test("among a thousand concurrent clients, stalled ones do not block the others", async (t) => {
  t.timeout(60_000);
  const { ask, open } = await serve(t, [echo]);
  const stalling = await Promise.all(Array.from({ length: 700 }, open));
  for (const socket of stalling) {
    socket.on("error", () => socket.destroy());
    socket.write("POST /services/a/update HTTP/1.1\r\nhost: x\r\ncontent-length: 9\r\n\r\n{");
  }
  const answers = await Promise.all(Array.from({ length: 300 }, () => ask("POST", "/services/a/update", "{}")));
  t.true(answers.every(({ status }) => status === 200));
  for (const socket of stalling) socket.destroy();
});

test("connections beyond the limit are rejected until others close", async (t) => {
  t.timeout(60_000);
  const { ask, open, api } = await serve(t, [echo]);
  const silent = await Promise.all(Array.from({ length: 2000 }, open));
  t.like(await ask("GET", "/_ping"), { status: 503 });
  for (const socket of silent) socket.destroy();
  await until("all connections are closed", () => api.connections === 0);
  t.like(await ask("GET", "/_ping"), { status: 200 });
});

test("a stream is sent in chunks as it comes, no faster than it is read, and ends with its client", async (t) => {
  let made = 0;
  let isEnded = false;
  const stream: ServerRoute = {
    method: "GET",
    path: "/tasks/{id}/logs",
    handle: async () => ({
      status: 200,
      contentType: "text/x-log",
      stream: (async function* () {
        try {
          for (; made < 10_000; made++) yield Buffer.alloc(10_000, "a");
        } finally {
          isEnded = true;
        }
      })(),
    }),
  };
  const { open } = await serve(t, [stream]);
  const socket = await open();
  socket.write("GET /tasks/a/logs HTTP/1.1\r\nhost: x\r\n\r\n");
  const head = await new Promise<Buffer>((resolve) => socket.once("data", resolve));
  socket.pause();
  t.regex(head.toString(), /^HTTP\/1\.1 200 [\s\S]*transfer-encoding: chunked/i);
  await wait(200);
  t.true(made < 500, `${made} parts for a client that does not read`);
  socket.destroy();
  await until("the request ends", () => isEnded);
  t.true(made < 500);
});

test("two event streams are merged line by line, until an endless one is interrupted", async (t) => {
  async function* parts(...texts: readonly string[]) {
    for (const text of texts) {
      await wait(1);
      yield Buffer.from(text);
    }
  }
  const read = async (endsWithFirst: boolean) => {
    const lines: string[] = [];
    const both = [wholeLines(parts('{"a"', ":1}\n{", '"a":2}\n')), parts('{"b":1}\n')];
    for await (const part of merged(both, endsWithFirst)) lines.push(...part.toString().trim().split("\n"));
    return lines.sort();
  };
  t.deepEqual(await read(false), ['{"a":1}', '{"a":2}', '{"b":1}']);
  t.true((await read(true)).length < 3);
});
