/**
 * Makes gRPC calls over one HTTP/2 connection with Node's own modules: a client for single calls needs no more, and tsctl starts in half the time.
 * (gRPC over HTTP/2, PROTOCOL-HTTP2.md of gRPC.)
 */

import { type ClientHttp2Session, type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import { createConnection } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { refusalIn } from "../../api/call-refusal.js";
import { setTimer } from "../../async/timeout.js";
import { AUTHOR_KEY } from "../../model/history/author.js";
import { Status } from "../../operations/rpc-status.js";
import { noteStreamed } from "../../rpc/heap-headroom.js";
import { formatSocketAddress, type SocketAddress, sshAddress, type TcpAddress } from "../socket-address.js";
import type { ManagerDialer, SshSettings } from "../ssh/manager-dialer.js";
import { CallFailure, ConnectError } from "./errors.js";
import { MessageReader, readMessage, writeMessage } from "./framing.js";
import { writeBehind } from "./write-behind.js";

/** The name in managers' certificates, whatever address the manager is reached at. */
const MANAGER_NAME = "swarm-manager";
/** The limit on the size of an answer, which is the largest that the cluster's servers send. */
const MAX_MESSAGE_BYTES = 64 * 1024 * 1024;
/** The flow control window: the peer may send this much before it is read, so that a list of many objects arrives without a pause. */
const WINDOW_BYTES = 8 * 1024 * 1024;

/** A manager sends this trailer while it knows no leader, with the time for which that has been so. */
export const LEADERLESS_TRAILER = "tswarm-leaderless-ms";
/** A call with a short answer, which every release has. */
const PROBE_PATH = "/docker.swarmkit.v1.Control/ListClusters";
const PING_TIMEOUT_MS = 2000;
const CONNECT_FAILURES: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ETIMEDOUT: "no answer",
  ENOTFOUND: "unknown host",
  EHOSTUNREACH: "no route to the host",
};

/** OpenSSL's codes for a certificate that none of the given roots has signed. */
const FOREIGN_CERTIFICATE = [
  "SELF_SIGNED_CERT_IN_CHAIN",
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
];

function tlsFailure(code: string, message: string): string {
  return FOREIGN_CERTIFICATE.includes(code)
    ? "the server there is not accepted as a manager, because its certificate is not from this cluster's CA"
    : message;
}

/** The credentials for a connection. Without roots any certificate is accepted: then the permissions of the socket protect it. */
export interface TlsSettings {
  /** The root certificates that the server's certificate is verified with, as PEM. */
  readonly roots?: string;
  readonly certificate?: string;
  readonly key?: string;
}

/** The answer to a unary call. */
export interface UnaryResponse {
  readonly message: Buffer;
  /** The server's clock, to a second, in milliseconds since 1970; absent when the server does not send it. */
  readonly serverTimeMs?: number;
  /** The trailers, which follow the message. */
  readonly trailers: IncomingHttpHeaders;
}

/** A call with messages in both directions. */
export interface Exchange {
  /** The received messages, no faster than they are consumed. @throws CallFailure when the server rejects the call or disconnects */
  readonly messages: AsyncGenerator<Buffer>;
  /** Resolves when more can be sent, and also when the call has ended. */
  send(message: Uint8Array): Promise<void>;
  /** Whether more was sent than the server has accepted so far. */
  readonly isBlocked: boolean;
  /** Cancels the call. */
  close(): void;
}

/** A connection for gRPC calls, which is opened by the first call. */
export class Channel {
  #session: Promise<ClientHttp2Session> | undefined;
  #dialer: ManagerDialer | undefined;
  /** Of several TCP addresses, that of the latest connection. */
  #reached: TcpAddress | undefined;
  readonly #choices: readonly TcpAddress[] = [];

  constructor(
    private readonly address: SocketAddress,
    private readonly tls: TlsSettings = {},
    private readonly ssh: SshSettings & { readonly timeoutMs?: number } = {},
  ) {
    if (address.kind !== "tcp" || !address.fallbacks) return;
    this.#choices = [{ kind: "tcp", host: address.host, port: address.port }, ...address.fallbacks];
  }

  /** The address as a person would write it; of several hosts the one that was reached. */
  get where(): string {
    const host = this.#dialer?.host;
    return formatSocketAddress(host ? sshAddress([host]) : (this.#reached ?? this.address));
  }

  /**
   * Makes a unary call.
   * @param author the encoded name of the person for whom it is made
   * @throws ConnectError when nothing answers, CallFailure when the server rejects the call or it times out
   */
  async call(path: string, message: Uint8Array, timeoutMs: number, author?: string): Promise<UnaryResponse> {
    const deadlineMs = performance.now() + timeoutMs;
    const session = await this.#connected(timeoutMs);
    // A login may have waited for a person, and the choice of a manager for other hosts.
    const leftMs = this.#dialer || this.#reached ? timeoutMs : Math.max(1, Math.ceil(deadlineMs - performance.now()));
    const stream = begin(session, path, leftMs, author);
    stream.end(writeMessage(message));
    const answer = answerOf(stream, leftMs);
    if (!this.#reached) return answer;
    return answer.catch(async (error: unknown) => {
      // A host that has lost its power closes no connection.
      if (error instanceof CallFailure && error.code === Status.DEADLINE_EXCEEDED) await dropIfSilent(session);
      throw error;
    });
  }

  /**
   * Yields the messages of a stream, no faster than they are consumed; the stream ends when the caller stops reading.
   * @param timeoutMs the timeout of the connection only
   * @param signal ends the stream at once, also while the caller waits for a message
   * @throws ConnectError, CallFailure as above, also during the stream
   */
  async *stream(path: string, message: Uint8Array, timeoutMs: number, signal?: AbortSignal): AsyncGenerator<Buffer> {
    const session = await this.#connected(timeoutMs);
    if (signal?.aborted) return;
    const stream = begin(session, path);
    const cancel = () => release(stream);
    signal?.addEventListener("abort", cancel, { once: true });
    stream.end(writeMessage(message));
    try {
      yield* messagesOf(stream);
    } catch (error) {
      if (!signal?.aborted) throw error;
    } finally {
      signal?.removeEventListener("abort", cancel);
    }
  }

  /**
   * Opens a call with messages in both directions.
   * @param timeoutMs the timeout of the connection only
   * @throws ConnectError, CallFailure
   */
  async exchange(path: string, timeoutMs: number, author?: string): Promise<Exchange> {
    const stream = begin(await this.#connected(timeoutMs), path, undefined, author);
    return {
      messages: messagesOf(stream, noteStreamed),
      get isBlocked() {
        return stream.writableNeedDrain;
      },
      async send(message) {
        noteStreamed(message.length);
        if (!stream.writable || stream.write(writeMessage(message))) return;
        await new Promise<void>((resolve) => {
          const go = () => {
            stream.off("drain", go);
            stream.off("close", go);
            resolve();
          };
          stream.on("drain", go);
          stream.on("close", go);
        });
      },
      close: () => release(stream),
    };
  }

  /** Returns the session. When it could not be established, or has been closed since, the next call opens another. */
  async #connected(timeoutMs: number): Promise<ClientHttp2Session> {
    while (this.#session) {
      const latest = this.#session;
      const open = await latest;
      // The event "close" waits for the socket, and over SSH it may never come.
      if (!open.closed && !open.destroyed) return open;
      if (this.#session === latest) this.#session = undefined;
    }
    const session = this.#open(timeoutMs);
    this.#session = session;
    session.catch(() => {
      if (this.#session === session) this.#session = undefined;
    });
    return session;
  }

  async #open(timeoutMs: number): Promise<ClientHttp2Session> {
    const { address, tls, ssh } = this;
    if (this.#choices.length > 0) return this.#openFirst(ssh.timeoutMs ?? timeoutMs);
    if (address.kind !== "ssh") {
      const target = address.kind === "unix" ? { path: address.path } : { host: address.host, port: address.port };
      return openSession(writeBehind(createConnection(target)), tls, timeoutMs);
    }
    const { ManagerDialer } = await import("../ssh/manager-dialer.js");
    const handshake = (stream: Duplex, ms: number) => openSession(stream, {}, ms);
    this.#dialer ??= new ManagerDialer(address.hosts, { handshake, problemOf }, ssh.timeoutMs ?? timeoutMs, ssh);
    return this.#dialer.dial();
  }

  async #openFirst(timeoutMs: number): Promise<ClientHttp2Session> {
    const { chooseManager } = await import("./choose-manager.js");
    const reached = await chooseManager<TcpAddress>({
      hosts: this.#choices,
      previous: this.#reached,
      timeoutMs,
      nameOf: formatSocketAddress,
      connect: (one, ms) =>
        openSession(writeBehind(createConnection({ host: one.host, port: one.port })), this.tls, ms).catch(
          ({ code, message, stage }: ConnectError) =>
            `${formatSocketAddress(one)}: ${stage === "tls" ? tlsFailure(code, message) : (CONNECT_FAILURES[code] ?? code)}`,
        ),
      problemOf,
      onSkip: this.ssh.onSkip,
    });
    if (typeof reached === "string") throw new ConnectError("ENOMANAGER", reached, "connect");
    this.#reached = reached.host;
    return reached.session;
  }

  /** Closes a connection that may be broken; the next call opens a new one. */
  drop(): void {
    if (this.#dialer?.mayFindOther === false) return;
    this.close();
    this.#session = undefined;
  }

  /** Closes the connection and cancels calls in progress. */
  close(): void {
    this.#session?.then(release, () => undefined);
  }
}

/**
 * Destroys a stream or a session in the next turn of the event loop. While an answer is received, a reset frame would make nghttp2 free the stream
 * that it is working on, which corrupts the memory of the process (https://github.com/nodejs/node/issues/64113).
 */
function release(one: ClientHttp2Stream | ClientHttp2Session): void {
  setImmediate(() => one.destroy());
}

/** Ends a session whose server does not answer a ping, so that the next call looks for another manager. */
function dropIfSilent(session: ClientHttp2Session): Promise<void> {
  return new Promise((resolve) => {
    if (session.destroyed) return resolve();
    const timer = setTimeout(() => session.destroy(), PING_TIMEOUT_MS);
    session.ping(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}

/** Begins a call. @throws CallFailure when the server has disconnected meanwhile */
function begin(session: ClientHttp2Session, path: string, timeoutMs?: number, author?: string): ClientHttp2Stream {
  try {
    return session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
      // COMPAT(0.7.0): managers recognize its tsctl by the plain name.
      "user-agent": "tsctl/2",
      ...(timeoutMs === undefined ? {} : { "grpc-timeout": `${Math.min(timeoutMs, 99_999_999)}m` }),
      ...(author === undefined ? {} : { [AUTHOR_KEY]: author }),
    });
  } catch (error) {
    throw new CallFailure(Status.UNAVAILABLE, `connection dropped: ${(error as Error).message}`);
  }
}

async function problemOf(session: ClientHttp2Session, timeoutMs: number): Promise<string> {
  try {
    const stream = begin(session, PROBE_PATH, timeoutMs);
    stream.end(writeMessage(new Uint8Array()));
    const { trailers } = await answerOf(stream, timeoutMs);
    return trailers[LEADERLESS_TRAILER] === undefined ? "" : "its manager has no leader";
  } catch (error) {
    return (error as Error).message;
  }
}

function openSession(socket: Duplex, tls: TlsSettings, timeoutMs: number): Promise<ClientHttp2Session> {
  return new Promise((resolve, reject) => {
    const fail = (error: ConnectError) => {
      clearTimeout(timer);
      socket.destroy();
      reject(error);
    };
    const timer = setTimer(() => fail(new ConnectError("ETIMEDOUT", "no answer", stage)), timeoutMs);
    let stage: ConnectError["stage"] = "connect";
    socket.once("connect", () => {
      stage = "tls";
    });
    socket.once("error", (error: NodeJS.ErrnoException) => fail(connectError(error, stage)));
    const secure = connectTls({ ...tlsOptions(tls), socket });
    secure.once("error", (error: NodeJS.ErrnoException) => fail(connectError(error, stage)));
    // TLS inherits this from a stream that is no socket, and then the end of the connection would not end its calls.
    secure.allowHalfOpen = false;
    secure.once("close", () => socket.destroy());
    secure.once("secureConnect", () => {
      const session = connect("https://tswarm", {
        createConnection: () => secure,
        settings: { initialWindowSize: WINDOW_BYTES, enablePush: false },
      });
      session.once("error", (error: NodeJS.ErrnoException) => fail(connectError(error, "tls")));
      // The server's settings prove that it speaks HTTP/2. ALPN does not: dockerd names no protocol once its certificate or its root has changed.
      session.once("remoteSettings", () => {
        clearTimeout(timer);
        session.setLocalWindowSize(WINDOW_BYTES);
        // A cancelled call reports the error itself.
        session.on("error", () => undefined);
        resolve(session);
      });
      session.once("close", () => fail(new ConnectError("ECONNRESET", "it closed the connection", "tls")));
    });
  });
}

function tlsOptions({ roots, certificate, key }: TlsSettings): ConnectionOptions {
  return {
    ALPNProtocols: ["h2"],
    minVersion: "TLSv1.2",
    // On the control socket, the name spares the connection the filter for clients that send a path as their authority.
    servername: MANAGER_NAME,
    // The list is empty and not absent, since reading the system's root certificates takes long.
    ca: roots === undefined ? [] : [roots],
    rejectUnauthorized: roots !== undefined,
    ...(certificate !== undefined && key !== undefined ? { cert: certificate, key } : {}),
  };
}

function connectError(error: NodeJS.ErrnoException, stage: ConnectError["stage"]): ConnectError {
  const isCutOff = stage === "tls" && error.code === "ECONNRESET";
  const message = isCutOff
    ? "the other end closed the connection before it answered"
    : error.message.split("\n", 1)[0]!;
  return new ConnectError(error.code ?? "EUNKNOWN", message, stage);
}

function answerOf(stream: ClientHttp2Stream, timeoutMs: number): Promise<UnaryResponse> {
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    let size = 0;
    let head: IncomingHttpHeaders = {};
    let trailers: IncomingHttpHeaders | undefined;
    let isSettled = false;
    const fail = (code: number, details: string) => {
      // Every stream closes in the end, and an error costs more than much of the call.
      if (isSettled) return;
      isSettled = true;
      clearTimeout(timer);
      reject(new CallFailure(code, details, serverTime(head), refusalIn(trailers)));
      release(stream);
    };
    const timer = setTimer(() => fail(Status.DEADLINE_EXCEEDED, "timed out waiting for a response"), timeoutMs);
    stream.on("response", (headers) => {
      head = headers;
      if (headers["grpc-status"] !== undefined) trailers = headers;
    });
    stream.on("trailers", (headers) => {
      trailers = headers;
    });
    stream.on("data", (part: Buffer) => {
      size += part.length;
      if (size > MAX_MESSAGE_BYTES)
        return fail(Status.RESOURCE_EXHAUSTED, `the response is longer than ${MAX_MESSAGE_BYTES} bytes`);
      parts.push(part);
    });
    stream.once("error", (error) => fail(Status.UNAVAILABLE, `connection dropped: ${error.message}`));
    stream.once("close", () => fail(Status.UNAVAILABLE, "connection dropped"));
    stream.once("end", () => {
      if (head[":status"] === undefined) return fail(Status.UNAVAILABLE, "connection dropped");
      if (trailers === undefined)
        return fail(
          Status.UNKNOWN,
          `the server returned HTTP status ${head[":status"]} without a gRPC status; check that the address is that of tswarmd, and not of a proxy or web server`,
        );
      const code = Number(trailers["grpc-status"]);
      if (code !== Status.OK) return fail(code, detailsOf(trailers));
      const message = readMessage(Buffer.concat(parts));
      if (message === undefined) return fail(Status.INTERNAL, "the response is incomplete");
      isSettled = true;
      clearTimeout(timer);
      const serverTimeMs = serverTime(head);
      resolve(serverTimeMs === undefined ? { message, trailers } : { message, serverTimeMs, trailers });
    });
  });
}

async function* messagesOf(stream: ClientHttp2Stream, onBytes?: (count: number) => void): AsyncGenerator<Buffer> {
  let head: IncomingHttpHeaders = {};
  let trailers: IncomingHttpHeaders | undefined;
  stream.on("response", (headers) => {
    head = headers;
    if (headers["grpc-status"] !== undefined) trailers = headers;
  });
  stream.on("trailers", (headers) => {
    trailers = headers;
  });
  const reader = new MessageReader(MAX_MESSAGE_BYTES);
  try {
    for await (const part of stream.iterator({ destroyOnReturn: false })) {
      onBytes?.(part.length);
      yield* reader.read(part);
    }
  } catch (error) {
    throw new CallFailure(Status.UNAVAILABLE, `connection dropped: ${(error as Error).message}`);
  } finally {
    release(stream);
  }
  if (trailers === undefined) throw new CallFailure(Status.UNAVAILABLE, "connection dropped");
  const code = Number(trailers["grpc-status"]);
  if (code !== Status.OK) throw new CallFailure(code, detailsOf(trailers), serverTime(head), refusalIn(trailers));
}

/** Returns the error message. The protocol wants it percent-encoded; one that is not is shown as it is. */
function detailsOf(trailers: IncomingHttpHeaders): string {
  const text = String(trailers["grpc-message"] ?? "");
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function serverTime({ date }: IncomingHttpHeaders): number | undefined {
  const timeMs = date === undefined ? Number.NaN : Date.parse(date);
  return Number.isNaN(timeMs) ? undefined : timeMs;
}
