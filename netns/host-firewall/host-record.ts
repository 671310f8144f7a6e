/** A file that describes the kernel's state in a network namespace. One of another boot or host says nothing. */
import { existsSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";

export class HostRecord {
  readonly #file: string;
  readonly #lifetime: string;
  /** What the file holds after its first line; undefined without a file of this lifetime. */
  #text: string | undefined;

  /** The calling thread must be in the namespace. */
  constructor(file: string) {
    this.#file = file;
    const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
    this.#lifetime = `${boot} ${readlinkSync("/proc/thread-self/ns/net")}\n`;
    const found = existsSync(file) ? readFileSync(file, "utf8") : "";
    this.#text = found.startsWith(this.#lifetime) ? found.slice(this.#lifetime.length) : undefined;
  }

  get text(): string | undefined {
    return this.#text;
  }

  /** Does nothing if the file has this text already. @throws Error of the file system */
  write(text: string): void {
    if (text === this.#text) return;
    writeFileSync(this.#file, this.#lifetime + text, { mode: 0o600 });
    this.#text = text;
  }

  /** @throws Error of the file system */
  remove(): void {
    rmSync(this.#file, { force: true });
    this.#text = undefined;
  }
}
