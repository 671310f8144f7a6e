/** Joins a TCP connection to a stream of messages, with back-pressure and half-close in both directions. */
import type { Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { MESSAGE_BYTES } from "./gather.js";
import { pause } from "./timeout.js";

/** After a read of this size more is likely to follow: PostgreSQL, for one, writes its results in parts of 8 KiB. */
const BULK_BYTES = 8192;
/** Reading stops at such a part, so that the kernel gathers the next ones without waking this process for each. */
export const RELAY_SOCKET_OPTIONS = { allowHalfOpen: true, highWaterMark: BULK_BYTES } as const;
const GATHER_MS = 2;
/** When this much has passed with nothing in the other direction, it is a transfer, which may be gathered for longer. */
const TRANSFER_BYTES = 4 << 20;
const TRANSFER_GATHER_MS = 10;

export type RelayedPart =
  | { readonly $case: "data"; readonly value: Buffer }
  | { readonly $case: "dataEnd"; readonly value: Record<string, never> };

type Message = { readonly part: { readonly $case: string; readonly value: unknown } | undefined };

/**
 * Resolves when both directions have ended, and closes the socket. After a failure it is reset, so that its peer does not take a part for the whole.
 * @param socket has {@link RELAY_SOCKET_OPTIONS}
 * @throws the error of the socket or of the messages
 */
export async function relaySocket(
  socket: Socket,
  received: AsyncIterator<Message>,
  send: (part: RelayedPart) => Promise<void>,
): Promise<void> {
  let writtenBytes = 0;
  let oneWayBytes = 0;
  const read = async () => {
    for await (const first of socket.iterator({ destroyOnReturn: false })) {
      const value = await withWaiting(socket, first);
      await send({ $case: "data", value });
      oneWayBytes = socket.bytesWritten === writtenBytes ? oneWayBytes + value.length : 0;
      writtenBytes = socket.bytesWritten;
      if (value.length < BULK_BYTES || value.length >= MESSAGE_BYTES) continue;
      await pause(oneWayBytes < TRANSFER_BYTES ? GATHER_MS : TRANSFER_GATHER_MS);
    }
    await throwIfReset(socket);
    await send({ $case: "dataEnd", value: {} });
  };
  try {
    if (socket.destroyed) throw socket.errored ?? new Error("the connection is closed");
    await new Promise<void>((resolve, reject) => {
      socket.on("error", reject);
      const written = write(socket, received);
      Promise.all([read(), written]).then(() => resolve(), reject);
      // The stream may fail after its data has ended, while the socket is silent.
      written.then(() => received.next()).catch(reject);
    });
  } catch (error) {
    resetSocket(socket);
    throw error;
  }
  socket.destroy();
}

export function resetSocket(socket: Socket): void {
  // libuv refuses to reset a socket that is being shut down.
  if (socket.destroyed || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}

/**
 * The libuv of older versions of Node.js reports a normal end if a reset arrives together with the last data. The error
 * then still waits in the socket, where an empty write finds it, unless writing has ended.
 */
async function throwIfReset(socket: Socket): Promise<void> {
  if (!socket.writable) return;
  const error = await new Promise<Error | null | undefined>((resolve) => socket.write(Buffer.alloc(0), resolve));
  if (error) throw error;
}

/** Adds what waits in the kernel to a large part, up to a whole message. */
async function withWaiting(socket: Socket, first: Buffer): Promise<Buffer> {
  const parts = [first];
  for (let bytes = first.length; parts.at(-1)!.length >= BULK_BYTES && bytes < MESSAGE_BYTES;) {
    await nextTurn();
    const part: Buffer | null = socket.read();
    if (!part) break;
    parts.push(part);
    bytes += part.length;
  }
  return parts.length === 1 ? first : Buffer.concat(parts);
}

async function write(socket: Socket, received: AsyncIterator<Message>): Promise<void> {
  for (let next = await received.next(); !next.done; next = await received.next()) {
    const { part } = next.value;
    if (part?.$case === "dataEnd") return new Promise((resolve) => socket.end(resolve));
    if (part?.$case === "data") await new Promise((resolve) => socket.write(part.value as Buffer, resolve));
  }
  throw new Error("the other side has broken off");
}
