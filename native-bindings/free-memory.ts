/**
 * Returns freed memory to the kernel. By itself, glibc does so only at the top of a heap. After an image or a backup has been streamed, a few small blocks
 * remain above many freed buffers, and the process would keep its largest size for ever.
 */
import koffi from "koffi";

const INTERVAL_MS = 30_000;

const trim = koffi.load("libc.so.6").func("int malloc_trim(size_t pad)");

/** It takes under a millisecond, and some 40 ms after a large transfer. The timer does not keep the process alive. */
export function returnFreeMemoryRegularly(intervalMs: number = INTERVAL_MS): void {
  setInterval(() => trim(0), intervalMs).unref();
}
