/** Finds the folders of the host in which running processes have unix sockets. */
import { statSync } from "node:fs";
import { dirname } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { readIfExists, unlessMissing } from "../../host/missing-file.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { runtimeName } from "../../model/workload.js";

/** Matches the path of a listening socket in /proc/net/unix, whose fields are Num, RefCount, Protocol, Flags, Type, St, Inode and Path. */
const LISTENER = /^\S+ \S+ \S+ 00010000 \S+ \S+ +\d+ (\/.*)$/gm;
const WRITABLE_FOR_ALL = 0o002;

export function socketFoldersOf(tasks: readonly Task[]): readonly string[] {
  const folders = tasks.flatMap((task) => {
    const { state, runtimeStatus } = task.status ?? {};
    if (state !== TaskState.RUNNING || runtimeName(task.spec) !== "process") return [];
    const table = readIfExists(`/proc/${runtimeStatus?.value.pid}/net/unix`, "ESRCH") ?? "";
    const found = [...table.matchAll(LISTENER)].map(([, path]) => dirname(path!));
    // In the host's network, the table has the sockets of the system too.
    return networkOfNode(task) === "host" ? found.filter(isForUsers) : found;
  });
  return [...new Set(folders)];
}

function isForUsers(folder: string): boolean {
  const stats = unlessMissing(() => statSync(folder), "EACCES");
  return stats !== undefined && (stats.uid !== 0 || (stats.mode & WRITABLE_FOR_ALL) !== 0);
}
