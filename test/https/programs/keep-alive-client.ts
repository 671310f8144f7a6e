/**
 * Sends requests on keep-alive connections until SIGTERM, and never repeats one. Half of the connections use HTTP/2, every other request is a POST, and some
 * take a while. It prints a {@link KeepAliveReport} in JSON five times a second, and at its end.
 *
 * usage: keep-alive-client.js NAME PER_SECOND CONNECTIONS_PER_ADDRESS ADDRESS…
 */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout as pause, setImmediate } from "node:timers/promises";
import type { Echo } from "./backend.js";

export interface KeepAliveReport {
  /** The requests that have ended, including those that failed. */
  requests: number;
  failed: number;
  /** The first failures, one line each. */
  readonly failures: string[];
  /** The connections that were opened. */
  connections: number;
  /** The versions of the backend that have answered. */
  readonly versions: string[];
}

type Send = (method: string, path: string, body: string | undefined) => Promise<readonly [number, string]>;

/** Far above any answer on a busy machine. A request to a task that is gone gets none at all. */
const TIMEOUT_MS = 60_000;
const MAX_FAILURES = 20;
const SLOW_EVERY = 200;

const [name = "", perSecond, perAddress, ...addresses] = process.argv.slice(2);
const intervalMs = (1000 * Number(perAddress) * addresses.length) / Number(perSecond);
const report: KeepAliveReport = { requests: 0, failed: 0, failures: [], connections: 0, versions: [] };
let isOver = false;

function overHttp1(address: string): Send {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  return async (method, path, body) => {
    const options = { agent, host: address, servername: name, headers: { host: name }, timeout: TIMEOUT_MS };
    const call = request({ ...options, method, path }).end(body);
    call.on("timeout", () => call.destroy(new Error("no answer")));
    call.on("socket", () => {
      if (!call.reusedSocket) report.connections++;
    });
    const [response] = (await once(call, "response")) as [IncomingMessage];
    return [response.statusCode!, await text(response)];
  };
}

function overHttp2(address: string): Send {
  let session: ClientHttp2Session | undefined;
  return async (method, path, body) => {
    // Timers run before input is read, so a GOAWAY may have arrived that the session does not know of yet.
    await setImmediate();
    if (!session || session.closed || session.destroyed) {
      // The error of a session is also that of its request.
      session = connectHttp2(`https://${address}`, { servername: name }).on("error", () => undefined);
      report.connections++;
    }
    const stream = session.request({ ":authority": name, ":method": method, ":path": path }).end(body);
    stream.setTimeout(TIMEOUT_MS, () => stream.destroy(new Error("no answer")));
    let status = 0;
    stream.on("response", (headers) => {
      status = Number(headers[":status"]);
    });
    const answer = await text(stream);
    return [status, answer];
  };
}

async function keepSending(send: Send, what: string): Promise<void> {
  let dueMs = performance.now();
  for (let turn = 1; !isOver; turn++) {
    const body = turn % 2 === 0 ? `order ${turn}` : undefined;
    const method = body ? "POST" : "GET";
    const begun = Date.now();
    try {
      const [status, answer] = await send(method, turn % SLOW_EVERY === 0 ? "/?wait=300" : "/", body);
      if (status !== 200) throw new Error(`status ${status}`);
      const { version, bodyBytes } = JSON.parse(answer) as Echo;
      if (bodyBytes !== (body?.length ?? 0)) throw new Error(`${bodyBytes} bytes have arrived`);
      if (!report.versions.includes(version)) report.versions.push(version);
    } catch (error) {
      const line = `${new Date(begun).toISOString()} ${method} ${what}: ${error} after ${Date.now() - begun} ms`;
      if (++report.failed <= MAX_FAILURES) report.failures.push(line);
    }
    report.requests++;
    // A busy machine sends fewer requests, and no burst afterwards.
    dueMs = Math.max(dueMs + intervalMs, performance.now());
    await pause(Math.max(0, dueMs - performance.now()));
  }
}

const print = () => process.stdout.write(`${JSON.stringify(report)}\n`);
process.once("SIGTERM", () => {
  isOver = true;
});
// The reader of the output has exited.
process.stdout.on("error", () => process.exit(0));
setInterval(print, 200);
await Promise.all(
  addresses.flatMap((address) =>
    Array.from({ length: Number(perAddress) }, (_, at) =>
      at % 2 === 0
        ? keepSending(overHttp1(address), `HTTP/1.1 at ${address}`)
        : keepSending(overHttp2(address), `HTTP/2 at ${address}`),
    ),
  ),
);
print();
process.exit(0);
