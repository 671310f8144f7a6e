/** Decides which containers that are no tasks run as a second server on a task's data. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { SecondServer } from "../../api/generated/tswarm/v1/node_reports.js";
import type { StandaloneContainer } from "../../api/generated/tswarm/v1/volumes.js";
import { hasEnded, isRunning } from "../../model/task-states.js";
import { isRival, type WrittenVolume, writtenVolumes } from "../../model/volumes/standalone-containers.js";
import { AT_MOST_ONE_LABEL } from "../../model/volumes/volume-use.js";
import { type ComposeContainer, composeNameOf, keyOf } from "./placeholder-plan.js";

export interface GuardedData {
  readonly task: Task;
  readonly volume: WrittenVolume;
  /** The names of the running containers in which Compose runs the task's own service. */
  readonly twins: readonly string[];
}

/** Lists the volumes of servers, and those of any service that Compose runs too, such as one with SQLite. */
export function guardedData(tasks: readonly Task[], ofCompose: readonly ComposeContainer[]): readonly GuardedData[] {
  const written = tasks
    .filter(
      (task) => task.serviceId && hasStarted(task) && task.serviceAnnotations?.labels[AT_MOST_ONE_LABEL] !== "false",
    )
    .flatMap((task) => writtenVolumes(task).map((volume) => ({ task, volume })));
  const served = new Set(written.flatMap(({ volume }) => (volume.server ? volume.names : [])));
  return written.flatMap(({ task, volume }) => {
    const own = composeNameOf(task);
    // Another service that mounts a server's volume is a tool, as for backups.
    const isTool = !volume.server && served.has(volume.use.name);
    const twins = ofCompose.flatMap((one) =>
      one.isRunning && own && !isTool && keyOf(one) === keyOf(own) ? one.name : [],
    );
    return volume.server || twins.length > 0 ? { task, volume, twins } : [];
  });
}

/** A task that waits for such a container to stop has no process, and one that is not healthy yet has. */
function hasStarted(task: Task): boolean {
  return isRunning(task) || (!hasEnded(task) && (task.status?.runtimeStatus?.value.pid ?? 0) > 0);
}

export function secondServers(
  guarded: readonly GuardedData[],
  containers: readonly StandaloneContainer[],
): readonly SecondServer[] {
  return guarded.flatMap(({ task, volume, twins }) => {
    const isTwin = ({ name, mounts }: StandaloneContainer): boolean =>
      twins.includes(name) && mounts.some((mount) => volume.names.includes(mount.volume));
    return containers
      .filter((one) => one.isRunning && (isRival(volume, one) || isTwin(one)))
      .map(({ name }) => ({ serviceId: task.serviceId, container: name, volume: volume.use.name, hasEnded: false }));
  });
}
