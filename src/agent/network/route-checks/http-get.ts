/** Sends one GET over a connection to a task, and waits only for the headers of the answer. */
import { type IncomingHttpHeaders, request } from "node:http";
import { type ClientHttp2Stream, connect as connectHttp2, constants } from "node:http2";
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import { connect as connectTls } from "node:tls";
import type { HttpTarget } from "../../../api/generated/tswarm/v1/ingress.js";
import { CheckOutcome } from "../../../api/generated/tswarm/v1/route_checks.js";
import { discardBody } from "../../discard-body.js";

export interface Get {
  readonly path: string;
  /** In lower case. */
  readonly headers: Readonly<Record<string, string>> & { readonly host: string };
}

export interface Head {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
}

interface Answer extends Head {
  readonly body: Readable;
}

/** More than the proxy accepts. */
const MAX_HEADER_BYTES = 64 * 1024;
/** A gRPC server answers this with HTTP status 200, even if it lacks the method. */
const GRPC_CALL = {
  ":method": "POST",
  ":path": "/grpc.health.v1.Health/Check",
  "content-type": "application/grpc",
  te: "trailers",
};
const EMPTY_GRPC_MESSAGE = Buffer.alloc(5);

/** @param socket one that is connecting @returns the answer, or why there is none */
export function httpGet(
  socket: Socket,
  target: HttpTarget,
  get: Get,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<Head | CheckOutcome> {
  return new Promise((resolve) => {
    const end = (result: Answer | CheckOutcome): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", fail);
      resolve(result);
      if (typeof result === "number") socket.destroy();
      else discardBody(result.body, socket);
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

function overHttp1(socket: Socket, { path, headers }: Get, { isTls }: HttpTarget): Promise<Answer> {
  return new Promise((resolve, reject) => {
    // As for the proxy, the address identifies the task, and not its certificate.
    const servername = headers.host.replace(/:\d+$/, "");
    const createConnection = (): Socket =>
      isTls ? connectTls({ socket, servername, rejectUnauthorized: false }) : socket;
    // HAProxy too accepts lines that end without a carriage return. Nothing of the answer is passed on.
    request({ path, headers, createConnection, maxHeaderSize: MAX_HEADER_BYTES, insecureHTTPParser: true })
      .on("response", (body) => resolve({ status: body.statusCode!, headers: body.headers, body }))
      .on("error", reject)
      .on("close", reject)
      .end();
  });
}

async function overHttp2(socket: Socket, { path, headers: { host, ...headers } }: Get): Promise<Answer> {
  const session = connectHttp2("http://task", { createConnection: () => socket, settings: { enablePush: false } });
  // The error of a session is also that of its streams.
  session.on("error", () => undefined);
  socket.once("close", () => session.destroy());
  const page = session.request({ ...headers, ":authority": host, ":path": path });
  try {
    return await answerOf(page);
  } catch (error) {
    // Older gRPC servers in Go reset every stream that is no call.
    if (page.rstCode !== constants.NGHTTP2_PROTOCOL_ERROR) throw error;
    const head = await answerOf(
      session.request({ ...headers, ":authority": host, ...GRPC_CALL }).end(EMPTY_GRPC_MESSAGE),
    );
    if (!head.headers["content-type"]?.startsWith(GRPC_CALL["content-type"])) throw error;
    return head;
  }
}

function answerOf(stream: ClientHttp2Stream): Promise<Answer> {
  return new Promise((resolve, reject) => {
    stream
      .on("response", (headers) => resolve({ status: headers[":status"]!, headers, body: stream }))
      .on("error", reject)
      .on("close", reject);
  });
}
