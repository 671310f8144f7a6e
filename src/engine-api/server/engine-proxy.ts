/**
 * A reverse proxy to the node's own Docker Engine. It streams bodies of any length with back-pressure, and supports connections that are upgraded to
 * raw streams, as for exec, attach and builds.
 */
import { existsSync } from "node:fs";
import { type IncomingHttpHeaders, type IncomingMessage, request as open, type ServerResponse } from "node:http";
import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as wait } from "node:timers/promises";
import { parseJson } from "../json.js";
import { ApiError } from "../route.js";
import type { RequestBody } from "./request-body.js";

/** A response of the engine that was read into memory. */
export interface EngineResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Parsed JSON; undefined when the answer has no body. */
  readonly body: unknown;
}

export interface EngineRequest {
  readonly method: string;
  /** The path with its version and query, as the client sent it. */
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** A body of JSON. */
  readonly body?: string;
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

type Headers = Readonly<Record<string, string | string[]>>;

/** The default timeout of buffered requests. It tolerates a busy engine, and keeps a hung one from holding concurrency slots forever. */
const TIMEOUT_MS = 60_000;
/** The largest body of an upgrade request, which is a short JSON text such as that of exec. */
const MAX_UPGRADE_BODY_BYTES = 64 * 1024;
/** The time in which the body of an upgrade request must arrive, the same as for other request bodies. */
const UPGRADE_TIMEOUT_MS = 30_000;
/** The `Via` header by which the server recognizes its own requests, when the configured engine socket leads back to it. */
const VIA = "1.1 tswarm";
/**
 * How long a client may keep its side of a connection open after the engine has closed its own. It lets the client read the remaining output without
 * leaking the socket.
 */
const HALF_CLOSED_MS = 10_000;
/** Hop-by-hop headers (RFC 9110, section 7.6.1), which are not forwarded. */
const HOP_BY_HOP_HEADERS = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "expect",
  "te",
  "trailer",
  "upgrade",
]);

export class EngineProxy {
  readonly #socketPath: string | undefined;

  /** Creates a proxy to the engine's unix socket. @param socketPath undefined when the node is to have no engine */
  constructor(socketPath: string | undefined) {
    this.#socketPath = socketPath;
  }

  /** Whether the node has no engine at all, as opposed to one that does not answer. */
  get isAbsent(): boolean {
    return this.#socketPath === undefined || !existsSync(this.#socketPath);
  }

  /** Forwards a request, and streams the response back. @param body may have been read already @throws ApiError when the engine does not answer */
  async forward(request: IncomingMessage, response: ServerResponse, body: RequestBody): Promise<void> {
    const { method, url = "/" } = request;
    const call = this.#open({ method: method!, url, headers: endToEndHeaders(request) });
    response.once("close", () => call.destroy());
    const answered = new Promise<IncomingMessage>((resolve, reject) => {
      call.on("response", resolve).on("error", (error) => reject(this.#reason(error)));
    });
    // The engine may respond before it has read the whole body, and then does not read the rest.
    if (body.isRead) call.end(await body.text());
    else {
      // A client may wait for the response before it sends a body, such as the input of an attached container.
      if (request.headers["transfer-encoding"] !== undefined) call.flushHeaders();
      pipeline(request, call).catch(() => undefined);
    }
    const answer = await answered;
    response.writeHead(answer.statusCode!, answer.statusMessage, responseHeaders(answer));
    response.flushHeaders();
    await pipeline(answer, response).catch(() => undefined);
  }

  /** Forwards an upgrade request. From then on the connection belongs to the engine, whatever its response is. */
  async upgrade(request: IncomingMessage, client: Duplex, head: Buffer): Promise<void> {
    const { method, url = "/", headers } = request;
    const bytes = Number(headers["content-length"] ?? 0);
    if (headers["transfer-encoding"] !== undefined || !(bytes <= MAX_UPGRADE_BODY_BYTES)) {
      throw new ApiError(
        400,
        `a request that upgrades the connection, such as attach or exec, must not use Transfer-Encoding, and its body must be at most ${MAX_UPGRADE_BODY_BYTES} bytes`,
      );
    }
    const body = await readUpgradeBody(request, client, head, bytes);
    const { connection = "Upgrade", upgrade = "tcp" } = headers;
    const call = this.#open({ method: method!, url, headers: { ...endToEndHeaders(request), connection, upgrade } });
    client.once("close", () => call.destroy());
    await new Promise<void>((resolve, reject) => {
      call.on("error", (error) => reject(this.#reason(error)));
      call.on("upgrade", (answer, engine, first) => {
        client.write(headOf(answer, answer.rawHeaders));
        if (first.length > 0) client.write(first);
        join(client, engine);
        resolve();
      });
      call.on("response", (answer) => {
        const headers = Object.entries(responseHeaders(answer)).flatMap(([name, values]) =>
          [values].flat().flatMap((value) => [name, value]),
        );
        client.write(headOf(answer, [...headers, "connection", "close"]));
        pipeline(answer, client).catch(() => undefined);
        resolve();
      });
      call.end(body);
    });
  }

  /** Sends a request with a short response. @throws ApiError when the engine does not respond; an HTTP error status is returned as a response */
  async request({ body, timeoutMs = TIMEOUT_MS, ...options }: EngineRequest): Promise<EngineResponse> {
    const length = String(Buffer.byteLength(body ?? ""));
    const content: Headers = body === undefined ? {} : { "content-type": "application/json", "content-length": length };
    const call = this.#open({ ...options, headers: { ...options.headers, ...content } });
    const timer = setTimeout(() => call.destroy(new Error(`no response within ${timeoutMs / 1000} s`)), timeoutMs);
    try {
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        call.on("response", resolve).on("error", reject);
        call.end(body);
      });
      return { status: answer.statusCode!, headers: answer.headers, body: await readJsonResponse(answer) };
    } catch (error) {
      throw this.#reason(error as Error);
    } finally {
      clearTimeout(timer);
      call.destroy();
    }
  }

  /** Opens an endless response stream, which the caller has to destroy. @throws ApiError */
  async stream(options: EngineRequest): Promise<IncomingMessage> {
    const call = this.#open(options);
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      call.on("response", resolve).on("error", (error) => reject(this.#reason(error)));
      call.end();
    });
    answer.once("close", () => call.destroy());
    if (answer.statusCode === 200) return answer;
    const { message } = ((await readJsonResponse(answer)) ?? {}) as { readonly message?: string };
    throw new ApiError(answer.statusCode!, message ?? `the Docker Engine returned status ${answer.statusCode}`);
  }

  #open({ method, url, headers = {}, signal }: Omit<EngineRequest, "headers"> & { readonly headers?: Headers }) {
    const socketPath = this.#socketPath;
    if (socketPath === undefined || this.isAbsent) throw new ApiError(501, NO_ENGINE);
    // Each request has its own connection: the engine may close an idle one at any time, and a request that changes something cannot be retried.
    const createConnection = () => readToTheEnd(connect({ path: socketPath, allowHalfOpen: true }));
    // With `Connection: close` the engine would close as soon as it has responded, even while the end of the request is still being written.
    const all = { host: "docker", connection: "keep-alive", ...headers, via: VIA };
    return open({ method, path: url, headers: all, createConnection, ...(signal ? { signal } : {}) });
  }

  #reason(error: NodeJS.ErrnoException): ApiError {
    if (error instanceof ApiError) return error;
    const isNotListening = error.code === "ECONNREFUSED" || error.code === "ENOENT";
    const what = isNotListening ? "is not running: start it" : `is not responding: ${error.message}`;
    return new ApiError(503, `the Docker Engine at ${this.#socketPath} ${what}`);
  }
}

/** Detects a proxy loop by the `Via` header. @throws ApiError when the server has sent the request to itself, which would repeat without end */
export function refuseLoop({ via }: IncomingHttpHeaders): void {
  if (via !== VIA) return;
  throw new ApiError(
    508,
    "the Docker Engine socket points back to tswarm; start tswarmd with --engine-socket set to the engine's own socket",
  );
}

export const NO_ENGINE =
  "this node has no Docker Engine, which this request needs; install Docker, or start tswarmd with --engine-socket";

/** A repeated header stays repeated: BuildKit lists the services of a session in that way, and does not split a joined value. */
function endToEndHeaders({ headersDistinct }: IncomingMessage): Headers {
  const kept = Object.entries(headersDistinct).filter(([name]) => !HOP_BY_HOP_HEADERS.has(name));
  // Node takes no list for `Host`.
  const one = (name: string, values: string[]) => values.length === 1 || name === "host";
  return Object.fromEntries(kept.map(([name, values = []]) => [name, one(name, values) ? values[0]! : values]));
}

/** Node chunks the response again, so the engine's transfer encoding is dropped. */
function responseHeaders(answer: IncomingMessage): Headers {
  const { "transfer-encoding": _, ...kept } = endToEndHeaders(answer);
  return kept;
}

/**
 * Lets a connection deliver all that the engine has sent, also when the engine has closed it without reading all its input, as after
 * `yes | docker exec -i NAME head`. A failed write, or the reset that follows the last byte, would make Node drop what it has not passed on yet.
 */
function readToTheEnd(socket: Socket): Socket {
  const { _write: write, _writev: writev, destroy } = socket;
  type Done = (error?: NodeJS.ErrnoException | null) => void;
  const lenient =
    (done: Done): Done =>
    (error) =>
      done(error?.code === "EPIPE" || error?.code === "ECONNRESET" ? null : error);
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, lenient(done));
  socket._writev = (chunks, done) => writev!.call(socket, chunks, lenient(done));
  socket.destroy = (error?: NodeJS.ErrnoException) => {
    if (error?.code !== "ECONNRESET" || error.syscall !== "read") return destroy.call(socket, error);
    socket.push(null);
    return socket;
  };
  return socket;
}

/** Formats the status line and headers of a response. @param headers alternating names and values */
function headOf({ statusCode, statusMessage }: IncomingMessage, headers: readonly string[]): string {
  const lines = headers.flatMap((name, at) => (at % 2 === 0 ? [`${name}: ${headers[at + 1]}`] : []));
  return [`HTTP/1.1 ${statusCode} ${statusMessage}`, ...lines, "", ""].join("\r\n");
}

/** Reads the body of an upgrade request, and leaves what follows it in the connection. @throws ApiError */
async function readUpgradeBody(request: IncomingMessage, client: Duplex, head: Buffer, bytes: number): Promise<Buffer> {
  if (head.length > 0) client.unshift(head);
  const endMs = performance.now() + UPGRADE_TIMEOUT_MS;
  while (bytes > 0) {
    const body = request.read(bytes) as Buffer | null;
    if (body?.length === bytes) return body;
    if (body) request.unshift(body);
    if (request.readableEnded || client.destroyed || performance.now() > endMs) {
      throw new ApiError(400, "the request body is shorter than its Content-Length");
    }
    await wait(1);
  }
  return Buffer.alloc(0);
}

/**
 * Pipes two connections into each other until both have ended. Each direction is closed separately, because a command may respond only after the end
 * of its input.
 */
function join(client: Duplex, engine: Duplex): void {
  const end = () => {
    client.destroy();
    engine.destroy();
  };
  client.on("error", end).on("close", () => engine.destroy());
  engine.on("error", end).on("close", () => client.end());
  // The time counts from when the client has been sent everything, however slowly it reads.
  client.on("finish", () => {
    const timer = setTimeout(end, HALF_CLOSED_MS);
    client.once("close", () => clearTimeout(timer));
  });
  client.pipe(engine);
  engine.pipe(client);
}

/** The limit on a buffered response: room for a list of thousands of containers, and small next to the heap limit of the API's thread. */
const MAX_ANSWER_BYTES = 32 * 1024 * 1024;

/**
 * Reads a JSON response of the engine into memory.
 * @returns the parsed JSON; undefined for an answer that has none
 * @throws Error when it is too long, broken off, or malformed
 */
export async function readJsonResponse(answer: IncomingMessage): Promise<unknown> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of answer as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > MAX_ANSWER_BYTES) throw new Error(`its response is longer than ${MAX_ANSWER_BYTES} bytes`);
    parts.push(part);
  }
  const text = Buffer.concat(parts).toString("utf8").trim();
  const isJson = answer.headers["content-type"]?.startsWith("application/json") === true;
  return isJson && text !== "" ? parseJson(text) : undefined;
}
