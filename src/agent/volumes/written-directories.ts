/** Finds out whether the sources of bind mounts hold files on this host's own disks, and whether those were written lately. */

import { readFileSync } from "node:fs";
import { lstat, opendir, realpath } from "node:fs/promises";
import { join } from "node:path";
import type { DirectoryFiles } from "../../api/generated/tswarm/v1/volumes.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { within } from "../../async/timeout.js";
import { mountOf, parseMounts } from "../../host/mount-table.js";
import { systemPathReason } from "../../model/volumes/volume-directories.js";
import { volumeKind } from "../../model/volumes/volume-use.js";
import { isOnLocalDisk } from "./local-directories.js";

/** The file systems that only one host can mount at a time. */
const DISK_TYPES: readonly string[] = ["ext4", "xfs", "btrfs", "zfs"];
const MAX_PATHS = 256;
/** The limit on the entries that are read in one directory. A larger one counts as written. */
const MAX_ENTRIES = 2000;
/** A link may lead to a share whose server does not answer. */
const LOOK_LIMIT_MS = 2000;

/** A file system that hangs blocks one of the agent's threads, however often it is asked. */
const resolving = new Map<string, Promise<string>>();

type Contents = "empty" | "filled" | "written";

/** @param withinMs an age rather than a time, since the leader's clock may differ from this host's */
export async function findFiles(
  paths: readonly string[],
  withinMs: number,
  mountInfo: string = readFileSync("/proc/self/mountinfo", "utf8"),
): Promise<DirectoryFiles> {
  const sinceMs = Date.now() - withinMs;
  const mounts = parseMounts(mountInfo);
  const otherMounts = new Set(mounts.flatMap(({ point, type }) => (DISK_TYPES.includes(type) ? [] : point)));
  const found = { onDisk: [] as string[], empty: [] as string[], filled: [] as string[], written: [] as string[] };
  const isShared = (path: string): boolean =>
    volumeKind({ driver: "", options: { type: mountOf(path, mounts)?.type ?? "" }, labels: {} }) === "remote";
  const shared = paths.slice(0, MAX_PATHS).filter(isShared);
  const look = async (): Promise<void> => {
    // Paths on shares are not touched.
    for (const path of paths.slice(0, MAX_PATHS).filter((one) => isOnLocalDisk(one, mountInfo))) {
      const real = await getOrAdd(resolving, path, () => resolve(path));
      if (isShared(real)) shared.push(path);
      if (!DISK_TYPES.includes(mountOf(real, mounts)?.type ?? "")) continue;
      found.onDisk.push(path);
      const contents = await contentsOf(real, sinceMs, (inner) => !otherMounts.has(inner));
      found[contents === "empty" ? "empty" : "filled"].push(path);
      if (contents === "written") found.written.push(path);
    }
  };
  await within(LOOK_LIMIT_MS, look());
  return structuredClone({ ...found, shared });
}

async function resolve(path: string): Promise<string> {
  return (await unlessGone(realpath(path)).finally(() => resolving.delete(path))) ?? path;
}

/** Folders, sockets and pipes are no files. The time of the last change counts, which unlike that of modification no program can set. */
async function contentsOf(path: string, sinceMs: number, isLocal: (path: string) => boolean): Promise<Contents> {
  const stats = await unlessGone(lstat(path));
  if (stats?.isFile() && stats.size > 0)
    return stats.ctimeMs >= sinceMs && !systemPathReason(path) ? "written" : "filled";
  if (!stats?.isDirectory()) return "empty";
  const folders = [path];
  let contents: Contents = "empty";
  let entries = 0;
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for await (const entry of (await unlessGone(opendir(folder))) ?? []) {
      if (++entries > MAX_ENTRIES) return "written";
      const inner = join(folder, entry.name);
      if (entry.isDirectory() && entry.name !== "lost+found" && isLocal(inner)) folders.push(inner);
      const file = entry.isFile() ? await unlessGone(lstat(inner)) : undefined;
      if (file && file.ctimeMs >= sinceMs) return "written";
      if (file) contents = "filled";
    }
  }
  return contents;
}

function unlessGone<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" || error.code === "ENOTDIR" ? undefined : Promise.reject(error),
  );
}
