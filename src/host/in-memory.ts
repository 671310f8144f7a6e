import { statfsSync } from "node:fs";

/** The file system types that statfs reports for tmpfs and ramfs: TMPFS_MAGIC and RAMFS_MAGIC of include/uapi/linux/magic.h. */
const IN_MEMORY: ReadonlySet<number> = new Set([0x01021994, 0x858458f6]);

/** Whether a folder is on a file system in memory. */
export function isInMemory(folder: string): boolean {
  return IN_MEMORY.has(statfsSync(folder).type);
}
