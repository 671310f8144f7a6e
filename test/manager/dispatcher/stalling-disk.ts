import type { DiskFile } from "../../../src/raft/disk/disk.js";
import { gate } from "../../gate.js";
import { MemoryDisk } from "../../raft/disk/memory-disk.js";

/** An in-memory disk that a test can stall. Nothing becomes durable until it resumes. */
export class StallingDisk extends MemoryDisk {
  #going: Promise<void> = Promise.resolve();

  /** Stalls the disk. @returns a function that resumes it */
  stall(): () => void {
    const [opened, goOn] = gate();
    this.#going = opened;
    return goOn;
  }

  override async create(name: string, sizeBytes: number): Promise<DiskFile> {
    return this.#stalling(await super.create(name, sizeBytes));
  }

  override async open(name: string): Promise<DiskFile> {
    return this.#stalling(await super.open(name));
  }

  #stalling(file: DiskFile): DiskFile {
    return {
      name: file.name,
      size: () => file.size(),
      read: (offset, length) => file.read(offset, length),
      write: (offset, bytes) => file.write(offset, bytes),
      writeDurably: async (offset, bytes) => {
        await this.#going;
        await file.writeDurably(offset, bytes);
      },
      sync: async () => {
        await this.#going;
        await file.sync();
      },
      truncate: (sizeBytes) => file.truncate(sizeBytes),
      close: () => file.close(),
    };
  }
}
