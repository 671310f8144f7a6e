/** Reads SQLite's header and write-ahead log, as https://www.sqlite.org/fileformat2.html defines them. */
import type { FileHandle } from "node:fs/promises";
import { SQLITE_MAGIC } from "../../model/volumes/side-files.js";

const WRITE_VERSION_AT = 18;
/** With the lowest bit set, the checksums read big-endian words. */
const LOG_MAGIC = 0x377f0682;
export const LOG_HEADER_BYTES = 32;
const FRAME_HEADER_BYTES = 24;

type Checksum = readonly [number, number];

/** Returns the suffix of the side file that a database writes; undefined if the file is no SQLite database. */
export async function sideSuffixOf(file: FileHandle): Promise<"-wal" | "-journal" | undefined> {
  const header = await readAt(file, 0, WRITE_VERSION_AT + 1);
  if (header?.toString("latin1", 0, SQLITE_MAGIC.length) !== SQLITE_MAGIC) return undefined;
  return header[WRITE_VERSION_AT] === 2 ? "-wal" : "-journal";
}

/** Writes the transactions that a log has committed into a copy of its database, as a checkpoint does. */
export async function applyLog(log: FileHandle, database: FileHandle): Promise<void> {
  const header = await readAt(log, 0, LOG_HEADER_BYTES);
  if (!header || (header.readUInt32BE(0) & ~1) !== LOG_MAGIC) return;
  const pageBytes = header.readUInt32BE(8);
  const isBigEndian = (header.readUInt32BE(0) & 1) === 1;
  let sum = checksum(header.subarray(0, 24), [0, 0], isBigEndian);
  if (!isStored(sum, header, 24) || pageBytes < 512 || pageBytes > 65_536 || pageBytes % 512 !== 0) return;
  const frameBytes = FRAME_HEADER_BYTES + pageBytes;
  const committed = { end: 0, pages: 0 };
  // The log ends at the first frame that is left from an earlier round, or is written only in part.
  for (let at = LOG_HEADER_BYTES; ; at += frameBytes) {
    const frame = await readAt(log, at, frameBytes);
    if (!frame?.subarray(8, 16).equals(header.subarray(16, 24)) || frame.readUInt32BE(0) === 0) break;
    sum = checksum(frame.subarray(FRAME_HEADER_BYTES), checksum(frame.subarray(0, 8), sum, isBigEndian), isBigEndian);
    if (!isStored(sum, frame, 16)) break;
    const pages = frame.readUInt32BE(4);
    if (pages > 0) Object.assign(committed, { end: at + frameBytes, pages });
  }
  for (let at = LOG_HEADER_BYTES; at < committed.end; at += frameBytes) {
    const frame = (await readAt(log, at, frameBytes))!;
    const position = (frame.readUInt32BE(0) - 1) * pageBytes;
    const { bytesWritten } = await database.write(frame, FRAME_HEADER_BYTES, pageBytes, position);
    if (bytesWritten < pageBytes) throw new Error("no space is left for a copy of the database");
  }
  if (committed.pages > 0) await database.truncate(committed.pages * pageBytes);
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
