/** Finds the folder of a volume that may get files of a project. */
import { realpath } from "node:fs/promises";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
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
  if (unfit) throw new VolumeError(`volume ${name} has ${unfit}, so it cannot get the project's files`, "refused");
  return realpath(found[0].mountpoint);
}

/** The engine would create a pinned directory only when the container starts, too late to record it. @throws VolumeError */
export async function createDirectories(volumes: NodeVolumes, task: Task, mounts: readonly Mount[]): Promise<void> {
  for (const name of createdDirectories(task.serviceAnnotations, mounts)) {
    if ((await volumeFolder(volumes, name)) === undefined) await runJob("makeDirectory", directoryOf(name)!);
  }
}
