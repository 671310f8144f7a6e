/** Finds the host's files over which a task's own resolv.conf, hosts and hostname are mounted. */
import { mkdirSync, readlinkSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { unlessMissing } from "../../../host/missing-file.js";

export const OWN_FILES = ["resolv.conf", "hosts", "hostname"] as const;

/**
 * The sockets where the host's nscd(8) and systemd-resolved(8) look up names for the C library, before it reads any resolv.conf. A task
 * that reached them would get the host's answers. With {@link MASK_SOURCE} mounted over them, the library does without.
 */
export const NAME_SERVICE_SOCKETS = ["/run/nscd/socket", "/run/systemd/resolve/io.systemd.Resolve"] as const;
/** The file that is mounted over a path to mask it. */
export const MASK_SOURCE = "/dev/null";

/** The maximum number of symbolic links in a row: as many as the kernel follows. */
const MAX_LINKS = 40;

/**
 * Returns the real path of a file to mount over: the kernel follows links, so the mount is made where the last one points. If there is no
 * file, an empty one is created, because a mount needs one; on the host it means the same as none.
 */
export function mountTarget(path: string): string {
  const real = unlessMissing(() => realpathSync.native(path));
  if (real !== undefined) return real;
  let target = path;
  for (let count = 0; count < MAX_LINKS; count++) {
    const next = unlessMissing(() => readlinkSync(target), "EINVAL");
    if (next === undefined) break;
    target = resolve(dirname(target), next);
  }
  mkdirSync(dirname(target), { recursive: true });
  try {
    writeFileSync(target, "", { flag: "wx", mode: 0o644 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
  return realpathSync.native(path);
}
