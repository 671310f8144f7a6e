/**
 * Keeps V8 from collecting the whole heap over and over while a stream carries much data, which takes more than half of
 * the CPU time of a transfer. V8 starts such a collection when new buffers exceed 64 MiB, or the limit of the old
 * generation, which may be only 8 MiB above a small heap. Since Node.js 24 it does not try a cheap collection of the
 * young generation first: https://github.com/nodejs/node/issues/61967.
 */

/** How far the heap may grow between two full collections while data is streamed. */
const HEADROOM_BYTES = 64 << 20;
/** The young generation is collected when buffers have grown by this much. */
const GARBAGE_BYTES = 24 << 20;
/** Smaller messages, such as heartbeats and keystrokes, are not counted. */
const LARGE_BYTES = 8192;
/** The heap is looked at whenever this many bytes have been streamed. */
const CHECK_BYTES = 1 << 20;
/** After this time without a check, V8 chooses the limit by itself again. */
const QUIET_MS = 2000;

let streamedBytes = 0;
/** The smallest size of all buffers since the young generation was last collected here. */
let lowestBytes = Number.POSITIVE_INFINITY;
let quiet: NodeJS.Timeout | undefined;
let collect: ((options: { readonly type: "minor" }) => void) | undefined;

/** Notes that bytes of a stream have passed through this process. */
export function noteStreamed(bytes: number): void {
  if (bytes < LARGE_BYTES) return;
  streamedBytes += bytes;
  if (streamedBytes < CHECK_BYTES) return;
  streamedBytes = 0;
  // An import would load the module at every start of tsctl.
  const { getHeapStatistics, setFlagsFromString } = process.getBuiltinModule("node:v8");
  const { used_heap_size: heapBytes, external_memory: bufferBytes } = getHeapStatistics();
  setFlagsFromString(`--heap-growing-percent=${Math.ceil((100 * HEADROOM_BYTES) / heapBytes)}`);
  clearTimeout(quiet);
  quiet = setTimeout(() => setFlagsFromString("--heap-growing-percent=0"), QUIET_MS).unref();
  lowestBytes = Math.min(lowestBytes, bufferBytes);
  if (bufferBytes - lowestBytes < GARBAGE_BYTES) return;
  lowestBytes = bufferBytes;
  if (!collect) {
    setFlagsFromString("--expose-gc");
    collect = process.getBuiltinModule("node:vm").runInNewContext("gc");
  }
  collect!({ type: "minor" });
}
