/** Sets the size of the pool from which Node.js cuts small buffers. */

/** The pool's size in Node.js 20. In Node.js 26 it is eight times as large. */
const POOL_BYTES = 8192;

/** A small buffer that lives long keeps its whole pool in memory, so long-running programs use small pools. */
export function useSmallBufferPool(): void {
  Buffer.poolSize = POOL_BYTES;
}
