/**
 * Finds SQLite databases that containers mount as single files. Their side files are in the container and not in the
 * mount, so a copy of the file lacks the last commits, and a new container does too.
 */
import { constants } from "node:fs";
import { type FileHandle, open, readdir, realpath } from "node:fs/promises";
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type Mount, Mount_Type as MountType, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { mountAt, PROJECT_RECORD, REPLACED_FOLDER } from "../../model/stacks/project-files.js";
import { NO_DATA } from "../../model/volumes/unpinned-data.js";
import { cleanPath, isWithin } from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import type { TaskArchives } from "../runtime/contract.js";
import type { NodeTasks } from "../volumes/anonymous-data.js";
import type { Volume } from "../volumes/contract.js";
import { sideSuffixOf } from "./sqlite-log.js";

/** A database that is all the data of its volume, and whose side file is not in that volume. */
export interface MountedDatabase {
  /** Its path on the host. */
  readonly path: string;
  /** The path of the side file in the container. */
  readonly sideFile: string;
  /** Set if the side file is a write-ahead log that is not empty. */
  readonly archives?: TaskArchives | undefined;
}

const ADVICE = "mount the database's folder instead of the file";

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

/** @param hasLog whether the backup has the commits of the log */
export function sideFileWarning({ sideFile }: MountedDatabase, hasLog: boolean): string {
  const fact = `SQLite's side file ${sideFile} is not in the mount`;
  return hasLog
    ? `${fact}; the backup has the commits from that file; but when the container is replaced, the service loses these commits unless it closes the database first; ${ADVICE}`
    : `${fact}, so it is in no backup; ${ADVICE}`;
}

/** Warns of the logs that a stop of a volume's users would leave behind in their containers. */
export async function endangeredLogs(node: NodeTasks, volume: string): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const task of usersOf(node, volume)) {
    const { mounts } = containerOf(task.spec)!;
    for (const { target } of mounts.filter(mayBeFile)) {
      const log = `${cleanPath(target)}-wal`;
      if (mounts.some((one) => isWithin(log, cleanPath(one.target))) || !(await withData(node, task, log))) continue;
      const effect = `its commits are lost unless task ${taskLabel(task)} closes the database when it is stopped`;
      warnings.push(`SQLite's side file ${log} is not in a mount, so ${effect}; ${ADVICE}`);
    }
  }
  return warnings;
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

function mayBeFile({ type, source, readonly, volumeOptions }: Mount): boolean {
  return !readonly && (type === MountType.BIND ? !NO_DATA.test(source) : Boolean(volumeOptions?.subpath));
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
