/** Tells which sources of bind mounts are directories on this host's own disks, whose data no other node has. */
import { readFileSync } from "node:fs";
import { realpath, stat } from "node:fs/promises";
import { posix } from "node:path";
import type { FindDirectoriesResponse } from "../../api/generated/tswarm/v1/volumes.js";
import { within } from "../../async/timeout.js";
import { mountOf, parseMounts } from "../../host/mount-table.js";
import { systemPathReason } from "../../model/volumes/volume-directories.js";
import { volumeKind } from "../../model/volumes/volume-use.js";
import type { Volume } from "./contract.js";

/** The limit on the paths of one request. */
const MAX_PATHS = 256;
/** A link may lead to a share whose server does not answer. */
const LOOK_LIMIT_MS = 1000;
/** Shared file systems that volumes do not mount, and those of the kernel. */
const OTHER_TYPES = /^(?:autofs|afs|gpfs|proc|sysfs|devtmpfs|cgroup2?)$/;

/** @param takesFiles whether regular files count too, except those of the system */
export async function findDirectories(paths: readonly string[], takesFiles = false): Promise<FindDirectoriesResponse> {
  const mountInfo = readFileSync("/proc/self/mountinfo", "utf8");
  const found = { local: [] as string[], missing: [] as string[] };
  const look = async () => {
    // Paths on shares are not touched.
    for (const path of paths.slice(0, MAX_PATHS).filter((one) => isOnLocalDisk(one, mountInfo))) {
      try {
        const real = await realpath(path);
        const stats = isOnLocalDisk(real, mountInfo) ? await stat(real) : undefined;
        if (stats?.isDirectory() || (takesFiles && stats?.isFile() && !systemPathReason(real))) found.local.push(path);
      } catch {
        found.missing.push(path);
      }
    }
  };
  await within(LOOK_LIMIT_MS, look());
  return found;
}

/** Names the pinnable files that are on this host's own disks. */
export function localFiles(files: readonly Volume[]): readonly string[] {
  const mountInfo = files.length > 0 ? readFileSync("/proc/self/mountinfo", "utf8") : "";
  return files.flatMap(({ name, mountpoint }) => (isOnLocalDisk(mountpoint, mountInfo) ? name : []));
}

/** Whether the innermost mount above a path is a local file system that keeps its files. @param mountInfo see proc_pid_mountinfo(5) */
export function isOnLocalDisk(path: string, mountInfo: string): boolean {
  const type = mountOf(posix.normalize(path), parseMounts(mountInfo))?.type ?? "";
  return !OTHER_TYPES.test(type) && volumeKind({ driver: "", options: { type }, labels: {} }) === "local";
}
