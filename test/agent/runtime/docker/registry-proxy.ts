/**
 * A TCP proxy from an engine's host to a registry on this machine's loopback. It listens on the host's own loopback, where engines need no TLS.
 * It can stall in mid-transfer, like a network that fails silently.
 */
import { connect, type Server, type Socket } from "node:net";
import { listenTcp, openNamespace, portOf } from "../../../../netns/index.js";

export class RegistryProxy {
  /** The number of bytes that may still pass from the registry, over all connections, before the proxy stalls. */
  #left = Number.POSITIVE_INFINITY;
  #stall = () => {};
  readonly #sockets = new Set<Socket>();
  #server!: Server;

  private constructor(private readonly registry: string) {}

  /** Starts a proxy. @param namespace the name of the host's namespace @param registry an address such as "127.0.0.1:40123" */
  static async open(namespace: string, registry: string): Promise<RegistryProxy> {
    const way = new RegistryProxy(registry);
    const host = openNamespace(namespace);
    try {
      way.#server = await listenTcp(host, { address: "127.0.0.1", port: 0 }, (socket) => way.#carry(socket));
    } finally {
      host.close();
    }
    return way;
  }

  /** The registry address to use in image names. */
  get address(): string {
    return `127.0.0.1:${portOf(this.#server)}`;
  }

  /** Lets this many more bytes pass and resolves when the proxy has stalled. */
  async stallAfter(bytes: number): Promise<void> {
    this.#left = bytes;
    await new Promise<void>((resolve) => {
      this.#stall = resolve;
    });
  }

  /** Ends the stall. Stalled data is lost, and new connections work. */
  heal(): void {
    this.#left = Number.POSITIVE_INFINITY;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.heal();
    this.#server.close();
  }

  #carry(near: Socket): void {
    const [host, port] = this.registry.split(":") as [string, string];
    const far = connect(Number(port), host);
    for (const [socket, other] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(socket);
      socket.on("error", () => {});
      socket.once("close", () => {
        this.#sockets.delete(socket);
        if (socket === near || this.#left >= 0) other.destroy();
      });
    }
    near.pipe(far);
    far.on("data", (chunk: Buffer) => {
      this.#left -= chunk.length;
      if (this.#left < 0) {
        far.pause();
        this.#stall();
      } else near.write(chunk);
    });
    far.on("end", () => {
      if (this.#left >= 0) near.end();
    });
  }
}
