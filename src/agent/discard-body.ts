/** Many servers log an error when a client leaves in the middle of a page, so a node reads on for a moment. */
import type { Socket } from "node:net";
import type { Readable } from "node:stream";

const MAX_BYTES = 1024 * 1024;
const MAX_MS = 1000;

/** Closes the connection after the body, or earlier if that is large or slow. */
export function discardBody(body: Readable, socket: Socket): void {
  const close = (): void => {
    clearTimeout(timer);
    socket.destroy();
  };
  // An agent that has stood still first reads what has come meanwhile.
  const timer = setTimeout(() => setImmediate(close), MAX_MS);
  let bytes = 0;
  body.on("close", close).on("data", ({ length }: Buffer) => {
    bytes += length;
    if (bytes > MAX_BYTES) close();
  });
}
