/** Tests how a route check treats servers that reset its stream, or send long pages. */
import { once } from "node:events";
import { createServer } from "node:http";
import { constants, createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, connect, type Server } from "node:net";
import test from "ava";
import { httpGet } from "../../../src/agent/network/route-checks/http-get.js";
import { CheckOutcome } from "../../../src/api/generated/tswarm/v1/route_checks.js";

/** Resolves when the check has closed its connection. */
async function ask(server: Server, isH2c: boolean): Promise<{ readonly result: number; readonly bytes: number }> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect(port, "127.0.0.1");
  const closed = once(socket, "close");
  const get = { path: "/", headers: { host: "a.test" } };
  const head = await httpGet(socket, { port, isH2c }, get, 60_000, new AbortController().signal);
  await closed;
  server.close();
  return { result: typeof head === "number" ? head : head.status, bytes: socket.bytesRead };
}

for (const [what, code, type, expected] of [
  ["a gRPC server that takes only calls passes", constants.NGHTTP2_PROTOCOL_ERROR, "application/grpc", 200],
  [
    "another server that resets a GET fails",
    constants.NGHTTP2_PROTOCOL_ERROR,
    "text/html",
    CheckOutcome.CHECK_NO_ANSWER,
  ],
  ["a handler that crashes fails", constants.NGHTTP2_INTERNAL_ERROR, "application/grpc", CheckOutcome.CHECK_NO_ANSWER],
] as const) {
  test(what, async (t) => {
    const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", () => undefined);
      if (headers[":method"] === "GET") stream.close(code);
      else stream.respond({ "content-type": type }, { endStream: true });
    });
    t.is((await ask(server, true)).result, expected);
  });
}

test("a session that ends with an error gives no answer", async (t) => {
  const server = createHttp2Server().on("session", (session) => session.goaway(constants.NGHTTP2_PROTOCOL_ERROR));
  t.is((await ask(server, true)).result, CheckOutcome.CHECK_NO_ANSWER);
});

test("a page is read to its end, but a download is not", async (t) => {
  const readOf = async (size: number): Promise<number> =>
    (
      await ask(
        createServer((_, response) => response.end(Buffer.alloc(size))),
        false,
      )
    ).bytes;
  t.true((await readOf(200_000)) > 200_000);
  t.true((await readOf(10_000_000)) < 2_000_000);
});
