/** Lets the commands that change the file of contexts take turns. */
import { closeSync, openSync, rmSync, statSync } from "node:fs";

/** A change takes milliseconds, so an older lock is that of a command that was killed. */
const ABANDONED_MS = 10_000;
const TIMEOUT_MS = 30_000;
const RETRY_MS = 10;

/** Waits for the lock. @returns the function that releases it @throws Error of the file system, or after the timeout */
export function takeLock(path: string): () => void {
  const release = () => rmSync(path, { force: true });
  for (const endMs = performance.now() + TIMEOUT_MS; performance.now() < endMs;) {
    try {
      closeSync(openSync(path, "wx", 0o600));
      return release;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
    }
    const held = statSync(path, { throwIfNoEntry: false });
    if (held && Date.now() - held.mtimeMs > ABANDONED_MS) release();
    else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
  }
  throw new Error(`the lock ${path} was not released; if no other tsctl is running, remove that file`);
}
