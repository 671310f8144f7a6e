/** A proxy between an agent and a real engine. It can answer chosen requests as a failing engine does, and pose as another version. */
import { type ClientRequest, createServer, type IncomingMessage, request, type Server } from "node:http";
import { connect, type Socket } from "node:net";

export type Treatment =
  /** It is answered with status 500. */
  | "error"
  /** It never reaches the engine, and is never answered. */
  | "silence"
  /** The engine does it when {@link EngineProxy.release} is called, whether anybody waits for the answer by then or not. */
  | "late";

/** @param request "POST /containers/create", without the version of the API @param query what follows in the address */
export type FaultInjector = (request: string, query: string) => Treatment | undefined;

const NO_TROUBLE: FaultInjector = () => undefined;

export class EngineProxy {
  /** What was asked, in order. */
  readonly requests: string[] = [];
  trouble = NO_TROUBLE;
  /** The version of the API that it pretends to have, such as "1.51"; undefined for the engine's own. */
  version: string | undefined;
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
        const version = this.version === undefined ? {} : { "api-version": this.version };
        response.writeHead(answer.statusCode!, { ...answer.headers, ...version });
        response.flushHeaders();
        answer.pipe(response);
        answer.on("error", () => response.destroy());
      });
      call.on("error", () => response.destroy());
      response.on("close", () => call.destroy());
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
      far.write(head);
      near.pipe(far).pipe(near);
      for (const [socket, other] of [[near, far] as const, [far, near] as const]) {
        socket.on("error", () => {});
        socket.once("close", () => other.destroy());
      }
    });
  }

  /** @param path of its own socket @param engine of the engine's */
  static async start(path: string, engine: string): Promise<EngineProxy> {
    const proxy = new EngineProxy(path, engine);
    await new Promise<void>((resolve) => proxy.#server.listen(path, resolve));
    return proxy;
  }

  /** Resolves when the engine has done all that is late. */
  async release(): Promise<void> {
    for (const held of this.#late.splice(0)) await (await held)();
  }

  /** Breaks off all that is under way, as an engine that is killed does. */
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

  /** An engine knows its own versions, and no newer ones. */
  #path({ url = "" }: IncomingMessage): string {
    return this.version === undefined ? url : url.replace(`/v${this.version}/`, "/v1.41/");
  }
}

/** @returns has the engine do it */
async function holdBack(incoming: IncomingMessage, call: ClientRequest): Promise<() => Promise<void>> {
  const parts: Buffer[] = [];
  try {
    for await (const part of incoming) parts.push(part);
  } catch {
    // Of half a request an engine does nothing.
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
