import { once } from "node:events";
import { createServer, get, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { createInterface } from "node:readline";
import test from "ava";
import { EventStream } from "../../../src/dashboard/server/event-stream.js";

test("a browser that is behind gets only the newest data of each part, and all items", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  t.teardown(() => server.close().closeAllConnections());
  await once(server, "listening");
  const answered = once(get({ host: "127.0.0.1", port: (server.address() as AddressInfo).port }), "response");
  const stream = new EventStream(...((await once(server, "request")) as [IncomingMessage, ServerResponse]));
  const large = "x".repeat(1 << 20);
  let isTaken = false;
  const appended = stream.append(`${large}\n`).then(() => (isTaken = true));
  for (let count = 1; count <= 1000; count++) stream.replace(count % 2 === 0 ? "even" : "odd", `${count}\n`);
  await Promise.resolve();
  t.false(isTaken);
  void appended.then(() => stream.end());
  const [input] = (await answered) as [IncomingMessage];
  const lines: string[] = [];
  for await (const line of createInterface({ input })) lines.push(line === large ? "items" : line);
  t.deepEqual(lines, ["items", "999", "1000"]);
});
