/** Writes the side file that an ended container has left into its SQLite database, as SQLite would when it opens it. */
import { type BigIntStats, closeSync, openSync } from "node:fs";
import { copyFile, type FileHandle, open } from "node:fs/promises";
import { uptime } from "node:os";
import { basename, dirname } from "node:path";
import { unlessMissing } from "../../host/missing-file.js";
import { applyLog, rollBack, sharesPage } from "../volumes/sqlite-log.js";
import { SafeFolder } from "./safe-folder.js";

export interface DatabaseRecovery {
  /** The database's path on the host, without links. */
  readonly path: string;
  /** The {@link fileIdentity} of the file that the container had. */
  readonly identity: string;
  readonly suffix: "-wal" | "-journal";
  /** The path on the host of the side file, or of a copy, without links. It is removed. */
  readonly sideFile: string;
  /** When the side file was last written, if `sideFile` is a copy. */
  readonly writtenMs?: number | undefined;
  /** When the container ended. Undefined if the node itself may have written the database since then. */
  readonly endedMs: number | undefined;
  /** Whether another container has the database open, with a log of its own. */
  readonly isOpenElsewhere: boolean;
  /** Where the side file is kept if it must not be applied. */
  readonly asidePath: string;
}

export type Unapplied = "replaced" | "overwritten" | "open-elsewhere";

export interface RecoveryResult {
  readonly unapplied?: Unapplied;
  readonly problem?: string;
}

/** An archive has whole seconds, and some file systems have even coarser times. */
const SLACK_MS = 2000;

/** A new file often gets the inode of one that was just removed. */
export function fileIdentity({ ino, birthtimeNs }: BigIntStats): string {
  return `${ino} ${birthtimeNs}`;
}

export async function recoverDatabase(job: DatabaseRecovery): Promise<RecoveryResult> {
  try {
    await using side = await openPlain(job.sideFile, "r");
    if (!side || (await side.stat()).size === 0) return {};
    await using database = await openPlain(job.path, "r+");
    const unapplied = database ? await obstacle(job, side, database) : "replaced";
    if (unapplied) await copyFile(`/proc/self/fd/${side.fd}`, job.asidePath);
    else {
      await (job.suffix === "-wal" ? applyLog : rollBack)(side, database!);
      await database!.sync();
    }
    using folder = new SafeFolder(dirname(job.sideFile));
    folder.remove(basename(job.sideFile));
    folder.sync();
    return unapplied ? { unapplied } : {};
  } catch (error) {
    return { problem: (error as Error).message };
  }
}

async function obstacle(job: DatabaseRecovery, side: FileHandle, database: FileHandle): Promise<Unapplied | undefined> {
  const stats = await database.stat({ bigint: true });
  if (fileIdentity(stats) !== job.identity) return "replaced";
  if (stats.size === 0n) return "overwritten";
  const changedMs = Number(stats.mtimeMs);
  if (job.suffix === "-journal") return changedMs > (job.endedMs ?? Infinity) + SLACK_MS ? "overwritten" : undefined;
  if (job.isOpenElsewhere) return "open-elsewhere";
  // Only a checkpoint writes such a database, and it writes pages of the log. A power cut may have lost all of them.
  const sinceMs = Math.max((job.writtenMs ?? (await side.stat()).mtimeMs) + SLACK_MS, Date.now() - uptime() * 1000);
  return changedMs > sinceMs && !(await sharesPage(side, database)) ? "overwritten" : undefined;
}

/** Opens a regular file, and follows no link on the way. @returns undefined if there is none */
async function openPlain(path: string, flags: string): Promise<FileHandle | undefined> {
  using root = new SafeFolder("/");
  const opened = (): number | undefined =>
    root.at(path, (fdPath, stats) => (stats.isFile() ? openSync(fdPath, flags) : undefined));
  const fd = unlessMissing(opened, "ENOTDIR");
  // The threads that open files asynchronously have the daemon's mounts, which may be read-only.
  return fd === undefined ? undefined : open(`/proc/self/fd/${fd}`, flags).finally(() => closeSync(fd));
}
