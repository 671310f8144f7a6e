/** Finds the side files of SQLite that a container keeps beside a single mounted file, and so outside of its volume. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { mountAt } from "../../model/stacks/project-files.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import { TaskError } from "../runtime/contract.js";
import type { NodeTasks } from "../volumes/anonymous-data.js";
import type { Volume } from "../volumes/contract.js";

/**
 * Whether the volume may lack commits, or have half of a transaction. A side file that the engine cannot see, as on a
 * tmpfs, counts as one with data.
 */
export async function hasOutsideJournal(node: NodeTasks, writers: readonly Task[], volume: Volume): Promise<boolean> {
  for (const task of writers) {
    const paths = sideFilesOf(task, volume);
    try {
      const archives = paths.length > 0 ? await node.controller(task.id)?.archives?.() : undefined;
      for (const path of paths) if ((await archives?.find(path))?.sizeBytes) return true;
    } catch (error) {
      if (error instanceof TaskError) return true;
      throw error;
    }
  }
  return false;
}

function sideFilesOf(task: Task, volume: Volume): readonly string[] {
  const { mounts = [] } = containerOf(task.spec) ?? {};
  return volumeUses(task)
    .filter(({ name, isWritable }) => name === volume.name && isWritable && mounts.length > 0)
    .filter(({ target }) => volume.isFile || mountAt(mounts, target)?.volumeOptions?.subpath)
    .flatMap(({ target }) => ["-journal", "-wal"].map((suffix) => cleanPath(target) + suffix))
    .filter((path) => !mountAt(mounts, path));
}
