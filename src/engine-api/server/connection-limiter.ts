/**
 * Limits the memory of connections whose requests are still incomplete. A request head may have a megabyte, because some clients send filters of that
 * size in the URL, but only a few heads may be that large at a time.
 */
import type { Socket } from "node:net";
import { errorBody } from "./reply-writer.js";

/** The limit on connections: twice the thousand concurrent clients that the server is designed for. */
const MAX_CONNECTIONS = 2000;
/** The budget of all incomplete request heads together: about 24 KiB for each connection at the limit, or a few dozen of the largest heads. */
const MAX_HEAD_BYTES = 48 * 1024 * 1024;
/** How often the budget is enforced. Clients can exceed it between two checks, and each check visits all connections. */
const POLL_INTERVAL_MS = 100;

export class ConnectionLimiter {
  /** The connections, each with the number of bytes that it had sent when its last request ended; undefined during a request. */
  readonly #connections = new Map<Socket, number | undefined>();
  #timer: NodeJS.Timeout | undefined;

  get count(): number {
    return this.#connections.size;
  }

  /** Admits and tracks a new connection. @returns false when there are too many connections: this one gets a 503 response and is closed */
  admit(socket: Socket): boolean {
    if (this.#connections.size >= MAX_CONNECTIONS) {
      socket.on("error", () => socket.destroy());
      socket.end(rawError("503 Service Unavailable", "too many connections at once: try again in a moment"));
      return false;
    }
    this.#connections.set(socket, 0);
    socket.once("close", () => this.#connections.delete(socket));
    this.#timer ??= setInterval(() => this.#enforceHeadLimit(), POLL_INTERVAL_MS).unref();
    return true;
  }

  requestBegan(socket: Socket): void {
    if (this.#connections.has(socket)) this.#connections.set(socket, undefined);
  }

  requestEnded(socket: Socket): void {
    if (this.#connections.has(socket)) this.#connections.set(socket, socket.bytesRead);
  }

  destroyAll(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
  }

  #enforceHeadLimit(): void {
    if (this.#connections.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    const heads: { readonly socket: Socket; readonly bytes: number }[] = [];
    let sum = 0;
    for (const [socket, before] of this.#connections) {
      const bytes = before === undefined ? 0 : socket.bytesRead - before;
      if (bytes === 0) continue;
      sum += bytes;
      heads.push({ socket, bytes });
    }
    if (sum <= MAX_HEAD_BYTES) return;
    for (const { socket, bytes } of heads.sort((a, b) => b.bytes - a.bytes)) {
      if (sum <= MAX_HEAD_BYTES) return;
      socket.destroy();
      sum -= bytes;
    }
  }
}

/** Formats a complete HTTP error response, for a connection that has no response object. */
export function rawError(status: string, message: string): string {
  const body = errorBody(message);
  const headers = `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close`;
  return `HTTP/1.1 ${status}\r\n${headers}\r\n\r\n${body}`;
}
