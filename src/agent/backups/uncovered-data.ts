/** Finds the files that the users of a volume keep in anonymous volumes, which no backup covers. */

import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { BACKUP_LABEL } from "../../model/backups/labels.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { ownVolumesOf } from "../../model/volumes/replica-volumes.js";
import { anonymousText } from "../../model/volumes/unpinned-data.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { containerOf } from "../../model/workload.js";
import { filledTargets, type NodeTasks } from "../volumes/anonymous-data.js";

/**
 * Returns a warning for each task with such files.
 * @param stops whether the backup will stop the tasks
 * @throws Error when that would delete the files: only a container passes its anonymous volumes on
 */
export async function uncoveredData(node: NodeTasks, volume: string, stops: boolean): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const task of node.tasks()) {
    const { state = TaskState.NEW } = task.status ?? {};
    const runs = state === TaskState.STARTING || state === TaskState.RUNNING;
    if (!runs || !volumeUses(task).some(({ name }) => name === volume)) continue;
    const own = ownVolumesOf(task);
    const targets = (await filledTargets(node.controller(task.id))).filter((target) => !Object.hasOwn(own, target));
    if (targets.length === 0) continue;
    const fact = `task ${taskLabel(task)} has files in ${anonymousText(targets)}`;
    if (stops && !containerOf(task.spec)) {
      const otherwise = `set ${BACKUP_LABEL.dump} or ${BACKUP_LABEL.live}`;
      throw new Error(
        `${fact}, which would be deleted when the backup stops the task; mount a named volume there, or ${otherwise}`,
      );
    }
    warnings.push(`${fact}, which the backup does not cover; copy the files out, then mount a named volume there`);
  }
  return warnings;
}
