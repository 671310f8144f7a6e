/**
 * Remembers for which tags the node has used which digests. An engine that pulls `app:1@sha256:…` does not keep the tag, so it cannot tell that it has
 * an image for `app:1`. Setting the tag in the engine would change what other users of that tag run.
 */
import { readFileSync } from "node:fs";
import type { Log } from "../../log/log.js";
import { normalizedText, parseImage, withDefaultTag } from "../../model/images/image-reference.js";
import { replaceStateFileSync } from "../state-file.js";

/** The name of the file in the state folder. */
export const PINNED_IMAGES = "pinned-images";
/** The oldest references are forgotten beyond this number, which is more than a disk usually has images. */
const MAX_REFERENCES = 1000;

export class PinnedImages {
  readonly #path: string | undefined;
  readonly #log: Log;
  /** Normalized references with tag and digest, the newest last. */
  #references: readonly string[] | undefined;

  /** @param path the file, with one reference per line; without one, nothing is kept for the next agent */
  constructor(path: string | undefined, log: Log) {
    this.#path = path;
    this.#log = log;
  }

  /** Records a reference that has both a tag and a digest. One that is known keeps its place, so a restart of an old task does not make its image the newest. */
  add(image: string): void {
    const parsed = parseImage(image);
    if (parsed?.tag === undefined || parsed.digest === undefined) return;
    const reference = normalizedText(parsed);
    if (this.#all().includes(reference)) return;
    this.#references = [...this.#all(), reference].slice(-MAX_REFERENCES);
    try {
      if (this.#path !== undefined) replaceStateFileSync(this.#path, `${this.#references.join("\n")}\n`);
    } catch (error) {
      this.#log(`cannot write ${this.#path}: ${(error as Error).message}`, "warning");
    }
  }

  /** Returns the digests that were used for a tag, the newest first; none for a reference that has a digest. */
  digestsOf(image: string): readonly string[] {
    const parsed = parseImage(image);
    if (!parsed) return [];
    const prefix = `${normalizedText(withDefaultTag(parsed))}@`;
    const pinned = this.#all().filter((reference) => reference.startsWith(prefix));
    return pinned.map((reference) => reference.slice(prefix.length)).reverse();
  }

  #all(): readonly string[] {
    this.#references ??= this.#read();
    return this.#references;
  }

  /** Lines that a power failure has damaged are left out. */
  #read(): readonly string[] {
    try {
      const lines = this.#path === undefined ? [] : readFileSync(this.#path, "utf8").split("\n");
      return lines.filter((line) => parseImage(line)?.digest !== undefined);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== "ENOENT") this.#log(`cannot read ${this.#path}: ${message}`, "warning");
      return [];
    }
  }
}
