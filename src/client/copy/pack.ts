/** Packs files of this machine as a tar archive in the pax format. Names are bytes in Latin-1 strings, since they need not be UTF-8. */
import { constants, createReadStream, type Stats } from "node:fs";
import { access, lstat, readdir, readlink } from "node:fs/promises";
import { ClientError } from "../failure.js";

export interface LocalEntry {
  /** Its name in the archive. */
  readonly name: string;
  readonly path: Buffer;
  readonly stats: Stats;
}

const BLOCK_BYTES = 512;
const NAME_BYTES = 100;
/** The largest number that a field of 11 octal digits holds. */
const MAX_NUMBER = 8 ** 11 - 1;
const READ_BYTES = 256 * 1024;
/** No setuid, setgid or sticky bit: in a container the files belong to root. */
const PERMISSIONS = 0o777;

/**
 * Lists a file, or a folder with all below it, and checks that it can be read. No link is followed.
 * @param name the name of the first entry; with "", a folder itself is left out
 * @throws the errors of system calls
 */
export async function listEntries(root: string, name: string): Promise<readonly LocalEntry[]> {
  const entries: LocalEntry[] = [];
  const add = async (path: Buffer, name: string): Promise<void> => {
    const stats = await lstat(path);
    if (name !== "") entries.push({ name, path, stats });
    if (stats.isFile()) await access(path, constants.R_OK);
    for (const own of stats.isDirectory() ? await readdir(path, "latin1") : []) {
      await add(Buffer.concat([path, Buffer.from(`/${own}`, "latin1")]), name === "" ? own : `${name}/${own}`);
    }
  };
  await add(Buffer.from(root), Buffer.from(name).toString("latin1"));
  return entries;
}

export function isPacked({ stats }: LocalEntry): boolean {
  return stats.isFile() || stats.isDirectory() || stats.isSymbolicLink();
}

/** @throws ClientError when a file has become shorter, and the errors of system calls */
export async function* pack(entries: readonly LocalEntry[]): AsyncGenerator<Buffer> {
  for (const { name, path, stats } of entries.filter(isPacked)) {
    if (stats.isDirectory()) yield headers(`${name}/`, "5", 0, stats);
    else if (stats.isSymbolicLink()) yield headers(name, "2", 0, stats, await readlink(path, "latin1"));
    else {
      yield headers(name, "0", stats.size, stats);
      if (stats.size === 0) continue;
      const content = createReadStream(path, { end: stats.size - 1, highWaterMark: READ_BYTES });
      yield* content;
      if (content.bytesRead < stats.size) throw new ClientError(`${path} has become shorter while it was copied`);
      yield padding(stats.size);
    }
  }
  yield Buffer.alloc(2 * BLOCK_BYTES);
}

/** Returns the header of an entry, after an extended one for what does not fit into it. */
function headers(name: string, type: string, size: number, stats: Stats, target = ""): Buffer {
  const records = [
    name.length > NAME_BYTES ? record("path", name) : "",
    target.length > NAME_BYTES ? record("linkpath", target) : "",
    size > MAX_NUMBER ? record("size", String(size)) : "",
  ].join("");
  const own = header(name, type, size, stats, target);
  if (records === "") return own;
  return Buffer.concat([
    header("pax", "x", records.length, stats, ""),
    Buffer.from(records, "latin1"),
    padding(records.length),
    own,
  ]);
}

function header(name: string, type: string, size: number, { mode, mtimeMs }: Stats, target: string): Buffer {
  const block = Buffer.alloc(BLOCK_BYTES);
  const octal = (value: number, at: number, digits: number) =>
    block.write(Math.max(0, Math.min(value, MAX_NUMBER)).toString(8).padStart(digits, "0"), at);
  block.write(name, 0, NAME_BYTES, "latin1");
  octal(mode & PERMISSIONS, 100, 7);
  octal(0, 108, 7);
  octal(0, 116, 7);
  octal(size, 124, 11);
  octal(Math.floor(mtimeMs / 1000), 136, 11);
  // The checksum counts its own field as blanks.
  block.write(`        ${type}`, 148);
  block.write(target, 157, NAME_BYTES, "latin1");
  block.write("ustar\u000000", 257);
  const checksum = block.reduce((sum, byte) => sum + byte);
  block.write(`${checksum.toString(8).padStart(6, "0")}\0`, 148);
  return block;
}

/** A record begins with its length, which includes the digits of that length. */
function record(key: string, value: string): string {
  const rest = ` ${key}=${value}\n`;
  const digits = String(rest.length + String(rest.length).length).length;
  return `${rest.length + digits}${rest}`;
}

function padding(length: number): Buffer {
  return Buffer.alloc((BLOCK_BYTES - (length % BLOCK_BYTES)) % BLOCK_BYTES);
}
