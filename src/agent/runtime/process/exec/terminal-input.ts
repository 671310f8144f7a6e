/** Writes input to a pseudo-terminal. Node's own stream for terminals would block this thread while no program reads the input. */
import { closeSync, writeSync } from "node:fs";
import { Writable } from "node:stream";

/**
 * The initial delay before a write to a full terminal is retried. It is short because the terminal buffers only a few kilobytes, so it limits the throughput.
 */
const INITIAL_BACKOFF_MS = 2;
/** The longest retry delay: a user hardly notices it, and it costs little while the program does not read. */
const MAX_BACKOFF_MS = 100;
/** Ctrl-D, which means the end of the input to a program that reads lines. */
const END = Buffer.from([4]);

export class TerminalInput extends Writable {
  readonly #master: number;
  #timer: NodeJS.Timeout | undefined;

  /**
   * Wraps the master side of a pseudo-terminal.
   * @param master a non-blocking file descriptor of the terminal's master, which is closed with the stream
   */
  constructor(master: number) {
    super();
    this.#master = master;
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.#pass(chunk, INITIAL_BACKOFF_MS, done);
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#pass(END, INITIAL_BACKOFF_MS, done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#timer);
    closeSync(this.#master);
    done(error);
  }

  #pass(bytes: Buffer, pauseMs: number, done: (error?: Error | null) => void): void {
    let left = bytes;
    try {
      while (left.length > 0) left = left.subarray(writeSync(this.#master, left));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") {
        done(error as Error);
        return;
      }
      const nextMs = left.length < bytes.length ? INITIAL_BACKOFF_MS : Math.min(2 * pauseMs, MAX_BACKOFF_MS);
      this.#timer = setTimeout(() => this.#pass(left, nextMs, done), pauseMs);
      return;
    }
    done();
  }
}
