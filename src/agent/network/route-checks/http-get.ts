/** Sends one GET over a connection to a task, and ends that connection at the headers of the answer. */
import { type IncomingHttpHeaders, request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { HttpTarget } from "../../../api/generated/tswarm/v1/ingress.js";
import { CheckOutcome } from "../../../api/generated/tswarm/v1/route_checks.js";

export interface Get {
  readonly path: string;
  /** In lower case. */
  readonly headers: Readonly<Record<string, string>> & { readonly host: string };
}

export interface Head {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
}

/** More than the proxy accepts. */
const MAX_HEADER_BYTES = 64 * 1024;

/** @param socket one that is connecting @returns the answer, or why there is none */
export function httpGet(
  socket: Socket,
  target: HttpTarget,
  get: Get,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Head | CheckOutcome> {
  return new Promise((resolve) => {
    const end = (result: Head | CheckOutcome): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", fail);
      resolve(result);
      socket.destroy();
    };
    const fail = (): void => end(CheckOutcome.CHECK_NO_ANSWER);
    // An agent that has stood still reads the answer that has come meanwhile first.
    const timer = setTimeout(() => setImmediate(end, CheckOutcome.CHECK_TIMED_OUT), timeoutMs);
    signal.addEventListener("abort", fail);
    socket.on("error", ({ code }: NodeJS.ErrnoException) =>
      code === "ECONNREFUSED" ? end(CheckOutcome.CHECK_REFUSED) : fail(),
    );
    socket.once("connect", () => {
      (target.isH2c ? overHttp2(socket, get) : overHttp1(socket, get, target)).then(end, fail);
    });
  });
}

function overHttp1(socket: Socket, { path, headers }: Get, { isTls }: HttpTarget): Promise<Head> {
  return new Promise((resolve, reject) => {
    // As for the proxy, the address identifies the task, and not its certificate.
    const servername = headers.host.replace(/:\d+$/, "");
    const createConnection = (): Socket =>
      isTls ? connectTls({ socket, servername, rejectUnauthorized: false }) : socket;
    // HAProxy too accepts lines that end without a carriage return. Nothing of the answer is passed on.
    request({ path, headers, createConnection, maxHeaderSize: MAX_HEADER_BYTES, insecureHTTPParser: true })
      .on("response", (answer) => resolve({ status: answer.statusCode!, headers: answer.headers }))
      .on("error", reject)
      .on("close", reject)
      .end();
  });
}

async function overHttp2(socket: Socket, { path, headers: { host, ...headers } }: Get): Promise<Head> {
  const session = connectHttp2("http://task", { createConnection: () => socket, settings: { enablePush: false } });
  return new Promise<Head>((resolve, reject) => {
    session
      .on("error", reject)
      .request({ ...headers, ":authority": host, ":path": path })
      .on("response", (answer) => resolve({ status: answer[":status"]!, headers: answer }))
      .on("error", reject)
      .on("close", reject);
  }).finally(() => session.destroy());
}
