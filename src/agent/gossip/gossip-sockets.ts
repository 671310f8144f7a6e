/** Carries encrypted datagrams and streams between members, with a limit on the number, size and duration of streams. */
import { createSocket, type Socket as DatagramSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, isIPv6, type Server, type Socket } from "node:net";
import { STREAM_TIMEOUT_MS } from "./swim/timing.js";
import { STREAM_HEADER_BYTES, streamSize } from "./wire/encryption.js";
import type { Endpoint } from "./wire/messages.js";
import { unmapped } from "./wire/record.js";

export interface SocketHandlers {
  readonly datagram: (bytes: Uint8Array, from: Endpoint) => void;
  /** @returns the answer, if there is one */
  readonly stream: (bytes: Uint8Array, from: string) => Uint8Array | undefined;
  /** Is told of what the other handlers throw, and of traffic that fails or is refused. */
  readonly failed: (error: Error, peer: string) => void;
}

interface Delivery {
  readonly to: Endpoint;
  readonly bytes: Uint8Array;
  readonly failed: () => void;
}

const MAX_INCOMING = 128;
/** One host cannot take all places. */
export const MAX_INCOMING_PER_HOST = 32;
/** The limit on all bytes of streams that are not complete yet, and again on those that wait to be sent. */
const MAX_BUFFERED_BYTES = 32 << 20;
/** The limit on deliveries in progress. The rate of exchanges is limited by the machine. */
const MAX_DELIVERIES = 32;
/** A host that does not answer cannot take all places. */
const MAX_DELIVERIES_PER_HOST = 4;
const MAX_WAITING_DELIVERIES = 4096;
/** Allows for one lost SYN. */
const CONNECT_TIMEOUT_MS = 2500;
const MAX_UNSENT_DATAGRAMS = 8192;

export class GossipSockets {
  readonly #local: Endpoint;
  readonly #handlers: SocketHandlers;
  readonly #udp: DatagramSocket;
  readonly #tcp: Server;
  readonly #streams = new Set<Socket>();
  readonly #incomingByHost = new Map<string, number>();
  readonly #deliveries = new Set<Delivery>();
  #waiting: Delivery[] = [];
  #unsentBytes = 0;
  #receivedBytes = 0;

  constructor(local: Endpoint, handlers: SocketHandlers) {
    this.#local = local;
    this.#handlers = handlers;
    this.#udp = createSocket(isIPv6(local.address) ? "udp6" : "udp4", (bytes, { address, port }) =>
      this.#guard(address, () => handlers.datagram(bytes, { address: unmapped(address), port })),
    );
    this.#tcp = createServer((socket) => this.#accept(socket));
    this.#tcp.maxConnections = MAX_INCOMING;
    for (const listener of [this.#udp, this.#tcp])
      listener.on("error", (error) => handlers.failed(error, local.address));
  }

  /** Binds the port for UDP and TCP. @throws Error of the system; the caller then calls {@link close} */
  async listen(): Promise<void> {
    const { address, port } = this.#local;
    await once(this.#udp.bind(port, address), "listening");
    await once(this.#tcp.listen(port, address), "listening");
  }

  /** Ends all streams and frees the port. */
  async close(): Promise<void> {
    this.#waiting.length = 0;
    for (const socket of this.#streams) socket.destroy();
    const tcpClosed = new Promise((closed) => this.#tcp.close(closed));
    // A datagram reaches the kernel only after the call that sends it has returned.
    await new Promise(setImmediate);
    await new Promise<void>((closed) => this.#udp.close(closed));
    await tcpClosed;
  }

  sendDatagram({ address, port }: Endpoint, bytes: Uint8Array): void {
    if (this.#udp.getSendQueueCount() >= MAX_UNSENT_DATAGRAMS) return;
    // A socket of IPv4 would look an IPv6 address up as a name.
    if (isIPv6(address) && !isIPv6(this.#local.address)) return;
    const host = isIPv6(this.#local.address) && !isIPv6(address) ? `::ffff:${address}` : address;
    this.#udp.send(bytes, port, host, (error) => error && this.#handlers.failed(error, address));
  }

  /** Sends a stream and reads the answer. @param request is called when the connection stands */
  exchange(to: Endpoint, request: () => Uint8Array, timeoutMs: number, answered: (bytes: Uint8Array) => void): void {
    const socket = this.#connect(to, timeoutMs);
    socket.once("connect", () => this.#guard(to.address, () => socket.write(request()), socket));
    this.#read(socket, to.address, (bytes) => {
      socket.destroy();
      answered(bytes);
    });
  }

  /** Sends a stream that has no answer. It is dropped when too many wait. @param failed is called unless the receiver has read it all */
  deliver(to: Endpoint, bytes: Uint8Array, failed: () => void = () => {}): void {
    if (this.#waiting.length === MAX_WAITING_DELIVERIES || this.#unsentBytes + bytes.length > MAX_BUFFERED_BYTES) {
      this.#handlers.failed(new Error("too many streams wait to be sent"), to.address);
      failed();
      return;
    }
    this.#unsentBytes += bytes.length;
    this.#waiting.push({ to, bytes, failed });
    this.#deliverNext();
  }

  #deliverNext(): void {
    if (this.#deliveries.size === MAX_DELIVERIES) return;
    const open = new Map<string, number>();
    for (const { to } of this.#deliveries) open.set(to.address, (open.get(to.address) ?? 0) + 1);
    const index = this.#waiting.findIndex(({ to }) => open.get(to.address) !== MAX_DELIVERIES_PER_HOST);
    if (index < 0) return;
    const next = this.#waiting.splice(index, 1)[0]!;
    this.#deliveries.add(next);
    const socket = this.#connect(next.to, STREAM_TIMEOUT_MS);
    let hasConnected = false;
    socket.once("connect", () => {
      hasConnected = true;
    });
    socket.end(next.bytes).resume();
    socket.once("close", (hadError) => {
      this.#deliveries.delete(next);
      this.#unsentBytes -= next.bytes.length;
      if (hadError || !socket.readableEnded) next.failed();
      if (!hasConnected) this.#dropWaiting(next.to.address);
      this.#deliverNext();
    });
  }

  /** Gives up what waits for a host that takes no connections, each of which would take as long to fail. */
  #dropWaiting(address: string): void {
    const dropped = this.#waiting.filter(({ to }) => to.address === address);
    this.#waiting = this.#waiting.filter(({ to }) => to.address !== address);
    for (const { bytes, failed } of dropped) {
      this.#unsentBytes -= bytes.length;
      failed();
    }
  }

  #connect({ address, port }: Endpoint, timeoutMs: number): Socket {
    const isBound = !["0.0.0.0", "::"].includes(this.#local.address);
    const socket = connect({ host: address, port, localAddress: isBound ? this.#local.address : undefined });
    this.#watch(socket, address, timeoutMs);
    // After a stall Node.js runs timers before it learns that the connection stands.
    const giveUp = () => setImmediate(() => socket.connecting && socket.destroy());
    socket.setTimeout(CONNECT_TIMEOUT_MS, giveUp).once("connect", () => socket.setTimeout(0));
    return socket;
  }

  #accept(socket: Socket): void {
    const from = unmapped(socket.remoteAddress ?? "");
    const count = (change: number) => {
      const open = (this.#incomingByHost.get(from) ?? 0) + change;
      if (open === 0) this.#incomingByHost.delete(from);
      else this.#incomingByHost.set(from, open);
      return open;
    };
    this.#watch(socket, from, STREAM_TIMEOUT_MS);
    socket.once("close", () => count(-1));
    if (count(1) > MAX_INCOMING_PER_HOST) socket.destroy(new Error("too many connections"));
    this.#read(socket, from, (bytes) => {
      const answer = this.#handlers.stream(bytes, from);
      if (answer) socket.end(answer, () => socket.destroy());
      else socket.destroy();
    });
  }

  #watch(socket: Socket, peer: string, timeoutMs: number): void {
    const timer = setTimeout(() => socket.destroy(), timeoutMs);
    this.#streams.add(socket);
    socket.on("error", (error) => this.#handlers.failed(error, peer));
    socket.once("close", () => {
      clearTimeout(timer);
      this.#streams.delete(socket);
    });
  }

  /** Reads the one message of a stream. */
  #read(socket: Socket, peer: string, complete: (bytes: Uint8Array) => void): void {
    let buffer = Buffer.alloc(0);
    let filled = 0;
    const resize = (size: number) => {
      this.#receivedBytes += size - buffer.length;
      buffer = Buffer.concat([buffer], size);
    };
    const take = (chunk: Buffer) => {
      // One buffer that doubles, since a list of one-byte chunks would take a hundred times their size.
      if (filled + chunk.length > buffer.length) resize(Math.max(filled + chunk.length, 2 * filled));
      filled += chunk.copy(buffer, filled);
      if (this.#receivedBytes > MAX_BUFFERED_BYTES) throw new Error("too many bytes of incomplete streams");
      if (filled < STREAM_HEADER_BYTES || filled < streamSize(buffer)) return;
      socket.removeAllListeners("data");
      complete(buffer.subarray(0, streamSize(buffer)));
    };
    socket.on("data", (chunk: Buffer) => this.#guard(peer, () => take(chunk), socket));
    socket.once("close", () => resize(0));
  }

  #guard(peer: string, action: () => void, socket?: Socket): void {
    try {
      action();
    } catch (error) {
      socket?.destroy();
      this.#handlers.failed(error as Error, peer);
    }
  }
}
