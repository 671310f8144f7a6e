/** Tells whether the node's disk has room for what a task needs to start: its files, its output and its markers. */
import { statfsSync } from "node:fs";

/** With less free space than this a task that starts would fail, and running tasks with it. */
const MIN_BYTES = 64 << 20;
/** The minimum number of free inodes, which leaves a margin for several tasks that create their files at once. */
const MIN_FILES = 1000;
/** A node under disk pressure recovers only at this multiple of the limits; otherwise new tasks would fill it again at once. */
const RECOVERY_FACTOR = 2;

export interface FreeSpace {
  readonly bytes: number;
  /** How many more files can be created; Infinity for file systems that do not count them. */
  readonly files: number;
}

export class DiskPressure {
  readonly #freeSpace: () => FreeSpace;
  #isFull = false;

  constructor(path: string, freeSpace: () => FreeSpace = () => readFreeSpace(path)) {
    this.#freeSpace = freeSpace;
  }

  /** Returns a message that names the exhausted resource and is stable while the pressure lasts; undefined without disk pressure. */
  check(): string | undefined {
    const { bytes, files } = this.#freeSpace();
    const factor = this.#isFull ? RECOVERY_FACTOR : 1;
    const isFull = bytes < MIN_BYTES * factor || files < MIN_FILES * factor;
    this.#isFull = isFull;
    if (!isFull) return undefined;
    return bytes < MIN_BYTES * factor ? `less than ${MIN_BYTES >> 20} MiB free` : `fewer than ${MIN_FILES} inodes free`;
  }
}

function readFreeSpace(path: string): FreeSpace {
  const { bavail, bsize, files, ffree } = statfsSync(path);
  return { bytes: bavail * bsize, files: files === 0 ? Number.POSITIVE_INFINITY : ffree };
}
