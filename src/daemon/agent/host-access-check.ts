/** Enforces `--no-host-access` for tasks, whatever a manager has assigned, and the limits of a rehearsal that only the node can see. */

import { isVolume } from "../../agent/volumes/mounted-volume.js";
import type { NodeVolumes } from "../../agent/volumes/node-volumes.js";
import { findRemoteMount } from "../../agent/volumes/remote-mounts.js";
import type { WorkerOptions } from "../../agent/worker/worker.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { hostAccessOf, hostAccessRefusal, volumeHostAccess } from "../../model/privileges/host-access.js";
import { isConfined, rehearsalOf, rehearsalRefusal } from "../../model/rehearsal.js";
import { readWorkload } from "../../model/workload.js";

export function taskPolicy(
  noHostAccess: boolean | undefined,
  volumes: Pick<NodeVolumes, "list">,
): Pick<WorkerOptions, "refusal" | "isChecked"> {
  return {
    isChecked: (task) => noHostAccess === true || isConfined(task),
    async refusal(task) {
      const refusal = noHostAccess ? await checkHostAccess(task, volumes) : undefined;
      if (refusal !== undefined || !isConfined(task)) return refusal;
      const remote = await findRemoteMount(readWorkload(task.spec).settings.mounts, volumes);
      return remote && rehearsalRefusal(remote, rehearsalOf(task)!);
    },
  };
}

/**
 * Checks a task, and the volumes that exist under the names that it mounts: the engine ignores a mount's options for those.
 * @param task with its templates expanded
 * @returns why the task must not run here; undefined when it may
 * @throws Error when the volumes cannot be looked up at present
 */
async function checkHostAccess(task: Task, volumes: Pick<NodeVolumes, "list">): Promise<string | undefined> {
  const asked = hostAccessOf(task);
  if (asked !== undefined) return hostAccessRefusal(asked);
  for (const { source } of readWorkload(task.spec).settings.mounts.filter(isVolume)) {
    if (source === "") continue;
    const { volumes: found, problem } = await volumes.list(source);
    if (problem !== undefined) throw new Error(problem);
    const existing = found[0] && volumeHostAccess(found[0].driver, found[0].options);
    if (existing !== undefined) return hostAccessRefusal(`${existing}, which the existing volume ${source} has`);
  }
  return undefined;
}
