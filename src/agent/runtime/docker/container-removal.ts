/** Removes the container of a task, and those of its anonymous volumes that the node does not keep. */
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { type EngineAnonymousVolume, removeUnused } from "../../engine/anonymous-volumes.js";
import type { CreationDependencies } from "./container-creation.js";

/**
 * @param anonymous the container's anonymous volumes
 * @param task undefined if the node no longer knows it
 * @throws EngineError
 */
export async function removeContainer(
  { client, containers, volumes: { kept } }: Pick<CreationDependencies, "client" | "containers" | "volumes">,
  id: string,
  anonymous: readonly EngineAnonymousVolume[],
  task?: Task,
): Promise<void> {
  const staying = (anonymous.length > 0 && (await kept?.keep(id, task))) || [];
  await containers.remove(id, staying.length > 0);
  // The engine removes only the anonymous volumes that it created for this container.
  const others = anonymous.filter(({ name }) => !staying.includes(name));
  await removeUnused(client, others);
  // What fails here is done by the next sweep.
  if (staying.length > 0) await kept?.sweep().catch(() => {});
}
