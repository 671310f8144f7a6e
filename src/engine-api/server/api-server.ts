/**
 * The HTTP server of the Docker Engine API. Routes answer what concerns the cluster; all other requests are proxied to the node's own Docker Engine,
 * so that clients need a single address.
 */
import { createServer, type IncomingMessage, type Server, type ServerOptions, ServerResponse } from "node:http";
import { createServer as createTlsServer, type Server as TlsServer } from "node:https";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { stackOf } from "../../log/stack-trace.js";
import type { AuthorName } from "../../model/history/author.js";
import { ApiError } from "../route.js";
import { ByteBudget } from "./byte-budget.js";
import type { ClientAuthenticator } from "./client-authenticator.js";
import { ConcurrencyLimiter } from "./concurrency-limiter.js";
import { ConnectionLimiter, rawError } from "./connection-limiter.js";
import { type EngineProxy, refuseLoop } from "./engine-proxy.js";
import type { Ping } from "./ping.js";
import { type Access, type AccessCheck, mayRead } from "./read-only.js";
import { checkReaderFilters, engineFilter, engineReply } from "./reader-replies.js";
import { writeError, writeReply } from "./reply-writer.js";
import { RequestBody } from "./request-body.js";
import { parseTarget, Router, type Target } from "./router.js";
import { DisconnectSignal, type ServerRoute, serverCall, TO_ENGINE } from "./server-call.js";
import { withContainerId } from "./views/compose-containers.js";

export interface ApiServerOptions {
  readonly routes: readonly ServerRoute[];
  readonly engine: EngineProxy;
  readonly ping: Ping;
  /** Called with errors that are defects of this program. */
  readonly log: (line: string) => void;
}

/** Who may do what through one server. */
interface Guard {
  readonly checkAccess: AccessCheck;
  readonly refusal: string;
  readonly identify: Identify | undefined;
}

/** Names the peer of a connection, which has been granted access. */
export type Identify = (socket: Socket) => Promise<AuthorName> | AuthorName;

/** The largest request head. Docker's own limit is a megabyte for the request line alone. */
const MAX_HEAD_BYTES = 1024 * 1024 + 64 * 1024;
/** The keep-alive timeout. It exceeds the 30 s for which Go's clients keep an idle connection, since a request that races with the close fails. */
const IDLE_MS = 95_000;
/** The timeout for the TLS handshake and for request headers: ample for a slow link, and it frees the connections of stalled clients. */
const HEAD_TIMEOUT_MS = 30_000;
/** The memory budget of all buffered bodies together, which has room for 16 request bodies of the maximum size. */
const MAX_BUFFERED_BYTES = 64 * 1024 * 1024;
/** Reads are limited because a response may list all objects of a kind, which is then in memory several times. */
const MAX_CONCURRENT_READS = 32;
/** More writes than reads may run at once: they are small and mostly wait for the managers, which commit many of them together. */
const MAX_CONCURRENT_WRITES = 128;

/** How long a connection stays open after a body was rejected: several round trips, so that the client reads the error before the reset. */
const LINGER_MS = 1000;
/** How long a response may take once its client has stopped sending. Over TCP, such a client cannot be told from one that is gone. */
const HALF_CLOSED_MS = 10_000;

const OPTIONS: ServerOptions = {
  maxHeaderSize: MAX_HEAD_BYTES,
  keepAliveTimeout: IDLE_MS,
  headersTimeout: HEAD_TIMEOUT_MS,
  // Builds and exec may take any time. Bodies that are read into memory have a timeout of their own.
  requestTimeout: 0,
  connectionsCheckingInterval: 5000,
};

/** Paths that are never proxied to the engine: it would answer for, or even create, a swarm of its own. */
const CLUSTER_PATHS = /^\/(swarm|nodes|services|tasks|secrets|configs)(\/|$)/;
/** The paths of the changes that the history records, and of the reads that it records. */
const RECORDED_WRITES = /^\/(swarm|nodes|services|secrets|configs|networks|volumes|containers\/[^/]+\/exec)(\/|$)/;
const RECORDED_READS = /^\/swarm(\/|$)/;
const UNKNOWN_AUTHOR: AuthorName = { kind: "user", name: "" };

export class ApiServer {
  readonly #options: ApiServerOptions;
  readonly #router: Router<ServerRoute>;
  readonly #connections = new ConnectionLimiter();
  readonly #budget = new ByteBudget(MAX_BUFFERED_BYTES);
  readonly #reads = new ConcurrencyLimiter(MAX_CONCURRENT_READS);
  readonly #writes = new ConcurrencyLimiter(MAX_CONCURRENT_WRITES);
  readonly #authors = new WeakMap<Socket, Promise<AuthorName>>();
  readonly #servers: (Server | TlsServer)[] = [];

  constructor(options: ApiServerOptions) {
    this.#options = options;
    this.#router = new Router(options.routes);
  }

  get connections(): number {
    return this.#connections.count;
  }

  /**
   * Returns a server for a unix socket, whose file permissions decide who may connect. The caller makes it listen.
   * @param refusal the error for a request that read-only access does not permit
   * @param identify names the author of changes; without it, that is the user of this process
   */
  serve(checkAccess: AccessCheck, refusal = READ_ONLY, identify?: Identify): Server {
    return this.#serve(createServer(OPTIONS), { checkAccess, refusal, identify }, async () => {});
  }

  /** Returns a server for clients that authenticate by certificates. The caller makes it listen. */
  serveClients(clients: ClientAuthenticator): Server {
    // Clients end their half of a connection before they read the rest, which servers without TLS allow anyway.
    const more = { handshakeTimeout: HEAD_TIMEOUT_MS, allowHalfOpen: true };
    const server = createTlsServer({ ...OPTIONS, ...clients.tls, ...more });
    return this.#serve(
      server,
      {
        checkAccess: (socket) => clients.authenticate(socket as TLSSocket),
        refusal: READ_ONLY,
        identify: (socket) => clients.identify(socket as TLSSocket),
      },
      () => clients.renewRoots(server),
    );
  }

  async close(): Promise<void> {
    for (const server of this.#servers) server.close();
    this.#connections.destroyAll();
  }

  #serve<S extends Server | TlsServer>(server: S, guard: Guard, prepare: () => Promise<void>): S {
    // Without this, Node drops the request of a client that ends its half of the connection after sending it, as nc and socat do.
    Object.assign(server, { httpAllowHalfOpen: true });
    // Node's own listener for HTTP or TLS is called only for connections that were admitted, since it starts to read at once.
    const [accept] = server.listeners("connection") as [(this: S, socket: Socket) => void];
    server.removeAllListeners("connection").on("connection", (socket: Socket) => {
      if (!this.#connections.admit(socket)) return;
      prepare().then(
        () => accept.call(server, socket),
        () => socket.destroy(),
      );
    });
    server.on("request", (request, response) => void this.#answer(request, response, guard));
    server.on("upgrade", (request, socket, head) => void this.#upgrade(request, socket as Socket, head, guard));
    server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
      if (!socket.writable || error.code === "ECONNRESET") socket.destroy();
      else socket.end(rawError(...malformed(error)));
    });
    this.#servers.push(server);
    return server;
  }

  async #answer(request: IncomingMessage, response: ServerResponse, guard: Guard): Promise<void> {
    const socket = request.socket;
    this.#connections.requestBegan(socket);
    const client = new DisconnectSignal();
    const body = new RequestBody(request, this.#budget);
    response
      .on("error", () => response.destroy())
      .once("close", () => {
        client.disconnected();
        body.drop();
        this.#connections.requestEnded(socket);
      });
    request.on("error", () => response.destroy());
    endWithClient(socket, response);
    try {
      for (const [name, value] of Object.entries(this.#options.ping.common)) response.setHeader(name, value);
      refuseLoop(request.headers);
      const access = await guard.checkAccess(socket);
      const { path } = parseTarget(request.url ?? "/");
      if (access !== "all" && !mayRead(request.method, path, request.url)) throw new ApiError(403, guard.refusal);
      if (access !== "all") checkReaderFilters(request.url ?? "/");
      request.url = await withContainerId(this.#options.engine, request.url ?? "/");
      await this.#route(request, response, parseTarget(request.url), body, client, guard, access);
    } catch (error) {
      if (!(error instanceof ApiError) && !client.isDisconnected) this.#options.log(`Engine API: ${stackOf(error)}`);
      if (!request.complete && !response.headersSent) lingeringClose(request, response);
      writeError(response, error);
    }
  }

  async #route(
    request: IncomingMessage,
    response: ServerResponse,
    target: Target,
    body: RequestBody,
    client: DisconnectSignal,
    guard: Guard,
    access: Access,
  ): Promise<void> {
    const { method = "GET", url = "/" } = request;
    const { engine } = this.#options;
    const isReader = access !== "all";
    const hide = isReader ? engineFilter(target.path, access === "read as task") : undefined;
    if (target.path === "/_ping") return this.#options.ping.answer(method, response);
    const match = this.#router.find(method, target.path);
    if (match) {
      const isRecorded = (method === "GET" ? RECORDED_READS : RECORDED_WRITES).test(target.path);
      const author = isRecorded ? this.#authorOf(request.socket, guard) : undefined;
      // The body is read first, so that a slow sender does not occupy one of the concurrency slots.
      if (method !== "GET") await body.text();
      const call = serverCall(request, target, match.params, body, client, { author: await author, isReader });
      const limiter = method === "GET" ? this.#reads : this.#writes;
      const reply = await limiter.run(() => match.route.handle(call));
      if (client.isDisconnected) return;
      if (reply !== TO_ENGINE) return writeReply(response, hide?.(reply) ?? reply, this.#budget);
    } else if (CLUSTER_PATHS.test(target.path)) throw new ApiError(404, "page not found");
    if (!hide) return engine.forward(request, response, body);
    const reply = await this.#reads.run(() => engineReply(engine, target.path, { method, url, signal: client.signal }));
    return writeReply(response, hide(reply), this.#budget);
  }

  /** Identifies a client once for each connection. A change is not refused because its author is unknown. */
  #authorOf(socket: Socket, { identify }: Guard): Promise<AuthorName> | undefined {
    if (!identify) return undefined;
    const author = this.#authors.get(socket) ?? (async () => identify(socket))().catch(() => UNKNOWN_AUTHOR);
    this.#authors.set(socket, author);
    return author;
  }

  /** Handles a request with an `Upgrade` header, after which the connection may carry another protocol. */
  async #upgrade(request: IncomingMessage, socket: Socket, head: Buffer, guard: Guard): Promise<void> {
    // Node 26 passes another stream than the request's socket while a body is still arriving.
    this.#connections.requestBegan(request.socket);
    socket.on("error", () => socket.destroy());
    try {
      refuseLoop(request.headers);
      const { path } = parseTarget(request.url ?? "/");
      // Some clients offer an upgrade with each request, and accept an ordinary response.
      if (path === "/_ping" || CLUSTER_PATHS.test(path) || this.#router.find(request.method ?? "GET", path)) {
        const response = new ServerResponse(request);
        response.shouldKeepAlive = false;
        response.assignSocket(socket);
        response.once("finish", () => socket.end());
        return await this.#answer(request, response, guard);
      }
      if ((await guard.checkAccess(request.socket)) !== "all") throw new ApiError(403, guard.refusal);
      request.url = await withContainerId(this.#options.engine, request.url ?? "/");
      await this.#options.engine.upgrade(request, socket, head);
    } catch (error) {
      const status = error instanceof ApiError ? error.status : 500;
      socket.end(rawError(`${status} Error`, (error as Error).message));
    }
  }
}

/** Cancels a response when its client is gone, which also shows as no more than the end of its input. */
function endWithClient(socket: Socket, response: ServerResponse): void {
  let timer: NodeJS.Timeout | undefined;
  const onEnd = () => {
    // On a unix socket even an empty write fails if nobody will read it.
    if (socket.writable) socket.write(Buffer.alloc(0));
    timer = setTimeout(() => socket.destroy(), HALF_CLOSED_MS).unref();
  };
  socket.once("end", onEnd);
  response.once("close", () => {
    socket.off("end", onEnd);
    clearTimeout(timer);
  });
}

/**
 * Ends the connection of a client that is still sending a body that was refused. The connection lingers for a moment: with an immediate reset the
 * client might never read the response.
 */
function lingeringClose({ socket }: IncomingMessage, response: ServerResponse): void {
  response.once("finish", () => {
    setImmediate(() => socket.pause());
    setTimeout(() => socket.destroy(), LINGER_MS).unref();
  });
}

const READ_ONLY = "this client certificate is read-only";

function malformed({ code, message }: NodeJS.ErrnoException): [status: string, message: string] {
  if (code === "HPE_HEADER_OVERFLOW") {
    return ["431 Request Header Fields Too Large", `the request headers are longer than ${MAX_HEAD_BYTES} bytes`];
  }
  if (code === "ERR_HTTP_REQUEST_TIMEOUT") return ["408 Request Timeout", "timed out reading the request"];
  return ["400 Bad Request", `malformed request: ${message}`];
}
