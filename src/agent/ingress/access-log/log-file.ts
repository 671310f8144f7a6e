/** Appends to a node's access log, of which it keeps two files of limited size. A slow or full disk costs lines, and delays nothing. */
import { mkdir, open, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { ACCESS_LOG_FOLDER } from "../../../model/ingress/access-log.js";

const MAX_FILE_BYTES = 64 * 1024 * 1024;
const MAX_WAITING_BYTES = 8 * 1024 * 1024;

export function accessLogPath(stateDir: string): string {
  return join(stateDir, ACCESS_LOG_FOLDER, "access.log");
}

export function olderFile(path: string): string {
  return `${path}.1`;
}

export class LogFile {
  #waiting: Buffer[] = [];
  #bytes = 0;
  #lines = 0;
  #writing: Promise<void> | undefined;

  /** @param onDone hears of each batch of lines, with the reason if they were lost */
  constructor(
    private readonly path: string,
    private readonly onDone: (lines: number, failure?: string) => void,
    private readonly maxBytes = MAX_FILE_BYTES,
  ) {}

  /** Appends whole lines; without any, it only creates the file. @param lines how many requests they stand for */
  append(text: Buffer, lines: number): void {
    if (this.#bytes + text.length > MAX_WAITING_BYTES) {
      this.onDone(lines, "the disk was too slow");
      return;
    }
    this.#waiting.push(text);
    this.#bytes += text.length;
    this.#lines += lines;
    this.#writing ??= this.#writeAll();
  }

  /** Resolves when nothing is left to write. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  async #writeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const text = Buffer.concat(this.#waiting);
      const lines = this.#lines;
      this.#waiting = [];
      this.#bytes = 0;
      this.#lines = 0;
      await this.#write(text).then(
        () => this.onDone(lines),
        ({ code, message }: NodeJS.ErrnoException) =>
          this.onDone(
            lines,
            code === "ENOSPC" ? "the disk was full" : `${this.path} could not be written (${code ?? message})`,
          ),
      );
    }
    this.#writing = undefined;
  }

  /** The file is opened each time, so people and their tools may remove, rename or empty it. */
  async #write(text: Buffer): Promise<void> {
    const file = await open(this.path, "a", 0o640).catch(async () => {
      await mkdir(dirname(this.path), { recursive: true, mode: 0o750 });
      return open(this.path, "a", 0o640);
    });
    try {
      const { size } = await file.stat();
      if (size > 0 && size + text.length > this.maxBytes) {
        await rename(this.path, olderFile(this.path));
        return await this.#write(text);
      }
      await file.writeFile(text).catch(async (error: Error) => {
        // Half a line would spoil the next one too.
        await file.truncate(size);
        throw error;
      });
    } finally {
      await file.close();
    }
  }
}
