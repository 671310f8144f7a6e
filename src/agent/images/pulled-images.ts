/** The record of the images that this node has pulled for tasks, and of their last use. It is a file in the state folder. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "../../log/log.js";
import { replaceFile } from "../../security/at-rest/replace-file.js";
import { WriteCoalescer } from "../concurrency.js";

export interface PulledImage {
  /** The image as the last task that pulled it named it. An engine does not keep the tag of "app:1@sha256:…". */
  readonly reference: string;
  /** The names that pulls gave the image. With any other name it is somebody else's too. */
  readonly names: readonly string[];
  /** When a task last used it, in milliseconds since 1970. */
  readonly usedMs: number;
}

const PULLED_IMAGES_FILE = "pulled-images.json";

export class PulledImages {
  readonly #path: string;
  readonly #log: Log;
  readonly #images: Map<string, PulledImage>;
  readonly #writes = new WriteCoalescer(() => this.#write());
  #isChanged = false;

  constructor(stateDir: string, log: Log) {
    this.#path = join(stateDir, PULLED_IMAGES_FILE);
    this.#log = log;
    this.#images = this.#read();
  }

  /** The images by their ids. */
  get all(): ReadonlyMap<string, PulledImage> {
    return this.#images;
  }

  add(id: string, image: PulledImage): void {
    const before = this.#images.get(id)?.names ?? [];
    this.#images.set(id, { ...image, names: [...new Set([...before, ...image.names])] });
    this.#isChanged = true;
  }

  /** Notes that a task uses an image; does nothing for one that was not pulled. */
  touch(id: string, nowMs: number): void {
    const image = this.#images.get(id);
    if (image) this.add(id, { ...image, usedMs: nowMs });
  }

  forget(id: string): void {
    if (this.#images.delete(id)) this.#isChanged = true;
  }

  /** Writes the changes. A failure is logged, and the next call tries again: a full disk must not stop the clean-up. */
  async save(): Promise<void> {
    await this.#writes.request().catch((error: Error) => {
      this.#isChanged = true;
      this.#log(`cannot record the pulled images in ${this.#path}: ${error.message}`, "warning");
    });
  }

  async #write(): Promise<void> {
    if (!this.#isChanged) return;
    this.#isChanged = false;
    await replaceFile(this.#path, JSON.stringify(Object.fromEntries(this.#images)));
  }

  #read(): Map<string, PulledImage> {
    try {
      const entries = Object.entries(JSON.parse(readFileSync(this.#path, "utf8")) as Record<string, PulledImage>);
      if (!entries.every(([, image]) => isRecord(image))) throw new Error("the file is corrupt");
      return new Map(entries);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== "ENOENT") {
        this.#log(
          `cannot read ${this.#path}: ${message}; this file lists the images that tswarm has pulled, so the images pulled so far will not be cleaned up automatically`,
          "warning",
        );
      }
      return new Map();
    }
  }
}

function isRecord({ reference, names, usedMs }: PulledImage): boolean {
  const isText = (value: unknown) => typeof value === "string";
  return isText(reference) && Array.isArray(names) && names.every(isText) && Number.isFinite(usedMs);
}
