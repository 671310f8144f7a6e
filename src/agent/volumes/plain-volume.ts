/** Checks before a move, a backup or a restore that a volume is a plain folder, and that nothing uses it. */
import { lstatSync, readFileSync, realpathSync } from "node:fs";
import { dirname } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { parseMounts } from "../../host/mount-table.js";
import { taskName } from "../../model/labels/task-label.js";
import {
  boundDevice,
  cleanPath,
  directoryOf,
  directoryVolumeName,
  hostPathOf,
  isWithin,
  PIN_LABEL,
} from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { readWorkload } from "../../model/workload.js";
import { LOCAL_DRIVER, type Volume, VolumeError, type VolumeReference } from "./contract.js";

/** @throws VolumeError while a task that has not ended uses the volume, or a container runs with it */
export function checkUnused(volume: string, references: readonly VolumeReference[], tasks: readonly Task[]): void {
  const live = tasks
    .filter(({ status }) => (status?.state ?? TaskState.NEW) <= TaskState.RUNNING)
    .filter(
      (task) =>
        references.some(({ taskId }) => taskId === task.id) || volumeUses(task).some(({ name }) => name === volume),
    );
  const users = new Set([...live.map(taskName), ...references.filter((one) => one.isRunning).map((one) => one.name)]);
  if (users.size > 0) throw new VolumeError(`volume ${volume} is still used by ${[...users].join(", ")}`, "used");
}

/**
 * Lists the running tasks that mount a directory of the host, or a part of it. One whose service does not pin it is like a container of no task,
 * because the leader does not stop it.
 */
export function directoryUsers(name: string, tasks: readonly Task[], withReaders: boolean): readonly VolumeReference[] {
  const path = directoryOf(name)!;
  return tasks.flatMap((task): readonly VolumeReference[] => {
    if (task.status?.state !== TaskState.RUNNING) return [];
    const user = { name: taskName(task), taskId: task.id, isRunning: true };
    if (volumeUses(task).some((use) => use.name === name)) return [user];
    const isUser = readWorkload(task.spec).settings.mounts.some(
      (mount) => (withReaders || !mount.readonly) && isWithin(cleanPath(hostPathOf(mount) ?? ""), path),
    );
    return isUser ? [{ ...user, name: `${user.name} without the label ${PIN_LABEL}`, taskId: undefined }] : [];
  });
}

/** Says why a volume's data is not simply what its folder holds. @returns undefined for a plain volume */
export function notPlainReason({ name, driver, options, mountpoint, isFile }: Volume): string | undefined {
  if (driver !== LOCAL_DRIVER) return `its data is managed by the driver ${driver}`;
  const device = boundDevice(driver, options);
  if (device !== undefined) {
    return `its driver options bind the host directory ${device}; to use that directory as the volume ${directoryVolumeName(device)}, give the service the label ${PIN_LABEL}=TARGET, where TARGET is the mount's path in the container`;
  }
  const names = Object.keys(options);
  if (names.length > 0) return `its driver options (${names.join(", ")}) determine the location of its data`;
  if (isFile) return undefined;
  if (!lstatSync(mountpoint, { throwIfNoEntry: false })?.isDirectory()) return `${mountpoint} is not a directory`;
  // A directory of the host may be a disk of its own.
  const isDirectory = directoryOf(name) !== undefined;
  const home = isDirectory ? mountpoint : dirname(realpathSync(mountpoint));
  const mounted = mountPoints().find((path) => isWithin(path, home) && !(isDirectory && path === home));
  return mounted === undefined ? undefined : `a file system is mounted in it, at ${JSON.stringify(mounted)}`;
}

export function mountPoints(): readonly string[] {
  return parseMounts(readFileSync("/proc/self/mountinfo", "utf8")).map(({ point }) => point);
}
