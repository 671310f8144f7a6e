/** Finds the container in which a project's replica has run before, for the task that starts it again. */

import { Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../../async/clock.js";
import { NODE_LABEL, TASK_LABEL } from "../../../model/labels/spec-labels.js";
import { CONTAINER_LABEL } from "../../../model/labels/task-label.js";
import { ownVolumesOf, withVolumes } from "../../../model/volumes/replica-volumes.js";
import { cleanPath } from "../../../model/volumes/volume-directories.js";
import { ContainerFiles, payloadName } from "../../engine/container-files.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { ignoreGone } from "../../engine/engine-error.js";
import type { ContainerDetails } from "../../engine/engine-types.js";
import { TaskError } from "../contract.js";
import { genericResourceEnv } from "../generic-resource-env.js";
import { type ContainerTask, SERVICE_ID_LABEL } from "./container-task.js";

/** @returns undefined when the task needs a new container: the leader has named none, or that one is gone or does not fit @throws EngineError */
export async function findEarlier(
  containers: EngineContainers,
  task: ContainerTask,
): Promise<ContainerDetails | undefined> {
  const id = task.task.annotations?.labels[CONTAINER_LABEL] ?? "";
  const found = /^[0-9a-f]{64}$/.test(id) ? await containers.inspect(id).catch(ignoreGone) : undefined;
  return found && fits(found, task) ? found : undefined;
}

/**
 * Makes the earlier container the task's own.
 * @returns its id; undefined when there is none
 * @throws TaskError (not fatal) while it still runs; EngineError
 */
export async function takeEarlier(
  { containers, clock }: { readonly containers: EngineContainers; readonly clock: Clock },
  task: ContainerTask,
  runDir: string,
): Promise<string | undefined> {
  const found = await findEarlier(containers, task);
  if (!found) return undefined;
  const firstTaskId = found.Config.Labels![TASK_LABEL]!;
  if (found.State.Running) {
    // Outside of a sandbox, "docker restart" can start it for no task.
    const isOfTask = (id: string): boolean => new ContainerFiles(runDir, id).process()?.pid === found.State.Pid;
    if (!containers.runs.tasksIn([firstTaskId]).some(isOfTask)) await containers.stop(found.Id);
    throw new TaskError(`${task.label}: waiting for its container to stop`, false);
  }
  containers.runs.handOver(firstTaskId, task.task.id, found.State.StartedAt, clock.now());
  return found.Id;
}

/**
 * The leader has compared the specifications. This compares what a task gets apart from that, and makes sure that a task
 * starts only a container of its own service and node. This function is pure.
 */
export function fits(
  { State, Config, Mounts }: ContainerDetails,
  { task, spec, labels, payloads }: ContainerTask,
): boolean {
  const isOwn = [NODE_LABEL, SERVICE_ID_LABEL].every((name) => Config.Labels?.[name] === labels[name]);
  const volumes = withVolumes(spec.mounts, ownVolumesOf(task)).filter(
    ({ type, source }) => type === MountType.VOLUME && source !== "",
  );
  const hasVolume = ({ source, target }: (typeof volumes)[number]): boolean =>
    // The node mounts some volumes by their paths.
    Mounts?.some(
      ({ Destination, Type, Name }) => Destination === cleanPath(target) && (Type !== "volume" || Name === source),
    ) ?? false;
  // A container that 0.4.0 or earlier has created mounts files that are no longer written.
  const hasMoreFiles = Mounts?.some(({ Source }) =>
    Source.endsWith(`/${Config.Labels?.[TASK_LABEL]}/${payloadName(payloads.length)}`),
  );
  return (
    isOwn &&
    ["exited", "running", "paused"].includes(State.Status) &&
    (spec.hostname === "" || spec.hostname === Config.Hostname) &&
    genericResourceEnv(task.assignedGenericResources).every((variable) => Config.Env?.includes(variable)) &&
    volumes.every(hasVolume) &&
    !hasMoreFiles
  );
}
