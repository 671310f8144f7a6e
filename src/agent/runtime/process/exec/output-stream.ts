/** A stream of a command's output that ends properly, no matter how the file descriptor behind it ends. */
import { readSync } from "node:fs";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";

/** After this time without data, the pipe of a command that has ended counts as empty. It is short because it delays the exit status. */
const IDLE_TIMEOUT_MS = 50;
/** More than a terminal buffers for its reader: anything beyond it is written by a program that the command left running. */
const MAX_DRAIN_BYTES = 256 * 1024;
/** The size of one read, which is that of a terminal's read buffer (N_TTY_BUF_SIZE). */
const READ_BYTES = 4096;

export class OutputStream extends Readable {
  readonly #source: Socket;
  readonly #terminal: number | undefined;
  #chunks = 0;
  #isOver = false;

  /**
   * Wraps the read end of a command's output.
   * @param source a pipe, or the master of a terminal, which fails with EIO once no process has the terminal open
   * @param terminal the source's file descriptor, if it is a terminal
   */
  constructor(source: Socket, terminal?: number) {
    super();
    this.#source = source;
    this.#terminal = terminal;
    source.on("data", (chunk: Buffer) => {
      this.#chunks++;
      if (!this.#isOver && !this.push(chunk)) source.pause();
    });
    const end = () => this.#end();
    source.on("end", end);
    source.on("error", end);
    source.on("close", end);
  }

  override _read(): void {
    if (!this.#isOver) this.#source.resume();
  }

  override _destroy(error: Error | null, callback: (error: Error | null) => void): void {
    this.#isOver = true;
    this.#source.destroy();
    callback(error);
  }

  /**
   * Must be called when the command has ended. Resolves when everything that it wrote has been read. Programs that it left running may hold
   * its pipe open forever; they are not waited for.
   */
  async finish(): Promise<void> {
    while (!this.#isOver) {
      const before = this.#chunks;
      await pause(IDLE_TIMEOUT_MS);
      // After a stall of this thread, the timer runs before data is read that arrived in the meantime.
      await new Promise((resolve) => setImmediate(resolve));
      if (this.#chunks === before && !this.#source.isPaused()) this.#end();
    }
  }

  #end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    // A source that is destroyed has closed its descriptor, whose number may be another file's by now.
    if (this.#terminal !== undefined && !this.#source.destroyed) this.#drainTerminal(this.#terminal);
    this.#source.destroy();
    this.push(null);
  }

  /**
   * Reads the rest of a terminal's output. When a terminal was hung up, libuv takes a short read for the last one, although the kernel
   * still has more.
   */
  #drainTerminal(terminal: number): void {
    try {
      for (let left = MAX_DRAIN_BYTES; left > 0;) {
        const chunk = Buffer.alloc(READ_BYTES);
        const length = readSync(terminal, chunk);
        if (length === 0) return;
        this.push(chunk.subarray(0, length));
        left -= length;
      }
    } catch {
      // EIO or EAGAIN means that there is nothing more to read.
    }
  }
}
