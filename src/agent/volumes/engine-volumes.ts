/** Stores volumes in the node's Docker Engine. */

import { existsSync, mkdirSync, opendirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { StandaloneContainer } from "../../api/generated/tswarm/v1/volumes.js";
import { taskIdOfContainer } from "../../model/labels/container-task.js";
import { NODE_LABEL, TASK_LABEL, TASK_NAME_LABEL } from "../../model/labels/spec-labels.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { boundDevice, cleanPath, directoryOf, isWithin } from "../../model/volumes/volume-directories.js";
import { syncFolder } from "../../security/at-rest/durable-folder.js";
import { Semaphore } from "../concurrency.js";
import { keepAnonymousVolumes } from "../engine/anonymous-volumes.js";
import type { EngineClient } from "../engine/engine-client.js";
import { EngineError, ignoreGone, isStatus } from "../engine/engine-error.js";
import type { EngineInfo } from "../engine/engine-types.js";
import {
  noSuchVolume,
  type RenameFolder,
  storeFolderOf,
  type Volume,
  type VolumeDraft,
  VolumeError,
  type VolumeReference,
  type VolumeStore,
  type VolumeUser,
  volumeInUse,
} from "./contract.js";
import { isPruneGuard } from "./guards/guard-container.js";
import type { PruneGuards } from "./guards/prune-guards.js";
import { type ContainerUse, describeStandalone, type UseQuestion } from "./standalone-containers.js";
import { heldTaskId, holdVolumes, releaseVolumes } from "./volume-holder.js";

interface EngineVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly CreatedAt?: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
}

/** The limit on concurrent mounts for tasks: each creates a container, and more at once do not make an engine faster. */
const MAX_CONCURRENT_MOUNTS = 8;
/** The states in which a container has no processes. */
const STOPPED_STATES = ["created", "exited", "dead", "removing"];

export class EngineVolumes implements VolumeStore {
  readonly #client: EngineClient;
  readonly #nodeId: string;
  readonly #tasks: string;
  readonly #holds = new Semaphore(MAX_CONCURRENT_MOUNTS);
  readonly #guards: PruneGuards | undefined;
  #root: string | undefined;

  /**
   * Creates the store of a Docker Engine's volumes.
   * @param tasks a folder with a file for each task that holds volumes: without such a file the engine need not be asked
   */
  constructor(client: EngineClient, nodeId: string, tasks: string, guards?: PruneGuards) {
    this.#guards = guards;
    this.#client = client;
    this.#nodeId = nodeId;
    this.#tasks = tasks;
  }

  async create({ name, driver, options, labels }: VolumeDraft): Promise<Volume> {
    const body = { Name: name, Driver: driver, DriverOpts: options, Labels: labels };
    const request = { method: "POST", path: "/volumes/create", body } as const;
    const volume = await withVolumeErrors(this.#client.json<EngineVolume>(request));
    return volumeOf(volume, await this.#users());
  }

  async list(name?: string): Promise<readonly Volume[]> {
    const found = await withVolumeErrors(name === undefined ? this.#all() : this.#one(name));
    if (found.length === 0) return [];
    const users = await this.#users();
    return found.map((volume) => volumeOf(volume, users));
  }

  async has(name: string): Promise<boolean> {
    return (await withVolumeErrors(this.#one(name))).length > 0;
  }

  async remove(name: string): Promise<void> {
    // A prune may delete the volume as soon as its guard is gone, which is what the caller wants.
    const wasGuarded = this.#guards?.has(name) && (await this.has(name));
    try {
      await this.#guards?.drop(name);
      await this.#client.json({ method: "DELETE", path: `/volumes/${encodeURIComponent(name)}` });
    } catch (error) {
      if (wasGuarded && isStatus(error, 404)) return;
      if (isStatus(error, 404)) throw noSuchVolume(name);
      const users = isStatus(error, 409) ? (await this.#users()).get(name) : undefined;
      throw users ? volumeInUse(name, users) : volumeError(error);
    }
  }

  async hold(user: VolumeUser, drafts: readonly VolumeDraft[]): Promise<readonly string[]> {
    mkdirSync(this.#tasks, { recursive: true, mode: 0o700 });
    writeFileSync(join(this.#tasks, user.taskId), "", { mode: 0o600 });
    return withVolumeErrors(this.#holds.run(() => holdVolumes(this.#client, this.#nodeId, user, drafts)));
  }

  async release(taskId: string): Promise<void> {
    if (!existsSync(join(this.#tasks, taskId))) return;
    await withVolumeErrors(releaseVolumes(this.#client, taskId));
    rmSync(join(this.#tasks, taskId), { force: true });
  }

  /** Releases the volumes of all tasks. */
  async releaseAll(): Promise<void> {
    const taskIds = existsSync(this.#tasks) ? readdirSync(this.#tasks) : [];
    for (const taskId of taskIds) await this.release(taskId);
  }

  /** Lists the containers that refer to a volume. @throws VolumeError */
  async references(name: string): Promise<readonly VolumeReference[]> {
    return (await this.#containersOf(name)).map((container) => this.#referenceOf(container));
  }

  /** Lists the running containers that mount a directory of the host, or a part of it, and belong to no task. @throws VolumeError */
  async foreignUsers(path: string, withReaders: boolean): Promise<readonly VolumeReference[]> {
    const running = this.#client.json<readonly ContainerUse[]>({ path: "/containers/json" });
    const [containers, devices] = await withVolumeErrors(Promise.all([running, this.#devices()]));
    const mountsIt = ({ Mounts }: ContainerUse) =>
      Mounts?.some(
        ({ Name = "", Source = "", RW }) =>
          (RW || withReaders) && isWithin(cleanPath(devices.get(Name) ?? Source), path),
      );
    const references = containers.filter(mountsIt).map((container) => this.#referenceOf(container));
    return references.filter(({ taskId, isRunning }) => taskId === undefined && isRunning);
  }

  /** Tasks of Docker's swarm, or of a node that this host was before, count as standalone too. @throws VolumeError */
  async standaloneUsers(question: UseQuestion): Promise<readonly StandaloneContainer[]> {
    const request = { path: "/containers/json", query: { all: question.volumes.length > 0 ? "1" : "0" } };
    const listed = await withVolumeErrors(this.#client.json<readonly ContainerUse[]>(request));
    const others = listed.filter((one) => !isPruneGuard(one) && this.#referenceOf(one).taskId === undefined);
    const needsDevices = others.length > 0 && question.volumes.some((name) => directoryOf(name) !== undefined);
    const devices = needsDevices ? await withVolumeErrors(this.#devices()) : new Map<string, string>();
    const described = others.map((one) => describeStandalone(this.#client, one, question, devices));
    return (await withVolumeErrors(Promise.all(described))).filter((one) => one !== undefined);
  }

  /** Returns the directory in which the engine keeps its data. @throws VolumeError */
  async root(): Promise<string | undefined> {
    this.#root ??= (await withVolumeErrors(this.#client.json<EngineInfo>({ path: "/info" }))).DockerRootDir;
    return this.#root;
  }

  /**
   * Removes the containers that refer to a volume, if they belong to tasks and do not run.
   * @param taskIds the tasks that have ended; without it, the caller knows that all have
   */
  async dropEndedUsers(name: string, taskIds?: ReadonlySet<string>): Promise<void> {
    for (const container of await this.#containersOf(name)) {
      const { taskId, isRunning } = this.#referenceOf(container);
      if (taskId === undefined || isRunning || taskIds?.has(taskId) === false) continue;
      if (container.Labels?.[TASK_LABEL])
        await withVolumeErrors(keepAnonymousVolumes(this.#client, container.Id, name));
      // A replica's own volume would go with the container that it was created for.
      const query = { v: ANONYMOUS_NAME.test(name) ? "0" : "1", force: "1" };
      const request = { method: "DELETE", path: `/containers/${container.Id}`, query } as const;
      await this.#client.json(request).catch((error: unknown) => {
        if (!isStatus(error, 404)) throw volumeError(error);
      });
    }
  }

  /**
   * Renames a volume, which the engine cannot do: a new volume gets the folder of the old one. A call that was interrupted can be repeated.
   * @throws VolumeError: "refused" when `to` exists with other labels; "missing" when somebody removes `from` meanwhile, so that data may be lost
   */
  async rename(from: string, to: string, labels: Volume["labels"], renameFolder: RenameFolder): Promise<void> {
    const [source] = await withVolumeErrors(this.#one(from));
    if (!source) throw noSuchVolume(from);
    const body = { Name: to, Labels: labels };
    const request = { method: "POST", path: "/volumes/create", body } as const;
    const target = await withVolumeErrors(this.#client.json<EngineVolume>(request));
    if (!isDeepStrictEqual(target.Labels ?? {}, { ...labels })) {
      throw new VolumeError(`volume ${to} already exists on this node`, "refused");
    }
    await this.#guards?.extend(from, to, labels);
    if (existsSync(source.Mountpoint) && (hasEntries(source.Mountpoint) || !hasEntries(target.Mountpoint))) {
      await renameFolder(source.Mountpoint, target.Mountpoint);
    }
    await this.remove(from);
    await syncFolder(storeFolderOf(source.Mountpoint));
  }

  async #containersOf(name: string): Promise<readonly ContainerUse[]> {
    const query = { all: "1", filters: JSON.stringify({ volume: [name] }) };
    const request = { path: "/containers/json", query };
    const listed = await withVolumeErrors(this.#client.json<readonly ContainerUse[]>(request));
    return listed.filter((one) => !isPruneGuard(one));
  }

  #referenceOf(container: ContainerUse): VolumeReference {
    const labels = container.Labels ?? {};
    const isOfNode = labels[NODE_LABEL] === this.#nodeId;
    const heldFor = isOfNode ? heldTaskId(labels) : undefined;
    return {
      name: userName(container),
      taskId: heldFor ?? (isOfNode ? taskIdOfContainer(labels, container.Names?.[0]) : undefined),
      isRunning: heldFor === undefined && !STOPPED_STATES.includes(container.State ?? ""),
    };
  }

  /** Returns the directories that volumes with o=bind show, by the volumes' names. */
  async #devices(): Promise<ReadonlyMap<string, string | undefined>> {
    return new Map((await this.#all()).map(({ Name, Driver, Options }) => [Name, boundDevice(Driver, Options ?? {})]));
  }

  async #all(): Promise<readonly EngineVolume[]> {
    const { Volumes: found } = await this.#client.json<{ readonly Volumes: readonly EngineVolume[] | null }>({
      path: "/volumes",
    });
    return found ?? [];
  }

  async #one(name: string): Promise<readonly EngineVolume[]> {
    const request = { path: `/volumes/${encodeURIComponent(name)}` };
    const volume = await this.#client.json<EngineVolume>(request).catch(ignoreGone);
    return volume ? [volume] : [];
  }

  /** Returns the users of each volume. Containers that have ended use their volumes too. */
  async #users(): Promise<ReadonlyMap<string, readonly string[]>> {
    const containers = await withVolumeErrors(
      this.#client.json<readonly ContainerUse[]>({ path: "/containers/json", query: { all: "1" } }),
    );
    const users = new Map<string, readonly string[]>();
    for (const container of containers.filter((one) => !isPruneGuard(one))) {
      const user = userName(container);
      const names = (container.Mounts ?? []).flatMap(({ Type, Name }) => (Type === "volume" && Name ? [Name] : []));
      for (const name of new Set(names)) users.set(name, [...(users.get(name) ?? []), user]);
    }
    return users;
  }
}

function userName({ Id, Names, Labels }: ContainerUse): string {
  return Labels?.[TASK_NAME_LABEL] || Names?.[0]?.replace(/^\//, "") || Id.slice(0, 12);
}

/** Returns whether a folder exists and is not empty. */
export function hasEntries(path: string): boolean {
  if (!existsSync(path)) return false;
  const folder = opendirSync(path);
  try {
    return folder.readSync() !== null;
  } finally {
    folder.closeSync();
  }
}

function volumeOf(volume: EngineVolume, users: ReadonlyMap<string, readonly string[]>): Volume {
  const { Name: name, Driver, Mountpoint, CreatedAt = "", Labels, Options } = volume;
  return {
    name,
    driver: Driver,
    options: Options ?? {},
    labels: Labels ?? {},
    mountpoint: Mountpoint,
    createdMs: Date.parse(CreatedAt) || 0,
    users: users.get(name) ?? [],
  };
}

async function withVolumeErrors<Answer>(answer: Promise<Answer>): Promise<Answer> {
  try {
    return await answer;
  } catch (error) {
    throw volumeError(error);
  }
}

function volumeError(error: unknown): unknown {
  if (!(error instanceof EngineError)) return error;
  return new VolumeError(error.message, error.isTemporary ? "away" : "refused", error.known);
}
