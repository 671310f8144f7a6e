import { type Disk, DiskError, type DiskFile } from "../../../src/raft/disk/disk.js";
import type { MemoryDisk } from "./memory-disk.js";
import { type MemoryFile, SECTOR_BYTES } from "./memory-file.js";

export type DiskOperation =
  | "list"
  | "create"
  | "open"
  | "rename"
  | "remove"
  | "sync-folder"
  | "size"
  | "read"
  | "write"
  | "write-durably"
  | "sync"
  | "truncate"
  | "close";

export interface DiskFaults {
  /** Returns a number in [0, 1). It is the only source of randomness, so a seed replays exactly, and it is called only when needed. */
  readonly random: () => number;
  /**
   * The number of mutating operations (create, rename, remove, write, sync, truncate) after which the power fails. The next one takes effect partly, fully or
   * not at all, and does not return.
   */
  readonly powerFailsAfter?: number;
  /** As {@link powerFailsAfter}, but only the process ends: what it has written stays. */
  readonly processEndsAfter?: number;
  /** Called before every operation. If it returns a promise, the operation waits for it. */
  readonly delay?: (operation: DiskOperation, file: string) => Promise<void> | undefined;
  /** Called before every operation. If it returns an error, the operation fails without effect; a failed sync leaves its data unsynced. */
  readonly fails?: (operation: DiskOperation, file: string) => DiskError | undefined;
  /** The disk's capacity. Creating or growing a file beyond it fails with no-space. */
  readonly capacityBytes?: number;
}

const CHANGING: ReadonlySet<DiskOperation> = new Set([
  "create",
  "rename",
  "remove",
  "sync-folder",
  "write",
  "write-durably",
  "sync",
  "truncate",
] satisfies DiskOperation[]);

/**
 * Wraps a {@link MemoryDisk} with fault injection for one run of a process. When the run ends ({@link losePower}, {@link kill} or a configured fault), all
 * pending and later operations fail. The next run gets a new FaultyDisk on the same MemoryDisk.
 */
export class FaultyDisk implements Disk {
  readonly #disk: MemoryDisk;
  readonly #faults: DiskFaults;
  /** The effects of pending writes, which a crash may or may not leave on the disk. */
  readonly #underWay = new Set<() => unknown>();
  #isOver = false;
  #changes = 0;

  constructor(disk: MemoryDisk, faults: DiskFaults) {
    this.#disk = disk;
    this.#faults = faults;
  }

  /** The number of mutating operations so far. */
  get changes(): number {
    return this.#changes;
  }

  /** Whether the power has failed or the process has ended. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Simulates a power failure: each unsynced sector and directory change is randomly kept or lost. */
  losePower(): void {
    if (this.#isOver) return;
    this.#end();
    const mood = this.#faults.random();
    // Favour the extremes, all lost and all kept, which independent choices would rarely produce.
    this.#disk.losePower(() => (mood < 0.25 ? false : mood < 0.5 ? true : this.#faults.random() < 0.5));
  }

  /** Simulates killing the process: completed writes stay, synced or not, and pending writes may take effect. */
  kill(): void {
    if (!this.#isOver) this.#end();
  }

  list(): Promise<readonly string[]> {
    return this.#run("list", "", () => this.#disk.names());
  }

  async create(name: string, sizeBytes: number): Promise<DiskFile> {
    const effect = () => {
      this.#claim(name, sizeBytes);
      return this.#disk.createNow(name, sizeBytes);
    };
    return this.#wrap(name, await this.#run("create", name, effect));
  }

  async open(name: string): Promise<DiskFile> {
    return this.#wrap(name, await this.#run("open", name, () => this.#disk.file(name)));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#run("rename", from, () => this.#disk.renameNow(from, to));
  }

  remove(name: string): Promise<void> {
    return this.#run("remove", name, () => this.#disk.removeNow(name));
  }

  syncFolder(): Promise<void> {
    return this.#run("sync-folder", "", NOTHING, () => this.#disk.syncNamesNow());
  }

  #wrap(name: string, file: MemoryFile): DiskFile {
    const put = (offset: number, bytes: Uint8Array) => () => {
      this.#claim(name, offset + bytes.length - file.size);
      file.write(offset, bytes);
    };
    const sync = () => file.sync();
    return {
      name,
      size: () => this.#run("size", name, () => file.size),
      read: (offset, length) => this.#run("read", name, () => file.read(offset, length)),
      write: (offset, bytes) => this.#run("write", name, put(offset, bytes)),
      writeDurably: (offset, bytes) => this.#run("write-durably", name, put(offset, bytes), sync),
      sync: () => this.#run("sync", name, NOTHING, sync),
      truncate: (sizeBytes) => this.#run("truncate", name, () => file.truncate(sizeBytes)),
      close: () => this.#run("close", name, NOTHING),
    };
  }

  /**
   * @param effect performs the operation without making it durable; a crash during the operation may leave part of it
   * @param makeDurable called when the operation completes
   */
  async #run<Result>(
    operation: DiskOperation,
    file: string,
    effect: () => Result,
    makeDurable: () => void = NOTHING,
  ): Promise<Result> {
    this.#checkAlive(file);
    const failure = this.#faults.fails?.(operation, file);
    if (failure) throw failure;
    const changes = CHANGING.has(operation);
    if (changes) {
      const isLastOfPower = this.#changes === this.#faults.powerFailsAfter;
      const isLastOfProcess = this.#changes === this.#faults.processEndsAfter;
      if ((isLastOfPower || isLastOfProcess) && this.#faults.random() < 0.75) attempt(effect);
      if (isLastOfPower) this.losePower();
      if (isLastOfProcess) this.kill();
      this.#checkAlive(file);
      this.#changes++;
    }
    const delayed = this.#faults.delay?.(operation, file);
    if (delayed) {
      if (changes) this.#underWay.add(effect);
      await delayed;
      this.#underWay.delete(effect);
      this.#checkAlive(file);
    }
    const result = effect();
    makeDurable();
    return result;
  }

  #end(): void {
    this.#isOver = true;
    for (const effect of this.#underWay) if (this.#faults.random() < 0.75) attempt(effect);
    this.#underWay.clear();
  }

  #checkAlive(file: string): void {
    if (this.#isOver) throw new DiskError("io", file, "this life of the process is over");
  }

  #claim(name: string, moreBytes: number): void {
    const { capacityBytes = Number.POSITIVE_INFINITY } = this.#faults;
    if (moreBytes > 0 && this.#disk.usedBytes + moreBytes > capacityBytes) {
      throw new DiskError("no-space", name, `no space for ${moreBytes} bytes more of ${name}`);
    }
  }
}

/** Corrupts a sector by inverting all its bits. */
export function corruptSector(disk: MemoryDisk, name: string, sector: number): void {
  const file = disk.file(name);
  const offset = sector * SECTOR_BYTES;
  for (let at = offset; at < Math.min(file.size, offset + SECTOR_BYTES); at++) file.flip(at, 0xff);
}

/** Flips one stored bit. */
export function flipBit(disk: MemoryDisk, name: string, bit: number): void {
  disk.file(name).flip(bit >>> 3, 1 << (bit & 7));
}

/** Applies an effect, unless the disk refuses it. */
function attempt(effect: () => unknown): void {
  try {
    effect();
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
  }
}

const NOTHING = (): undefined => undefined;
