/** Copies much data from one stream to another at little cost to the agent, whose heap is tuned for being small. */
import type { Readable, Writable } from "node:stream";

/** How much may wait to be written before reading pauses. With the 16 KiB of `pipe`, it would pause after every TLS record. */
const MAX_PENDING_BYTES = 1 << 20;

/** Copies until `from` ends or closes, and then ends `to`. Once `to` has closed, the rest is read and dropped. No other code may keep the chunks. */
export function pump(from: Readable, to: Writable): void {
  from.on("data", (chunk: Buffer) => {
    if (!to.writable) return;
    // The chunks of one turn of the event loop are written by one system call.
    if (to.writableCorked === 0) {
      to.cork();
      setImmediate(() => to.uncork());
    }
    to.write(chunk, (error) => {
      if (!error) free(chunk);
      if (error || to.writableLength < MAX_PENDING_BYTES) from.resume();
    });
    if (to.writableLength >= MAX_PENDING_BYTES) from.pause();
  });
  to.once("close", () => from.resume());
  if (from.destroyed) to.end();
  for (const event of ["end", "close"]) from.once(event, () => to.end());
  from.resume();
}

/** Frees a chunk's memory at once. Left to V8, every few megabytes would cause a collection of the whole heap. */
function free({ buffer, byteLength }: Buffer): void {
  if (byteLength > 0 && buffer.byteLength === byteLength) (buffer as ArrayBuffer).transfer(0);
}
