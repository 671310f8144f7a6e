/** What moves and backups check before they copy a volume's folder. */
import { lstatSync, readFileSync, realpathSync } from "node:fs";
import { dirname } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { unescapeMountPath } from "../../host/cgroup-hierarchies.js";
import { taskName } from "../../model/labels/task-label.js";
import { volumeUses } from "../../model/volume-use.js";
import { LOCAL_DRIVER, type Volume, type VolumeReference } from "./contract.js";

/** Names the tasks that use a volume and have not ended, and the containers that run with it. */
export function activeUsers(
  volume: string,
  references: readonly VolumeReference[],
  tasks: readonly Task[],
): readonly string[] {
  const live = tasks
    .filter(({ status }) => (status?.state ?? TaskState.NEW) <= TaskState.RUNNING)
    .filter(
      (task) =>
        references.some(({ taskId }) => taskId === task.id) || volumeUses(task).some(({ name }) => name === volume),
    );
  return [...new Set([...live.map(taskName), ...references.filter((one) => one.isRunning).map((one) => one.name)])];
}

/** Says why a volume's data is not simply what its folder holds. @returns undefined for a plain volume */
export function notPlainReason({ driver, options, mountpoint }: Volume): string | undefined {
  if (driver !== LOCAL_DRIVER) return `its data is managed by the driver ${driver}`;
  const names = Object.keys(options);
  if (names.length > 0) return `its driver options (${names.join(", ")}) determine the location of its data`;
  if (!lstatSync(mountpoint, { throwIfNoEntry: false })?.isDirectory()) return `${mountpoint} is not a directory`;
  const home = dirname(realpathSync(mountpoint));
  const mounted = mountPoints().find((path) => path === home || path.startsWith(`${home}/`));
  return mounted === undefined ? undefined : `a file system is mounted in it, at ${JSON.stringify(mounted)}`;
}

/** The kernel writes blanks and backslashes in octal; see proc_pid_mountinfo(5). */
function mountPoints(): readonly string[] {
  const lines = readFileSync("/proc/self/mountinfo", "utf8").split("\n");
  return lines.map((line) => unescapeMountPath(line.split(" ")[4] ?? ""));
}
