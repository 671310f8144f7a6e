/** A proxy between an agent and a real engine. It can answer chosen requests as a failing engine does, and pose as another version. */
import { type ClientRequest, createServer, type IncomingMessage, request, type Server } from "node:http";
import { connect, type Socket } from "node:net";
import { json } from "node:stream/consumers";

export type Treatment =
  /** The request is answered with status 500. */
  | "error"
  /** The request never reaches the engine and is never answered. */
  | "silence"
  /** The answer begins, and its body is lost. */
  | "mute"
  /** The request reaches the engine when {@link EngineProxy.release} is called, even if the client has gone by then. */
  | "late";

/** Chooses the fault for a request. @param request such as "POST /containers/create", without the API version @param query the query string */
export type FaultInjector = (request: string, query: string) => Treatment | undefined;

const NO_TROUBLE: FaultInjector = () => undefined;

export class EngineProxy {
  /** The requests received, in order. */
  readonly requests: string[] = [];
  /** The requests whose client went away before the end of the answer. */
  readonly abandoned: string[] = [];
  /** The requests that create containers, as the client has sent them. */
  readonly creations: { readonly url: string; body: string }[] = [];
  trouble = NO_TROUBLE;
  /** The API version that the proxy reports, such as "1.51", or undefined for the engine's own. */
  version: string | undefined;
  /** Fields that replace those of the engine's answer to `GET /info`. */
  info: object | undefined;
  /** Changes the path and the query of each request, as another client would send them. */
  rewrite = (url: string): string => url;
  readonly #late: Promise<() => Promise<void>>[] = [];
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(
    readonly socket: string,
    engine: string,
  ) {
    this.#server = createServer((incoming, response) => {
      const what = this.#note(incoming);
      const trouble = this.trouble(what, incoming.url!.split("?")[1] ?? "");
      if (trouble === "silence") return;
      if (trouble === "error") {
        response.writeHead(500, { "content-type": "application/json" }).end('{"message":"the disk is on fire"}');
        return;
      }
      const { method, headers } = incoming;
      const call = request({ socketPath: engine, path: this.#path(incoming), method, headers, agent: false });
      if (trouble === "late") {
        this.#late.push(holdBack(incoming, call));
        return;
      }
      call.on("response", (answer) => {
        if (what === "GET /info" && this.info) {
          const patched = (real: unknown) => response.end(JSON.stringify({ ...(real as object), ...this.info }));
          json(answer).then(patched, () => response.destroy());
          return;
        }
        const version = this.version === undefined ? {} : { "api-version": this.version };
        response.writeHead(answer.statusCode!, { ...answer.headers, ...version });
        response.flushHeaders();
        if (trouble === "mute") answer.resume();
        else answer.pipe(response);
        answer.on("error", () => response.destroy());
      });
      call.on("error", () => response.destroy());
      response.on("close", () => {
        if (!response.writableEnded) this.abandoned.push(what);
        call.destroy();
      });
      if (what === "POST /containers/create") {
        const creation = { url: incoming.url!, body: "" };
        this.creations.push(creation);
        incoming.on("data", (part: Buffer) => (creation.body += part));
      }
      incoming.pipe(call);
    });
    this.#server.on("connection", (socket: Socket) => {
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
    this.#server.on("upgrade", (incoming, near: Socket, head) => {
      this.#note(incoming);
      const far = connect(engine);
      const headers = incoming.rawHeaders.flatMap((name, at, all) => (at % 2 === 0 ? [`${name}: ${all[at + 1]}`] : []));
      far.write(`${[`POST ${this.#path(incoming)} HTTP/1.1`, ...headers].join("\r\n")}\r\n\r\n`);
      // The request's body comes before what is left on the connection.
      incoming.pipe(far, { end: false });
      incoming.once("end", () => {
        far.write(head);
        near.pipe(far).pipe(near);
      });
      for (const [socket, other] of [[near, far] as const, [far, near] as const]) {
        socket.on("error", () => {});
        socket.once("close", () => other.destroy());
      }
    });
  }

  /** Starts a proxy. @param path the socket to listen on @param engine the engine's socket */
  static async start(path: string, engine: string): Promise<EngineProxy> {
    const proxy = new EngineProxy(path, engine);
    await new Promise<void>((resolve) => proxy.#server.listen(path, resolve));
    return proxy;
  }

  /** Forwards the requests that were held back and resolves when the engine has handled them. */
  async release(): Promise<void> {
    for (const held of this.#late.splice(0)) await (await held)();
  }

  /** Drops all open connections, as a killed engine does. */
  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  stop(): void {
    this.#server.close();
    this.disconnect();
  }

  #note({ method, url = "" }: IncomingMessage): string {
    const what = `${method} ${url.replace(/^\/v[\d.]+(?=\/)/, "").replace(/\?.*/, "")}`;
    this.requests.push(what);
    return what;
  }

  /** Rewrites the faked API version in a request's path, because the real engine does not accept versions newer than its own. */
  #path({ url = "" }: IncomingMessage): string {
    return this.rewrite(this.version === undefined ? url : url.replace(/^\/v[\d.]+\//, "/v1.41/"));
  }
}

/** Buffers a request. @returns a function that sends it to the engine */
async function holdBack(incoming: IncomingMessage, call: ClientRequest): Promise<() => Promise<void>> {
  const parts: Buffer[] = [];
  try {
    for await (const part of incoming) parts.push(part);
  } catch {
    // An engine does not act on an incomplete request.
    call.destroy();
    return async () => {};
  }
  return async () => {
    const answered = new Promise<void>((resolve) => call.on("error", () => resolve()).on("close", resolve));
    call.on("response", (answer) => answer.destroy());
    call.end(Buffer.concat(parts));
    await answered;
  };
}
