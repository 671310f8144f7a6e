/** Tells from outside whether a program has an SQLite database open. See sqlite.org/fileformat.html and sqlite.org/walformat.html. */
import type { BigIntStats } from "node:fs";
import { open, readFile } from "node:fs/promises";

/** The header has 2 at this offset in WAL mode, and 1 with a rollback journal. */
const WRITE_VERSION_OFFSET = 18;
const WAL_VERSION = 2;

/** In WAL mode, each connection has a lock on the 510 bytes from 2^30 + 2 on. On btrfs the list names another device. */
export async function isLocked({ ino }: BigIntStats): Promise<boolean> {
  return new RegExp(`:${ino} 107374182[456] `).test(await readFile("/proc/locks", "latin1"));
}

/** With a rollback journal, the same lock lasts for one transaction, after which the database's file is complete. */
export async function isOpenInWalMode(path: string, stats: BigIntStats): Promise<boolean> {
  if (!(await isLocked(stats))) return false;
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(1), { position: WRITE_VERSION_OFFSET });
  return buffer[0] === WAL_VERSION;
}
