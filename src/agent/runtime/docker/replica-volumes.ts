/** Finds the anonymous volumes with which a replica's new container begins: those of its last task, and a database's. */
import { posix } from "node:path";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount, Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { KEEPS_VOLUMES_LABEL, taskLabel } from "../../../model/labels/task-label.js";
import { dataDirectoryOf, isUsualDirectory } from "../../../model/volumes/database-programs.js";
import { isDatabasePath, keepsDatabase, keepsPath } from "../../../model/volumes/replica-volumes.js";
import { programOf } from "../../../model/volumes/server-mounts.js";
import { cleanPath, isWithin } from "../../../model/volumes/volume-directories.js";
import { containerOf } from "../../../model/workload.js";
import {
  anonymousVolumes,
  anonymousVolumesOf,
  type EngineAnonymousVolume,
  inspectMounts,
  type MountedContainer,
} from "../../engine/anonymous-volumes.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { EngineError, ignoreGone } from "../../engine/engine-error.js";
import { containsFiles } from "../../volumes/anonymous-data.js";
import { TaskError } from "../contract.js";

const COPY_TIMEOUT_MS = 60 * 60 * 1000;

interface Engine {
  readonly client: EngineClient;
  readonly containers: EngineContainers;
}

interface ImageDetails {
  readonly Id: string;
  readonly Config?: {
    readonly User?: string;
    readonly Env?: readonly string[] | null;
    readonly Volumes?: Readonly<Record<string, unknown>> | null;
  } | null;
}

/**
 * Lists the volumes that a task gets from its replica's last one. Until a task has written to a volume, a new image
 * brings its own files.
 * @param image the name or the id by which the engine has the task's image
 * @throws EngineError
 */
export async function passedVolumes(
  engine: Engine,
  task: Task,
  image: string,
): Promise<readonly EngineAnonymousVolume[]> {
  const { client } = engine;
  const last = await lastContainer(engine, task);
  const volumes = last ? anonymousVolumes(last).filter(({ target }) => keepsPath(task, target)) : [];
  if (volumes.length === 0 || last!.Image === (await client.image<ImageDetails>(image)).Id) return volumes;
  // A volume that cannot be read may have files.
  const haveFiles = await Promise.all(volumes.map(({ path }) => containsFiles(path).catch(() => true)));
  return volumes.filter(({ target }, at) => haveFiles[at] || isDatabasePath(task, target));
}

/**
 * Whether the replica's last task has written to a volume since this task's container was created, as a server does
 * when it is stopped. The container then has to be created again.
 * @throws EngineError
 */
export async function missesFiles(engine: Engine, task: Task, containerId: string): Promise<boolean> {
  const own = task.annotations?.labels[KEEPS_VOLUMES_LABEL] && (await inspectMounts(engine.client, containerId));
  if (!own) return false;
  const fresh = anonymousVolumes(own);
  if (fresh.length === 0) return false;
  const passed = await passedVolumes(engine, task, own.Image!);
  return passed.some(({ name, target }) => fresh.some((one) => one.target === target && one.name !== name));
}

/**
 * Returns an anonymous volume for a database's data directory, if neither a mount nor a VOLUME of the image covers it.
 * @param taken the targets of the container's mounts
 * @throws EngineError
 */
export async function databaseMounts(
  client: EngineClient,
  task: Task,
  spec: ContainerSpec,
  taken: readonly string[],
): Promise<readonly Mount[]> {
  if (task.annotations?.labels[KEEPS_VOLUMES_LABEL] === undefined || !keepsDatabase(task)) return [];
  const {
    User: imageUser = "",
    Env: env,
    Volumes: declared,
  } = (await client.image<ImageDetails>(spec.image)).Config ?? {};
  const program = programOf(task.spec!);
  const target = dataDirectoryOf({ ...program, env: [...(env ?? []), ...program.env] });
  if (target === undefined || !keepsPath(task, target)) return [];
  if ([...taken, ...Object.keys(declared ?? {})].some((path) => isWithin(target, cleanPath(`/${path}`)))) return [];
  // The engine gives the volume to root if the image lacks the directory, and another user could not write there.
  const isRoot = /^(root|0)?(:|$)/.test(spec.user || imageUser);
  return isRoot || isUsualDirectory(target) ? [Mount.fromPartial({ type: MountType.VOLUME, target })] : [];
}

/**
 * Copies a database's files from the last container of its replica, if that had no volume for them. That container has
 * ended and is not changed, so an interrupted copy is made again.
 * @throws EngineError, TaskError
 */
export async function takeOverDatabase(engine: Engine, task: Task, containerId: string): Promise<void> {
  const { client } = engine;
  const last = keepsDatabase(task) ? await lastContainer(engine, task) : undefined;
  if (!last || last.id === containerId || containerOf(task.spec)?.readOnly) return;
  const isInLayer = (path: string): boolean => !last.Mounts?.some(({ Destination }) => isWithin(path, Destination));
  for (const { target } of await anonymousVolumesOf(client, containerId)) {
    if (!isDatabasePath(task, target) || !isInLayer(target)) continue;
    try {
      const source = { path: `/containers/${last.id}/archive`, query: { path: target } };
      const archive = await client.stream(source).catch(ignoreGone);
      if (!archive) continue;
      const request = { path: `/containers/${containerId}/archive`, query: { path: posix.dirname(target) }, archive };
      (await client.stream({ ...request, method: "PUT", timeoutMs: COPY_TIMEOUT_MS })).destroy();
    } catch (error) {
      if (!(error instanceof EngineError) || error.isTemporary) throw error;
      const fact = `cannot copy ${target} from the container ${last.id.slice(0, 12)} of its last task: ${error.message}`;
      throw new TaskError(`${taskLabel(task)}: ${fact}; to start without these files, remove that container`, true);
    }
  }
}

async function lastContainer(
  { client, containers }: Engine,
  task: Task,
): Promise<(MountedContainer & { readonly id: string }) | undefined> {
  const lastId = task.annotations?.labels[KEEPS_VOLUMES_LABEL];
  const [id] = lastId ? await containers.of(lastId) : [];
  const container = id === undefined ? undefined : await inspectMounts(client, id);
  return container && { ...container, id: id! };
}
