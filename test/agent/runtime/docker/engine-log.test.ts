import { createServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import test from "ava";
import { EngineClient } from "../../../../src/agent/engine/engine-client.js";
import { EngineLog } from "../../../../src/agent/runtime/docker/engine-log.js";
import { LogStream } from "../../../../src/api/generated/docker/swarmkit/v1/logbroker.js";
import { temporaryDirectory } from "../../../temporary-directory.js";

function frame(text: string): Buffer {
  const data = Buffer.from(`2026-12-19T19:53:12.123456789Z ${text}`);
  const header = Buffer.from([1, 0, 0, 0, 0, 0, 0, 0]);
  header.writeUInt32BE(data.length, 4);
  return Buffer.concat([header, data]);
}

test("a log whose end comes after its last line was read has ended, and is not taken for one that stalls", async (t) => {
  const socketPath = join(temporaryDirectory(t), "engine.sock");
  let answer: ServerResponse | undefined;
  const server = createServer((request, response) => {
    if (request.url === "/_ping") return response.writeHead(200, { "api-version": "1.41" }).end("OK");
    answer = response;
    return response.writeHead(200).write(frame("a line\n"));
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  t.teardown(() => server.close());
  const part = {
    containerId: "c",
    hasTerminal: false,
    streams: [LogStream.LOG_STREAM_STDOUT],
    lines: undefined,
    sinceNanos: 0n,
    follow: false,
  };
  const log = await EngineLog.open(new EngineClient(socketPath), part, () => {});
  const lines: string[] = [];
  while (!log.hasEnded) {
    const read = log.read();
    lines.push(...read.map(({ data }) => data.toString()));
    if (read.length > 0) answer!.end();
    else t.true(await log.more(60_000));
  }
  t.deepEqual(lines, ["a line\n"]);
  t.is(log.failure, undefined);
});
