import type { Disk, DiskFile } from "../disk/disk.js";
import { UNFINISHED } from "./segment-header.js";

export interface PreparedFile {
  readonly name: string;
  readonly file: DiskFile;
  readonly sizeBytes: number;
}

/** Keeps one empty file ready, so that switching to the next segment does not wait until a file is filled with zeros. */
export class SegmentPreparer {
  readonly #disk: Disk;
  readonly #sizeBytes: number;
  #made = 0;
  #ready: Promise<PreparedFile> | undefined;

  constructor(disk: Disk, sizeBytes: number) {
    this.#disk = disk;
    this.#sizeBytes = sizeBytes;
  }

  /** Starts to create the file in the background. A failure is reported when the file is taken. */
  prepare(): void {
    this.#ready ??= this.#create(this.#sizeBytes);
    this.#ready.catch(() => undefined);
  }

  /**
   * Takes the prepared file.
   * @param neededBytes the size that the file must have; a larger one than usual is created for a long record
   * @throws DiskError
   */
  async take(neededBytes: number): Promise<PreparedFile> {
    if (neededBytes > this.#sizeBytes) return this.#create(neededBytes);
    const ready = this.#ready;
    this.#ready = undefined;
    // A file that could not be created in the background may succeed now, because space may have become free.
    return (await ready?.catch(() => undefined)) ?? this.#create(this.#sizeBytes);
  }

  /** Removes a prepared file that was not taken. */
  async close(): Promise<void> {
    const prepared = await this.#ready?.catch(() => undefined);
    this.#ready = undefined;
    if (!prepared) return;
    await prepared.file.close();
    await this.#disk.remove(prepared.name);
  }

  async #create(sizeBytes: number): Promise<PreparedFile> {
    this.#made++;
    const name = `segment-${this.#made}${UNFINISHED}`;
    return { name, file: await this.#disk.create(name, sizeBytes), sizeBytes };
  }
}
