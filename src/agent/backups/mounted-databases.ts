/**
 * Finds SQLite databases that containers mount as single files. Their side files are in the container and not in the
 * mount, so a copy of the file lacks the last commits while the container runs.
 */
import { constants } from "node:fs";
import { type FileHandle, open, readdir, realpath } from "node:fs/promises";
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type Mount, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { mountAt, PROJECT_RECORD, REPLACED_FOLDER } from "../../model/stacks/project-files.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import type { TaskArchives } from "../runtime/contract.js";
import type { NodeTasks } from "../volumes/anonymous-data.js";
import type { Volume } from "../volumes/contract.js";
import { sideSuffixOf } from "../volumes/sqlite-log.js";

/** A database that is all the data of its volume, and whose side file is not in that volume. */
export interface MountedDatabase {
  /** Its path on the host. */
  readonly path: string;
  /** The path of the side file in the container. */
  readonly sideFile: string;
  /** Set if the side file is a write-ahead log that is not empty. */
  readonly archives?: TaskArchives | undefined;
}

export async function findDatabase(node: NodeTasks, volume: Volume): Promise<MountedDatabase | undefined> {
  const found: MountedDatabase[] = [];
  for (const task of usersOf(node, volume.name)) {
    const { mounts } = containerOf(task.spec)!;
    for (const use of volumeUses(task).filter(({ name, isWritable }) => name === volume.name && isWritable)) {
      const path = volume.isFile ? volume.mountpoint : await onlyFile(volume, mountAt(mounts, use.target));
      const suffix = path && (await withFile(path, sideSuffixOf).catch(() => undefined));
      if (!path || !suffix) continue;
      const sideFile = cleanPath(use.target) + suffix;
      if (mountAt(mounts, sideFile)?.source === path + suffix) continue;
      found.push({ path, sideFile, archives: suffix === "-wal" ? await withData(node, task, sideFile) : undefined });
    }
  }
  return found.find(({ archives }) => archives) ?? found[0];
}

/** Opens a regular file for reading, unless its path leads through a link. @throws Error */
export async function withFile<Result>(path: string, use: (file: FileHandle) => Promise<Result>): Promise<Result> {
  const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const isPlain = (await file.stat()).isFile() && (await realpath(`/proc/self/fd/${file.fd}`)) === path;
    if (!isPlain) throw new Error(`${path} has a symbolic link in its path, or is not a regular file`);
    return await use(file);
  } finally {
    await file.close();
  }
}

function usersOf(node: NodeTasks, volume: string): readonly Task[] {
  const runs = ({ status }: Task): boolean =>
    status?.state === TaskState.STARTING || status?.state === TaskState.RUNNING;
  return node
    .tasks()
    .filter((task) => runs(task) && containerOf(task.spec) && volumeUses(task).some(({ name }) => name === volume));
}

/** `tsctl up` keeps a single file that it has sent in a volume of its own, of which the container gets that subpath. */
async function onlyFile({ mountpoint }: Volume, mount: Mount | undefined): Promise<string | undefined> {
  const name = mount?.volumeOptions?.subpath;
  if (!name) return undefined;
  const isAlone = (await readdir(mountpoint)).every((one) => [name, PROJECT_RECORD, REPLACED_FOLDER].includes(one));
  return isAlone ? join(await realpath(mountpoint), name) : undefined;
}

/** Gives access to a task's files if it has data at a path. The engine cannot look into a tmpfs. */
async function withData(node: NodeTasks, task: Task, path: string): Promise<TaskArchives | undefined> {
  const archives = await node
    .controller(task.id)
    ?.archives?.()
    .catch(() => undefined);
  const found = await archives?.find(path).catch(() => undefined);
  return found?.sizeBytes && found.realPath === path ? archives : undefined;
}
