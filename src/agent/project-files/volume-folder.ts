/** Finds the folder of a volume that may get files of a project. */
import { realpath } from "node:fs/promises";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import { NEW_FILES_LABEL } from "../../model/labels/task-label.js";
import { volumeHostAccess } from "../../model/privileges/host-access.js";
import { createdDirectories, directoryOf } from "../../model/volumes/volume-directories.js";
import { VolumeError } from "../volumes/contract.js";
import type { NodeVolumes } from "../volumes/node-volumes.js";
import { runJob } from "./files-thread.js";

/** @returns a path without links; undefined when the node has no such volume @throws VolumeError */
export async function volumeFolder(volumes: NodeVolumes, name: string): Promise<string | undefined> {
  volumes.checkSettled(name);
  // This refuses the system's directories, and all on a node without host access.
  if (directoryOf(name) !== undefined) return (await volumes.directories.find(name)) && directoryOf(name);
  const { volumes: found, problem } = await volumes.list(name);
  if (problem !== undefined) throw new VolumeError(problem, "away");
  if (!found[0]) return undefined;
  const unfit = volumeHostAccess(found[0].driver, found[0].options);
  if (unfit)
    throw new VolumeError(
      `cannot copy the project's files into volume ${name}, because the volume uses ${unfit}; only a local volume without driver options can receive the files`,
      "refused",
    );
  return realpath(found[0].mountpoint);
}

/**
 * The engine would create a pinned directory only when the container starts, too late to record it. It would also
 * create a directory in place of a single file whose data was given up.
 * @throws VolumeError
 */
export async function createDirectories(volumes: NodeVolumes, task: Task, mounts: readonly Mount[]): Promise<void> {
  const files = task.annotations?.labels[NEW_FILES_LABEL]?.split(",") ?? [];
  for (const name of createdDirectories(task.serviceAnnotations, mounts)) {
    if ((await volumeFolder(volumes, name)) !== undefined) continue;
    await runJob("makePath", directoryOf(name)!, files.includes(name) ? "file" : "folder");
  }
  for (const name of files.filter((one) => directoryOf(one) !== undefined)) {
    const found = await volumes.directories.find(name);
    if (typeof found === "object" && found.isFile) continue;
    const problem = found
      ? "is a directory on this node; replace the directory with a file"
      : "does not exist on this node; create the file";
    throw new VolumeError(`the single file ${directoryOf(name)} ${problem}`, "refused");
  }
}
