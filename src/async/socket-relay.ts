/** Joins a TCP connection to a stream of messages, with back-pressure and half-close in both directions. */
import type { Socket } from "node:net";
import { MESSAGE_BYTES } from "./gather.js";
import { pause } from "./timeout.js";

/** A socket gathers up to a whole message. */
export const RELAY_SOCKET_OPTIONS = { allowHalfOpen: true, highWaterMark: MESSAGE_BYTES } as const;
/** After a read of this size more is likely to follow: PostgreSQL, for one, writes its results in parts of 8 KiB. */
const BULK_BYTES = 8192;
const GATHER_MS = 2;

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
  const read = async () => {
    for await (const value of socket.iterator({ destroyOnReturn: false })) {
      await send({ $case: "data", value });
      if (value.length >= BULK_BYTES && value.length < MESSAGE_BYTES) await pause(GATHER_MS);
    }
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

async function write(socket: Socket, received: AsyncIterator<Message>): Promise<void> {
  for (let next = await received.next(); !next.done; next = await received.next()) {
    const { part } = next.value;
    if (part?.$case === "dataEnd") return new Promise((resolve) => socket.end(resolve));
    if (part?.$case === "data") await new Promise((resolve) => socket.write(part.value as Buffer, resolve));
  }
  throw new Error("the other side has broken off");
}
