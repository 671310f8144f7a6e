/** Removes the container of a task, and those of its anonymous volumes that the node does not keep. */

import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { type EngineAnonymousVolume, removeUnused } from "../../engine/anonymous-volumes.js";
import type { ContainerFiles } from "../../engine/container-files.js";
import { removeStage } from "../../project-files/task-files.js";
import type { CreationDependencies } from "./container-creation.js";

/**
 * @param anonymous the container's anonymous volumes
 * @param task undefined if the node no longer knows it
 * @throws EngineError
 */
export async function removeContainer(
  { client, containers, databases, volumes: { kept } }: CreationDependencies,
  id: string,
  anonymous: readonly EngineAnonymousVolume[],
  task?: Task,
): Promise<void> {
  await databases.beforeRemoval(id);
  const staying = (anonymous.length > 0 && (await kept?.keep(id, task))) || [];
  await containers.remove(id, staying.length > 0);
  // The engine removes only the anonymous volumes that it created for this container.
  const others = anonymous.filter(({ name }) => !staying.includes(name));
  await removeUnused(client, others);
  // What fails here is done by the next sweep.
  if (staying.length > 0) await kept?.sweep().catch(() => {});
}

/**
 * Removes a task but not its container, if other tasks have run in that too.
 * @returns false when there are no such tasks, and nothing was removed
 * @throws EngineError, VolumeError
 */
export async function leaveSharedContainer(
  { containers, volumes }: Pick<CreationDependencies, "containers" | "volumes">,
  taskId: string,
  files: ContainerFiles,
): Promise<boolean> {
  const { runs } = containers;
  if (!runs.isShared(taskId)) return false;
  if (runs.of(taskId) && !runs.isOver(taskId)) {
    for (const id of await containers.of(taskId)) if (!runs.isOver(taskId)) await containers.kill(id, "SIGKILL");
  }
  await volumes.release(taskId);
  // The others may have been removed meanwhile. Nothing is awaited between this check and the change of the record.
  if (!runs.isShared(taskId)) return false;
  const removed = files.remove(true);
  runs.forget(taskId);
  await removed;
  return true;
}

/** Removes what the node has for a task whose container is gone. @throws VolumeError */
export async function removeTraces(
  { containers: { runs }, volumes }: Pick<CreationDependencies, "containers" | "volumes">,
  taskId: string,
  files: ContainerFiles,
): Promise<void> {
  await removeStage(runs.firstTaskOf(taskId));
  await volumes.release(taskId);
  await files.remove();
  runs.forget(taskId);
}
