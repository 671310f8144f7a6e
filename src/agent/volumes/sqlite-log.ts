/** Reads SQLite's header, write-ahead log and rollback journal, as https://www.sqlite.org/fileformat2.html defines them. */
import type { FileHandle } from "node:fs/promises";
import { SQLITE_MAGIC } from "../../model/volumes/side-files.js";

const WRITE_VERSION_AT = 18;
/** With the lowest bit set, the checksums read big-endian words. */
const LOG_MAGIC = 0x377f0682;
export const LOG_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;
const JOURNAL_MAGIC = 0xd9d5_05f9_20a1_63d7n;
const JOURNAL_HEADER_BYTES = 28;

type Checksum = readonly [number, number];

interface CommittedFrames {
  readonly pageBytes: number;
  /** The oldest first. */
  readonly frames: readonly (readonly [page: number, position: number])[];
  /** The size of the database after the last commit. */
  readonly pages: number;
}

/** Returns the suffix of the side file that a database writes; undefined if the file is no SQLite database. */
export async function sideSuffixOf(file: FileHandle): Promise<"-wal" | "-journal" | undefined> {
  const header = await readAt(file, 0, WRITE_VERSION_AT + 1);
  if (header?.toString("latin1", 0, SQLITE_MAGIC.length) !== SQLITE_MAGIC) return undefined;
  return header[WRITE_VERSION_AT] === 2 ? "-wal" : "-journal";
}

/** Writes the transactions that a log has committed into its database, as a checkpoint does. It can be repeated. */
export async function applyLog(log: FileHandle, database: FileHandle): Promise<void> {
  const { pageBytes, frames, pages } = await committedFrames(log);
  for (const [page, at] of [...new Map(frames)].sort(([one], [other]) => one - other)) {
    if (page <= pages) await writePage(database, page, (await readAt(log, at, pageBytes))!);
  }
  if (pages > 0) await database.truncate(pages * pageBytes);
}

/** Whether a database has any page as a log has committed it, or the log has no commit. */
export async function sharesPage(log: FileHandle, database: FileHandle): Promise<boolean> {
  const { pageBytes, frames } = await committedFrames(log);
  for (const [page, at] of frames) {
    const stored = await readAt(database, (page - 1) * pageBytes, pageBytes);
    if (stored?.equals((await readAt(log, at, pageBytes))!)) return true;
  }
  return frames.length === 0;
}

async function committedFrames(log: FileHandle): Promise<CommittedFrames> {
  const none: CommittedFrames = { pageBytes: 0, frames: [], pages: 0 };
  const header = await readAt(log, 0, LOG_HEADER_BYTES);
  if (!header || (header.readUInt32BE(0) & ~1) !== LOG_MAGIC) return none;
  const pageBytes = header.readUInt32BE(8);
  const isBigEndian = (header.readUInt32BE(0) & 1) === 1;
  let sum = checksum(header.subarray(0, 24), [0, 0], isBigEndian);
  if (!isStored(sum, header, 24) || !isPowerOfTwo(pageBytes, 512)) return none;
  const frameBytes = FRAME_HEADER_BYTES + pageBytes;
  const frames: [number, number][] = [];
  const committed = { count: 0, pages: 0 };
  // The log ends at the first frame that is left from an earlier round, or is written only in part.
  for (let at = LOG_HEADER_BYTES; ; at += frameBytes) {
    const frame = await readAt(log, at, frameBytes);
    if (!frame?.subarray(8, 16).equals(header.subarray(16, 24)) || frame.readUInt32BE(0) === 0) break;
    sum = checksum(frame.subarray(FRAME_HEADER_BYTES), checksum(frame.subarray(0, 8), sum, isBigEndian), isBigEndian);
    if (!isStored(sum, frame, 16)) break;
    frames.push([frame.readUInt32BE(0), at + FRAME_HEADER_BYTES]);
    const pages = frame.readUInt32BE(4);
    if (pages > 0) Object.assign(committed, { count: frames.length, pages });
  }
  return { pageBytes, frames: frames.slice(0, committed.count), pages: committed.pages };
}

/** Undoes the transaction that a rollback journal has begun. It can be repeated. */
export async function rollBack(journal: FileHandle, database: FileHandle): Promise<void> {
  // SQLite writes the magic when the records are on disk, and before it changes the database.
  const headerAt = async (at: number): Promise<Buffer | undefined> => {
    const header = await readAt(journal, at, JOURNAL_HEADER_BYTES);
    return header?.readBigUInt64BE(0) === JOURNAL_MAGIC ? header : undefined;
  };
  let header = await headerAt(0);
  if (!header) return;
  const [pages, sectorBytes, pageBytes] = [header.readUInt32BE(16), header.readUInt32BE(20), header.readUInt32BE(24)];
  if (!isPowerOfTwo(pageBytes, 512) || !isPowerOfTwo(sectorBytes, 32)) return;
  await database.truncate(pages * pageBytes);
  for (let at = 0; header; header = await headerAt(at)) {
    at += sectorBytes;
    // Without syncs, the count is the largest number, and the records end with the file.
    for (let left = header.readUInt32BE(8); left > 0; left--, at += pageBytes + 8) {
      const record = await readAt(journal, at, pageBytes + 8);
      if (!record) return;
      const [page, content] = [record.readUInt32BE(0), record.subarray(4, -4)];
      let sum = header.readUInt32BE(12);
      for (let byte = pageBytes - 200; byte > 0; byte -= 200) sum = (sum + content[byte]!) >>> 0;
      if (page === 0 || sum !== record.readUInt32BE(pageBytes + 4)) return;
      if (page <= pages) await writePage(database, page, content);
    }
    at = Math.ceil(at / sectorBytes) * sectorBytes;
  }
}

async function writePage(database: FileHandle, page: number, content: Buffer): Promise<void> {
  const { bytesWritten } = await database.write(content, 0, content.length, (page - 1) * content.length);
  if (bytesWritten < content.length) throw new Error("no space is left for the database");
}

function isPowerOfTwo(bytes: number, least: number): boolean {
  return bytes >= least && bytes <= 65_536 && (bytes & (bytes - 1)) === 0;
}

/** @returns undefined if the file ends earlier */
export async function readAt(file: FileHandle, position: number, length: number): Promise<Buffer | undefined> {
  const { bytesRead, buffer } = await file.read(Buffer.alloc(length), 0, length, position);
  return bytesRead === length ? buffer : undefined;
}

function checksum(data: Buffer, [first, second]: Checksum, isBigEndian: boolean): Checksum {
  const word = (at: number): number => (isBigEndian ? data.readUInt32BE(at) : data.readUInt32LE(at));
  for (let at = 0; at < data.length; at += 8) {
    first = (first + word(at) + second) >>> 0;
    second = (second + word(at + 4) + first) >>> 0;
  }
  return [first, second];
}

function isStored([first, second]: Checksum, data: Buffer, at: number): boolean {
  return data.readUInt32BE(at) === first && data.readUInt32BE(at + 4) === second;
}
