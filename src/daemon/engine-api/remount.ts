/**
 * `remount.js SOCKET…` mounts each socket wherever an earlier one of its name is mounted. It is a program of its own, because it enters the mount
 * namespaces of containers, which the daemon's sandbox forbids.
 */
import { closeSync, lstatSync, openSync, statSync, writeSync } from "node:fs";
import { basename, dirname } from "node:path";
import { attachMount, detachedMount } from "../../../native-bindings/detached-mounts.js";
import {
  close,
  MNT_DETACH,
  MS_BIND,
  MS_PRIVATE,
  MS_RDONLY,
  MS_REMOUNT,
  mount,
  UMOUNT_NOFOLLOW,
  umount2,
} from "../../../native-bindings/libc.js";
import { moveToMountNamespace } from "../../../native-bindings/thread-namespace.js";
import { logLine } from "../../log/log-line.js";
import { findDeadMounts, type ProcessMount } from "./dead-mounts.js";

/** All of this is synchronous, so that no other code runs while the thread sees a container's files. */
function remount({ pid, source, target, isReadOnly }: ProcessMount, home: number): void {
  const namespace = openSync(`/proc/${pid}/ns/mnt`, "r");
  const { dev } = statSync(source);
  const fresh = detachedMount(source);
  try {
    moveToMountNamespace(namespace);
    // The container may rename its folders at any time, but not a mount point.
    process.chdir(dirname(target));
    const name = `./${basename(target)}`;
    const dead = lstatSync(name);
    // The process id may be another's by now, or a later mount may cover the socket.
    if (dead.dev !== dev || dead.nlink > 0) return;
    if (dead.isDirectory())
      throw new Error(
        "the socket was missing when the container started, so Docker mounted a directory instead; recreate the container",
      );
    // The kernel mounts nothing on top of a deleted file.
    umount2(name, MNT_DETACH | UMOUNT_NOFOLLOW);
    attachMount(fresh, name);
    mount("none", name, null, MS_PRIVATE);
    if (isReadOnly) mount("none", name, null, MS_REMOUNT | MS_BIND | MS_RDONLY);
  } finally {
    moveToMountNamespace(home);
    close(fresh);
    closeSync(namespace);
  }
}

function report(text: string): void {
  writeSync(2, `${logLine(text)}\n`);
}

async function main(sockets: readonly string[]): Promise<void> {
  const home = openSync("/proc/self/ns/mnt", "r");
  for (const dead of await findDeadMounts(sockets)) {
    try {
      remount(dead, home);
    } catch (error) {
      report(`${JSON.stringify(dead.target)} of process ${dead.pid}: ${(error as Error).message}`);
    }
  }
}

main(process.argv.slice(2)).catch((error: Error) => {
  report(error.message);
  process.exitCode = 1;
});
