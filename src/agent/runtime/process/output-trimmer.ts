/**
 * Limits the disk space of output files while their writers hold them open.
 *
 * A file keeps its length, so that offsets stay valid forever. What is older than the newest `keptBytes` is replaced by a hole and takes no
 * disk space. Nothing that is written in the meantime is lost. A reader begins `keptBytes` before the end, at the next line. On a file
 * system that does not support holes, the file is emptied instead.
 */

import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { truncate } from "node:fs/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import { promisify } from "node:util";
import { untilTick } from "../../../async/shared-tick.js";
import type { Log } from "../../../log/log.js";

const run = promisify(execFile);
/** The interval between two rounds. It trades a stat(2) of every output file against how far a fast writer can exceed its limit. */
const POLL_INTERVAL_MS = 5000;
/** How many files are looked at before other work gets its turn. */
const BATCH = 200;
/** The alignment of holes, which is the usual block size: a file system frees only whole blocks. */
const BLOCK_BYTES = 4096;

/** Returns how much to replace by a hole. It is 0 until half of `keptBytes` has accumulated in excess, so that not every round has work to do. */
export function planTrim(sizeBytes: number, allocatedBytes: number, keptBytes: number): number {
  if (allocatedBytes < keptBytes * 1.5) return 0;
  return Math.floor(Math.max(0, sizeBytes - keptBytes) / BLOCK_BYTES) * BLOCK_BYTES;
}

export class OutputTrimmer {
  readonly #outputs: () => Promise<readonly string[]>;
  readonly #keptBytes: number;
  readonly #log: Log;
  #timer: NodeJS.Timeout | undefined;
  #round: Promise<void> = Promise.resolve();

  constructor(outputs: () => Promise<readonly string[]>, keptBytes: number, log: Log) {
    this.#outputs = outputs;
    this.#keptBytes = keptBytes;
    this.#log = log;
  }

  start(): void {
    this.#timer = setTimeout(() => {
      this.#round = this.trim()
        .catch((error: Error) => this.#log(`cannot trim task output: ${error.message}`, "warning"))
        .then(() => {
          if (this.#timer) this.start();
        });
    }, untilTick(POLL_INTERVAL_MS));
    this.#timer.unref();
  }

  async stop(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await this.#round;
  }

  /** Trims every output file once. */
  async trim(): Promise<void> {
    for (const [at, path] of (await this.#outputs()).entries()) {
      if (at % BATCH === BATCH - 1) await nextTurn();
      // The kernel answers from memory, and going through another thread would cost many times as much.
      const found = statSync(path, { throwIfNoEntry: false });
      const lengthBytes = found ? planTrim(found.size, found.blocks * 512, this.#keptBytes) : 0;
      if (lengthBytes > 0) await this.#trimFile(path, lengthBytes);
    }
  }

  async #trimFile(path: string, lengthBytes: number): Promise<void> {
    try {
      await run("fallocate", ["--punch-hole", "--offset", "0", "--length", String(lengthBytes), path]);
    } catch (error) {
      this.#log(
        `the task log ${path} has reached its size limit, and its oldest lines could not be removed: ${(error as Error).message.trim()}; the whole log is emptied instead`,
        "warning",
      );
      await truncate(path, 0);
    }
  }
}
