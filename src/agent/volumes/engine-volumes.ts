/** Stores volumes in the node's Docker Engine. */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { TASK_NAME_LABEL } from "../../api/spec-labels.js";
import { Semaphore } from "../concurrency.js";
import type { EngineClient } from "../runtime/docker/engine-client.js";
import { EngineError, isStatus } from "../runtime/docker/engine-error.js";
import {
  noSuchVolume,
  type Volume,
  type VolumeDraft,
  VolumeError,
  type VolumeStore,
  type VolumeUser,
  volumeInUse,
} from "./contract.js";
import { holdVolumes, releaseVolumes } from "./volume-holder.js";

interface EngineVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly CreatedAt?: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
}

interface ContainerUse {
  readonly Id: string;
  readonly Names?: readonly string[] | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Mounts?: readonly { readonly Type: string; readonly Name?: string }[] | null;
}

/** The limit on concurrent mounts for tasks: each creates a container, and more at once do not make an engine faster. */
const MAX_CONCURRENT_HOLDS = 8;

export class EngineVolumes implements VolumeStore {
  readonly #client: EngineClient;
  readonly #nodeId: string;
  readonly #tasks: string;
  readonly #holds = new Semaphore(MAX_CONCURRENT_HOLDS);

  /**
   * Creates the store of a Docker Engine's volumes.
   * @param tasks a folder with a file for each task that holds volumes: without such a file the engine need not be asked
   */
  constructor(client: EngineClient, nodeId: string, tasks: string) {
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
    try {
      await this.#client.json({ method: "DELETE", path: `/volumes/${encodeURIComponent(name)}` });
    } catch (error) {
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

  async #all(): Promise<readonly EngineVolume[]> {
    const { Volumes: found } = await this.#client.json<{ readonly Volumes: readonly EngineVolume[] | null }>({
      path: "/volumes",
    });
    return found ?? [];
  }

  async #one(name: string): Promise<readonly EngineVolume[]> {
    try {
      return [await this.#client.json<EngineVolume>({ path: `/volumes/${encodeURIComponent(name)}` })];
    } catch (error) {
      if (isStatus(error, 404)) return [];
      throw error;
    }
  }

  /** Returns the users of each volume. Containers that have ended use their volumes too. */
  async #users(): Promise<ReadonlyMap<string, readonly string[]>> {
    const containers = await withVolumeErrors(
      this.#client.json<readonly ContainerUse[]>({ path: "/containers/json", query: { all: "1" } }),
    );
    const users = new Map<string, readonly string[]>();
    for (const { Id, Names, Labels, Mounts } of containers) {
      const user = Labels?.[TASK_NAME_LABEL] || Names?.[0]?.replace(/^\//, "") || Id.slice(0, 12);
      const names = (Mounts ?? []).flatMap(({ Type, Name }) => (Type === "volume" && Name ? [Name] : []));
      for (const name of new Set(names)) users.set(name, [...(users.get(name) ?? []), user]);
    }
    return users;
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
  return new VolumeError(error.message, error.isTemporary ? "away" : "refused");
}
