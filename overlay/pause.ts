/** A word that no thread notifies, so that waiting on it always lasts until the timeout. */
const NEVER = new Int32Array(new SharedArrayBuffer(4));

/** Blocks the thread for the given time, for synchronous work that has to wait for the kernel. */
export function pause(ms: number): void {
  Atomics.wait(NEVER, 0, 0, ms);
}
