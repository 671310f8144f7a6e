/**
 * Sets up /run/netns as ip-netns(8) does: as a shared mount, so that other mount namespaces see when namespaces are added and
 * removed.
 */
import { mkdirSync } from "node:fs";
import { MS_BIND, MS_REC, MS_SHARED, mount } from "../native-bindings/libc.js";

/**
 * Creates `folder` and makes it a shared mount, unless it is one already.
 * @throws SystemCallError, or the error of mkdir
 */
export function shareNamespaceFolder(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o755 });
  // The table of mounts is not read: it grows with every namespace and container.
  try {
    mount("", folder, null, MS_SHARED);
  } catch (error) {
    if ((error as { code?: string }).code !== "EINVAL") throw error;
    mount(folder, folder, null, MS_BIND | MS_REC);
    mount("", folder, null, MS_SHARED | MS_REC);
  }
}

/**
 * Tells whether `folder` is a mount point, and whether the mount is shared. The format is that of proc_pid_mountinfo(5): `36 35
 * 98:0 /root /mount/point options optional-fields… - type source options`.
 */
export function mountState(mountInfo: string, folder: string): "none" | "private" | "shared" {
  let state: "none" | "private" | "shared" = "none";
  for (const line of mountInfo.split("\n")) {
    const fields = line.split(" ");
    if (fields[4] !== folder) continue;
    const optional = fields.slice(6, fields.indexOf("-", 6));
    // When several mounts are stacked on one mount point, the last one is visible.
    state = optional.some((field) => field.startsWith("shared:")) ? "shared" : "private";
  }
  return state;
}
