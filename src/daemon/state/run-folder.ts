/**
 * Manages the node's folder for state that need not outlive a reboot. It is in memory, since it holds the environments of tasks, and every
 * start of a task creates a dozen files there. Where /run itself is on a disk, the folder gets a file system of its own.
 */

import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  MNT_DETACH,
  MS_NODEV,
  MS_NOEXEC,
  MS_NOSUID,
  mount,
  UMOUNT_NOFOLLOW,
  umount2,
} from "../../../native-bindings/libc.js";
import { attempt } from "../../async/attempt.js";
import { isInMemory } from "../../host/in-memory.js";
import type { Log } from "../../log/log.js";
import { RUNTIME_FOLDER } from "../../model/nodes/local-sockets.js";

export function runFolder(nodeId: string): string {
  return join(RUNTIME_FOLDER, nodeId.slice(0, 8));
}

function onDiskText(folder: string, cause: string): string {
  return `the environment variables of tasks are written to disk, in ${folder}; tasks work as usual; to keep the variables in memory, mount a tmpfs at /run on the host; tswarmd could not mount one itself (${cause})`;
}

/** Creates the folder. @throws the error of mkdir */
export function openRunFolder(nodeId: string, log: Log): string {
  const folder = runFolder(nodeId);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // A mount would hide the files of running tasks, which are read from here.
  if (isInMemory(folder) || holdsAnything(folder)) return folder;
  try {
    mount("tswarm", folder, "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=0700");
    if (!isSeenByHost(folder)) {
      umount2(folder, MNT_DETACH | UMOUNT_NOFOLLOW);
      log(onDiskText(folder, "it runs in a private mount namespace"), "warning");
    }
  } catch (error) {
    log(onDiskText(folder, (error as Error).message), "warning");
  }
  return folder;
}

/** Removes the folder and everything in it. A folder that does not exist is not an error. */
export function removeRunFolder(nodeId: string): void {
  const folder = runFolder(nodeId);
  if (isMount(folder)) umount2(folder, MNT_DETACH | UMOUNT_NOFOLLOW);
  rmSync(folder, { recursive: true, force: true });
}

/** Whether the mount exists in the host's mount namespace. Tasks outlive the daemon, but a mount that only the daemon sees does not. */
function isSeenByHost(folder: string): boolean {
  const mounts = attempt(() => readFileSync("/proc/1/mountinfo", "utf8"))?.split("\n");
  // Under systemd the daemon may not read this file, but there /run is in memory.
  return mounts?.some((line) => line.split(" ")[4] === folder) ?? true;
}

function isMount(folder: string): boolean {
  const found = statSync(folder, { throwIfNoEntry: false });
  return found !== undefined && found.dev !== statSync(dirname(folder)).dev;
}

/** Whether the folder holds any file; empty folders do not count. */
function holdsAnything(folder: string): boolean {
  return readdirSync(folder, { withFileTypes: true, recursive: true }).some((entry) => !entry.isDirectory());
}
