/**
 * The way from an engine's host to a registry on this machine's loopback: a port of the host's own loopback, to which engines need no TLS.
 * It can stop to carry anything half-way, as a network that fails silently does.
 */
import { connect, type Server, type Socket } from "node:net";
import { listenTcp, openNamespace, portOf } from "../../../../netns/index.js";

export class RegistryProxy {
  /** So many bytes pass from the registry, on all connections together; then nothing more does. */
  #left = Number.POSITIVE_INFINITY;
  #stall = () => {};
  readonly #sockets = new Set<Socket>();
  #server!: Server;

  private constructor(private readonly registry: string) {}

  /** @param namespace the host's, by name @param registry "127.0.0.1:40123" */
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

  /** As it stands before the names of images. */
  get address(): string {
    return `127.0.0.1:${portOf(this.#server)}`;
  }

  /** @returns when it has stalled */
  async stallAfter(bytes: number): Promise<void> {
    this.#left = bytes;
    await new Promise<void>((resolve) => {
      this.#stall = resolve;
    });
  }

  /** What is stuck on the way is lost; new connections work. */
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
        other.destroy();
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
    far.on("end", () => near.end());
  }
}
