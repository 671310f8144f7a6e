/**
 * A client of the Docker Engine API on its Unix socket. It supports requests with JSON answers, answers that are read as a stream, and
 * connections that are taken over. Each request has a timeout, and each answer that is held in memory a maximum size.
 * dockerode, the usual package, would add an SSH client and a second protobuf library.
 */

import { Agent, type ClientRequest, type IncomingMessage, request as openRequest } from "node:http";
import { type Duplex, Readable } from "node:stream";
import { jsonOf } from "../../model/text/decode.js";
import { ReadCoalescer } from "../concurrency.js";
import { EngineAbsentError, EngineError, EngineTimeoutError, NO_ANSWER } from "./engine-error.js";

export interface EngineRequest {
  readonly method?: "GET" | "HEAD" | "POST" | "PUT" | "DELETE";
  /** The path without the API's version, such as "/containers/json". */
  readonly path: string;
  /** The parameters of the query; undefined ones are left out. */
  readonly query?: Readonly<Record<string, string | undefined>>;
  /** A body that is sent as JSON. */
  readonly body?: unknown;
  /** A tar archive that is sent as it is, in place of a JSON body. */
  readonly archive?: Uint8Array | Readable;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** The timeout for the complete answer, or for the beginning of a stream. Default: 60 s. */
  readonly timeoutMs?: number;
  /** A newer version of the API than the usual one, and the setting that needs it. An older engine does not get the request. */
  readonly needs?: { readonly version: string; readonly what: string };
}

/** The newest version of the API that this client was written for; an older engine is asked in its own version. */
const NEWEST_VERSION = "1.51";
/** The API of Docker 20.10, the oldest engine that is supported. */
const OLDEST_VERSION = "1.41";
/** The default timeout of a request. It is generous, so that a busy engine is not mistaken for a hung one. */
const TIMEOUT_MS = 60_000;
const TOO_NEW = /^client version \S+ is too new/;
/** The limit on a buffered response. It leaves room for a list of thousands of containers, but keeps a faulty engine from exhausting the agent's memory. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024;
/** The size of the connection pool. It exceeds the concurrent creations (8) and starts (16), so that these slow requests do not block inspections. */
const MAX_CONNECTIONS = 32;

export class EngineClient {
  readonly #agent = new Agent({ keepAlive: true, maxSockets: MAX_CONNECTIONS, maxFreeSockets: 4 });
  readonly #images = new ReadCoalescer<unknown>();
  #version: Promise<string> | undefined;
  #hasAnswered = false;

  constructor(readonly socketPath: string) {}

  /** Sends a request that is answered with JSON. @throws EngineError, or the reason of an aborted signal */
  async json<Answer>(request: EngineRequest): Promise<Answer> {
    const text = await readAll(await this.#send(request, this.#agent), request.timeoutMs);
    return (text.trim() === "" ? undefined : parse(text, request.path)) as Answer;
  }

  /**
   * Inspects an image. The tasks of a service ask for theirs at the same time, and share requests: with the containerd image store,
   * inspections are a large part of the work for a container's start.
   * @throws as {@link json}
   */
  image<Answer>(name: string): Promise<Answer> {
    return this.#images.request(name, () => this.json({ path: `/images/${encodeURI(name)}/json` })) as Promise<Answer>;
  }

  /** Sends a request that is answered with one JSON text per line. @throws as {@link json} */
  async lines<Line>(request: EngineRequest): Promise<readonly Line[]> {
    const text = await readAll(await this.#send(request, this.#agent), request.timeoutMs);
    return text.split("\n").flatMap((line) => (line.trim() === "" ? [] : [parse<Line>(line, request.path)]));
  }

  /** Sends a request whose answer is a stream of any length. The caller must destroy it. @throws as {@link json} */
  async stream(request: EngineRequest): Promise<IncomingMessage> {
    return this.#send(request, false);
  }

  /** Sends a request that takes over the connection, which then no longer speaks HTTP, as for exec and attach. @throws as {@link json} */
  async hijack(request: EngineRequest): Promise<Duplex> {
    const headers = { ...request.headers, connection: "Upgrade", upgrade: "tcp" };
    const path = await this.#path(request);
    return new Promise((resolve, reject) => {
      const call = this.#open({ ...request, headers }, path, false, reject);
      call.on("upgrade", (_answer, socket, head) => {
        // The reader of the connection notices that it broke. Until there is a reader, the error must not count as unhandled.
        socket.on("error", () => {});
        if (head.length > 0) socket.unshift(head);
        resolve(socket);
      });
      call.on("response", (answer) => {
        failure(answer, false).then(reject, reject);
      });
    });
  }

  /** Returns the version of the API that is used with the engine. @throws as {@link json} */
  async version(): Promise<string> {
    const offered = await this.#offeredVersion();
    return isOlder(offered, NEWEST_VERSION) ? offered : NEWEST_VERSION;
  }

  async #offeredVersion(): Promise<string> {
    const version = this.#version ?? this.#negotiateVersion();
    this.#version = version;
    try {
      return await version;
    } catch (error) {
      if (this.#version === version) this.forgetVersion();
      throw error;
    }
  }

  /** Whether the engine accepts new connections: one that is stopping serves existing connections until all its containers have ended. */
  async isListening(timeoutMs: number): Promise<boolean> {
    try {
      (await this.#request({ path: "/_ping", timeoutMs }, "/_ping", false)).destroy();
      return true;
    } catch {
      return false;
    }
  }

  /** Forgets the API's version, because another engine may answer at the socket from now on. */
  forgetVersion(): void {
    this.#version = undefined;
  }

  close(): void {
    this.#agent.destroy();
  }

  async #negotiateVersion(): Promise<string> {
    const answer = await this.#request({ path: "/_ping", timeoutMs: 10_000 }, "/_ping", this.#agent);
    answer.resume();
    this.#hasAnswered = true;
    const offered = answer.headers["api-version"];
    const newest = typeof offered === "string" ? offered : OLDEST_VERSION;
    if (isOlder(newest, OLDEST_VERSION)) {
      throw new EngineError(
        `the Docker Engine is too old; its API version is ${newest}, but ${OLDEST_VERSION} (Docker 20.10) is required; upgrade the Docker Engine on this node`,
        400,
      );
    }
    return newest;
  }

  async #send(request: EngineRequest, agent: Agent | false): Promise<IncomingMessage> {
    const path = await this.#path(request);
    try {
      return await this.#request(request, path, agent);
    } catch (error) {
      // An older engine has replaced the one that was asked for its version.
      if (!(error instanceof EngineError && error.status === 400 && TOO_NEW.test(error.message))) throw error;
      this.forgetVersion();
      return this.#request(request, await this.#path(request), agent);
    }
  }

  async #path({ path, query = {}, needs }: EngineRequest): Promise<string> {
    if (needs && isOlder(await this.#offeredVersion(), needs.version)) {
      const cause = `the Docker Engine is too old for ${needs.what}, which needs API version ${needs.version}`;
      throw new EngineError(`${cause}; upgrade the Docker Engine on this node`, 400);
    }
    const given = Object.entries(query).filter((pair): pair is [string, string] => pair[1] !== undefined);
    const text = given.length > 0 ? `?${new URLSearchParams(given)}` : "";
    return `/v${needs?.version ?? (await this.version())}${path}${text}`;
  }

  async #request(request: EngineRequest, path: string, agent: Agent | false): Promise<IncomingMessage> {
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      this.#open(request, path, agent, reject).on("response", resolve);
    });
    const { method = "GET" } = request;
    if ((answer.statusCode ?? 0) >= 400) throw await failure(answer, method === "GET");
    return answer;
  }

  #open(
    { method = "GET", body, archive, headers = {}, signal, timeoutMs = TIMEOUT_MS }: EngineRequest,
    path: string,
    agent: Agent | false,
    reject: (error: Error) => void,
  ): ClientRequest {
    const content = body === undefined ? archive : Buffer.from(JSON.stringify(body));
    const call = openRequest({
      socketPath: this.socketPath,
      path,
      method,
      agent,
      signal,
      headers: {
        host: "docker",
        ...(content && {
          "content-type": content === archive ? "application/x-tar" : "application/json",
          ...(content instanceof Readable ? {} : { "content-length": content.length }),
        }),
        ...headers,
      },
    });
    const timer = setTimeout(() => call.destroy(new EngineTimeoutError(timeoutMs)), timeoutMs);
    const begun = () => clearTimeout(timer);
    call.on("response", begun).on("upgrade", begun).on("close", begun);
    call.on("error", (error: NodeJS.ErrnoException) => reject(this.#reason(error, signal)));
    if (content instanceof Readable) content.on("error", (error) => call.destroy(error)).pipe(call);
    else call.end(content);
    return call;
  }

  #reason(error: NodeJS.ErrnoException, signal: AbortSignal | undefined): Error {
    if (signal?.aborted) return signal.reason instanceof Error ? signal.reason : error;
    this.forgetVersion();
    if (error instanceof EngineError) return error;
    if (error.code === "ENOENT" && !this.#hasAnswered) return new EngineAbsentError(this.socketPath);
    const path = this.socketPath;
    if (error.code === "EACCES")
      return new EngineError(`permission denied for the Docker Engine's socket ${path}`, NO_ANSWER);
    // An engine removes its socket when it stops.
    const isStopped = error.code === "ECONNREFUSED" || error.code === "ENOENT";
    const what = isStopped ? "does not run: start it" : `does not answer: ${error.message}`;
    return new EngineError(`the Docker Engine at ${path} ${what}`, NO_ANSWER, false, { reason: "outside" });
  }
}

async function failure(answer: IncomingMessage, isReadOnly: boolean): Promise<EngineError> {
  const status = answer.statusCode ?? NO_ANSWER;
  const text = (await readAll(answer)).trim();
  return new EngineError(messageOf(text) || answer.statusMessage || `status ${status}`, status, isReadOnly);
}

function parse<Answer>(text: string, path: string): Answer {
  try {
    return JSON.parse(text) as Answer;
  } catch (error) {
    throw new EngineError(
      `the Docker Engine's response to the API request ${path} is not valid JSON: ${(error as Error).message}`,
      NO_ANSWER,
    );
  }
}

function messageOf(text: string): string {
  const { message } = (jsonOf(text) ?? {}) as { readonly message?: unknown };
  return typeof message === "string" ? message : text;
}

async function readAll(answer: IncomingMessage, timeoutMs = TIMEOUT_MS): Promise<string> {
  const timer = setTimeout(() => answer.destroy(new EngineTimeoutError(timeoutMs)), timeoutMs);
  const parts: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const part of answer as AsyncIterable<Buffer>) {
      bytes += part.length;
      if (bytes > MAX_RESPONSE_BYTES) break;
      parts.push(part);
    }
  } catch (error) {
    if (error instanceof EngineError) throw error;
    throw new EngineError(`the engine's response was interrupted: ${(error as Error).message}`, NO_ANSWER);
  } finally {
    clearTimeout(timer);
  }
  if (bytes > MAX_RESPONSE_BYTES) {
    throw new EngineError(`the engine's response is longer than ${MAX_RESPONSE_BYTES} bytes`, NO_ANSWER);
  }
  return Buffer.concat(parts).toString("utf8");
}

/** Compares versions such as "1.9" and "1.41" part by part. */
function isOlder(version: string, than: string): boolean {
  const [[major = 0, minor = 0], [otherMajor = 0, otherMinor = 0]] = [version, than].map((text) =>
    text.split(".").map(Number),
  ) as [number[], number[]];
  return major < otherMajor || (major === otherMajor && minor < otherMinor);
}
