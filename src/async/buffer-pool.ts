/** Sets the size of the pool from which Node.js cuts small buffers. */

/** An eighth of Node's default. */
const POOL_BYTES = 8192;

/** A small buffer that lives long keeps its whole pool in memory, so long-running programs use small pools. */
export function useSmallBufferPool(): void {
  Buffer.poolSize = POOL_BYTES;
}
