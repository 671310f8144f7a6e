/** Opens, reads and writes the files of a volume without following a symbolic link. Paths are bytes, kept in strings as Latin-1. */
import { closeSync, constants, fstatSync, mkdirSync, openSync, readSync, writeSync } from "node:fs";

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK } = constants;
const FOLDER = O_RDONLY | O_DIRECTORY | O_NOFOLLOW;

/**
 * Calls a function with a name for an entry of a volume, in which only the last component can be a link. Node has no openat(2), so each folder is
 * opened through the descriptor of its parent in /proc.
 * @param path begins with "./"
 * @throws when the path leaves the volume, or leads through anything but folders
 */
export function atEntry<T>(volume: string, path: string, missing: "make" | "fail", use: (entry: Buffer) => T): T {
  const [start, ...names] = path.split("/");
  if (start !== "." || names.length === 0 || names.some((name) => ["", ".", ".."].includes(name))) {
    throw new Error("a path is not within the volume");
  }
  let folder = openSync(volume, FOLDER);
  const entry = (name: string) => Buffer.from(`/proc/self/fd/${folder}/${name}`, "latin1");
  try {
    for (const name of names.slice(0, -1)) {
      if (missing === "make") attempt(() => mkdirSync(entry(name), 0o700));
      const parent = folder;
      folder = openSync(entry(name), FOLDER);
      closeSync(parent);
    }
    return use(entry(names.at(-1)!));
  } finally {
    closeSync(folder);
  }
}

/** Opens a regular file that has no other name: a write in place would change that one too. @returns undefined for anything else */
export function openSingleFile(entry: Buffer, flags: number): number | undefined {
  const file = openSync(entry, flags | O_NOFOLLOW | O_NONBLOCK, 0o600);
  const stats = fstatSync(file);
  if (stats.isFile() && stats.nlink === 1) return file;
  closeSync(file);
  return undefined;
}

/** @returns undefined when a system call has failed */
export function attempt<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return undefined;
  }
}

/** Fills a buffer from a position, or from a stream. @returns the bytes read, which are fewer only at the end */
export function readAt(file: number, buffer: Uint8Array, position: number | null): number {
  let done = 0;
  while (done < buffer.length) {
    const count = readSync(file, buffer, done, buffer.length - done, position === null ? null : position + done);
    if (count === 0) break;
    done += count;
  }
  return done;
}

export function writeAt(file: number, buffer: Uint8Array, position: number | null): void {
  for (let done = 0; done < buffer.length;) {
    done += writeSync(file, buffer, done, buffer.length - done, position === null ? null : position + done);
  }
}
