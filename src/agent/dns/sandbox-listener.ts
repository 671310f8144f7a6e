/** The resolver's listener in one sandbox: a UDP socket and a TCP server at 127.0.0.11, opened inside its network namespace. */
import type { RemoteInfo, Socket as UdpSocket } from "node:dgram";
import { closeSync, openSync } from "node:fs";
import { createServer, type Server, type Socket as TcpSocket } from "node:net";
import { ipToBytes } from "../../../native-bindings/address-text.js";
import {
  close,
  encodeSocketAddress,
  SO_RCVBUFFORCE,
  SOL_SOCKET,
  sendto,
  setsockoptInt,
} from "../../../native-bindings/libc.js";
import { duplicateDescriptor } from "../../../native-bindings/socket-descriptors.js";
import { inNamespace } from "../../../netns/index.js";
import { boundDescriptor, listenOver, udpOver } from "../../../netns/sockets.js";
import { attempt } from "../../async/attempt.js";
import { pause } from "../../async/timeout.js";
import { DNS_PORT, RESOLVER_ADDRESS } from "./constants.js";
import type { ResolverSockets } from "./keeper/protocol.js";
import type { DnsTransport } from "./resolver.js";
import { serveTcpConnection } from "./tcp-connection.js";

export interface SandboxListenerOptions {
  readonly namespacePath: string;
  /** Answers a query. Never rejects. @returns the answer; undefined for a packet that gets none */
  readonly answer: (query: Buffer, transport: DnsTransport) => Buffer | Promise<Buffer> | undefined;
  readonly maxTcpConnections: number;
  readonly tcpIdleTimeoutMs: number;
  readonly maxOutstandingPerConnection: number;
  readonly onError: (what: string, error: Error) => void;
}

const LISTEN_AT = { address: RESOLVER_ADDRESS, port: DNS_PORT };
/** The kernel doubles this, which is room for about a thousand queries that wait for the next agent. By default it has room for 256. */
const QUEUE_BYTES = 512 * 1024;
const FINISH_POLL_MS = 5;

export class SandboxListener {
  /** They are valid until {@link close} is called. */
  readonly sockets: ResolverSockets;
  readonly #udp: UdpSocket;
  readonly #tcp: Server;
  readonly #connections = new Set<TcpSocket>();
  #options: SandboxListenerOptions;
  /** The number of queries that wait for an upstream server. */
  #outstanding = 0;
  #sendUdp: (response: Buffer, client: RemoteInfo) => void;

  private constructor(options: SandboxListenerOptions, sockets: ResolverSockets, udp: UdpSocket) {
    this.#options = options;
    this.sockets = sockets;
    const report = (error: Error | null): void => {
      if (error) this.#options.onError("UDP", error);
    };
    this.#sendUdp = (response, { port, address }) => udp.send(response, port, address, report);
    this.#udp = udp.on("error", report).on("message", (query, client) => this.#answerUdp(query, client));
    this.#tcp = createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket));
    this.#tcp.maxConnections = options.maxTcpConnections;
  }

  /**
   * Begins to answer.
   * @param sockets those of an earlier listener; by default new ones are opened
   * @throws SystemCallError when the namespace cannot be entered or the port is taken; then nothing stays open
   */
  static async open(
    options: SandboxListenerOptions,
    sockets: ResolverSockets = bindSockets(options.namespacePath),
  ): Promise<SandboxListener> {
    const udp = await udpOver(sockets.udp, "udp4").catch((error: unknown) => {
      close(sockets.tcp);
      throw error;
    });
    const listener = new SandboxListener(options, sockets, udp);
    try {
      const tcp = await listenOver(sockets.tcp, listener.#tcp);
      tcp.on("error", (error) => options.onError("TCP", error));
      return listener;
    } catch (error) {
      await listener.close();
      throw error;
    }
  }

  get tcpConnections(): number {
    return this.#connections.size;
  }

  /** Changes how later queries are answered. */
  update(options: SandboxListenerOptions): void {
    this.#options = options;
  }

  /**
   * Stops reading at once. Resolves when the descriptors of both sockets are closed.
   * @param finishMs how long to wait for the answers to queries and connections that were taken from the sockets already
   */
  async close(finishMs = 0): Promise<void> {
    // Node cannot stop reading a UDP socket without closing it, so the last answers go through a copy.
    const copy = finishMs > 0 ? attempt(() => duplicateDescriptor(this.sockets.udp)) : undefined;
    const closed = [this.#udp, this.#tcp].map((one) => new Promise<void>((resolve) => one.close(() => resolve())));
    if (copy !== undefined) await this.#finish(copy, performance.now() + finishMs);
    this.#sendUdp = () => {};
    if (copy !== undefined) close(copy);
    for (const connection of this.#connections) connection.destroy();
    await Promise.all(closed);
  }

  async #finish(udp: number, untilMs: number): Promise<void> {
    this.#sendUdp = (response, { address, port }) =>
      void attempt(() => sendto(udp, response, response.length, 0, encodeSocketAddress(ipToBytes(address), port)));
    const isBusy = () => this.#outstanding > 0 || [...this.#connections].some(({ bytesWritten }) => bytesWritten === 0);
    while (isBusy() && performance.now() < untilMs) await pause(FINISH_POLL_MS);
  }

  #answer(query: Buffer, transport: DnsTransport): Buffer | Promise<Buffer> | undefined {
    const response = this.#options.answer(query, transport);
    if (!(response instanceof Promise)) return response;
    this.#outstanding++;
    return response.finally(() => this.#outstanding--);
  }

  #answerUdp(query: Buffer, client: RemoteInfo): void {
    // Source port 0 means that no reply is expected (RFC 768), and Node throws when asked to send there.
    if (client.port === 0) return;
    const response = this.#answer(query, "udp");
    if (response instanceof Promise) void response.then((later) => this.#sendUdp(later, client));
    else if (response) this.#sendUdp(response, client);
  }

  #accept(socket: TcpSocket): void {
    this.#connections.add(socket);
    socket.on("close", () => this.#connections.delete(socket));
    serveTcpConnection(socket, {
      answer: (query) => this.#answer(query, "tcp"),
      idleTimeoutMs: this.#options.tcpIdleTimeoutMs,
      maxOutstanding: this.#options.maxOutstandingPerConnection,
      onError: (error) => this.#options.onError("TCP", error),
    });
  }
}

function bindSockets(namespacePath: string): ResolverSockets {
  const namespace = openSync(namespacePath, "r");
  try {
    return inNamespace(namespace, () => {
      const udp = boundDescriptor("udp", LISTEN_AT);
      // The root user of a container may not exceed the host's limit.
      attempt(() => setsockoptInt(udp, SOL_SOCKET, SO_RCVBUFFORCE, QUEUE_BYTES));
      try {
        return { udp, tcp: boundDescriptor("tcp", LISTEN_AT) };
      } catch (error) {
        close(udp);
        throw error;
      }
    });
  } finally {
    closeSync(namespace);
  }
}
