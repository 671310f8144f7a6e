/** Reads which mounts of network namespaces a new task has to drop. */
import { closeSync, openSync, readSync } from "node:fs";
import { dirname } from "node:path";
import { namespaceMounts } from "./sandbox-mounts.js";

/**
 * Does the same as {@link namespaceMounts} with this process's mounts. The list has a line for every task, and the kernel writes it as it is read. So
 * reading ends at the mount of the namespaces' folder, which comes before those in it.
 */
export function readNamespaceMounts(namespacePath: string): readonly string[] {
  const folder = dirname(namespacePath);
  const buffer = Buffer.allocUnsafe(16_384);
  const parts: Buffer[] = [];
  const fd = openSync("/proc/self/mountinfo", "r");
  try {
    for (let length = readSync(fd, buffer); length > 0; length = readSync(fd, buffer)) {
      const part = Buffer.from(buffer.subarray(0, length));
      if (namespaceMounts(part.toString(), namespacePath)[0] === folder) return [folder];
      parts.push(part);
    }
  } finally {
    closeSync(fd);
  }
  return namespaceMounts(Buffer.concat(parts).toString(), namespacePath);
}
