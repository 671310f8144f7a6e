/**
 * Stores volumes in the node's own folder, with Docker's layout: NAME/_data. They are users' data, and stay when the node leaves
 * its cluster. The records of what tasks hold, and the volumes without a name, are in another folder, which is removed then.
 *
 * The files are small and few, so they are read and written synchronously: nothing can happen between a check and the action that
 * follows from it.
 */
import { randomBytes } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { readIfExists, unlessMissing } from "../../host/missing-file.js";
import { jsonOf } from "../../model/text/decode.js";
import { volumeNameProblem } from "../../model/volumes/volume-name.js";
import { syncFolder } from "../../security/at-rest/durable-folder.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { replaceStateFileSync } from "../state-file.js";
import {
  LOCAL_DRIVER,
  noSuchVolume,
  type Volume,
  type VolumeDraft,
  VolumeError,
  type VolumeReference,
  type VolumeStore,
  type VolumeUser,
  volumeInUse,
} from "./contract.js";

const DATA = "_data";
const FACTS = "volume.json";
const USES = "uses.json";
const REMOVED = ".removed-";

interface VolumeFacts {
  readonly createdMs: number;
  readonly labels: Readonly<Record<string, string>>;
}

interface TaskUses {
  readonly user: string;
  readonly volumes: readonly string[];
}

export class FolderVolumes implements VolumeStore {
  readonly #folder: string;
  readonly #tasks: string;

  /**
   * Creates the store; its folders are created on first use.
   * @param folder the folder of the volumes
   * @param tasks a folder that has a folder for each task that holds volumes
   */
  constructor(folder: string, tasks: string) {
    this.#folder = folder;
    this.#tasks = tasks;
  }

  has(name: string): boolean {
    return volumeNameProblem(name) === undefined && existsSync(this.pathOf(name));
  }

  pathOf(name: string): string {
    return join(this.#folder, name, DATA);
  }

  async create(draft: VolumeDraft): Promise<Volume> {
    const name = draft.name || randomBytes(32).toString("hex");
    const why = volumeNameProblem(name);
    if (why !== undefined) throw new VolumeError(`create ${name}: ${why}`, "refused");
    if (!this.has(name)) this.#make(name, { createdMs: Date.now(), labels: draft.labels });
    return this.#read(name, this.#users());
  }

  async list(name?: string): Promise<readonly Volume[]> {
    const names = name === undefined ? namesIn(this.#folder) : [name];
    const users = this.#users();
    return names.filter((one) => this.has(one)).map((one) => this.#read(one, users));
  }

  async remove(name: string): Promise<void> {
    if (!this.has(name)) throw noSuchVolume(name);
    const users = this.#users().get(name);
    if (users) throw volumeInUse(name, users);
    // The rename ensures that a crash half-way leaves no volume with only a part of its data; what it leaves is removed next time.
    renameSync(join(this.#folder, name), join(this.#folder, REMOVED + randomBytes(8).toString("hex")));
    const removed = readdirSync(this.#folder).filter((one) => one.startsWith(REMOVED));
    await Promise.all(removed.map((one) => rm(join(this.#folder, one), { recursive: true, force: true })));
  }

  async hold({ taskId, name: user }: VolumeUser, drafts: readonly VolumeDraft[]): Promise<readonly string[]> {
    const folder = join(this.#tasks, taskId);
    const volumes = drafts.map(({ name }) => name).filter((name) => name !== "");
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    replaceStateFileSync(join(folder, USES), JSON.stringify({ user, volumes } satisfies TaskUses));
    return Promise.all(
      drafts.map(async (draft, at) => {
        if (draft.name !== "") return (await this.create(draft)).mountpoint;
        const path = join(folder, String(at), DATA);
        makeData(path);
        return path;
      }),
    );
  }

  async release(taskId: string): Promise<void> {
    await rm(join(this.#tasks, taskId), { recursive: true, force: true });
  }

  /** Lists the tasks that hold a volume. */
  references(name: string): readonly VolumeReference[] {
    return namesIn(this.#tasks).flatMap((taskId) => {
      const uses = readJson<TaskUses>(join(this.#tasks, taskId, USES));
      return uses?.volumes.includes(name) ? [{ name: uses.user, taskId, isRunning: false }] : [];
    });
  }

  /** Renames a volume atomically and durably, after it has got new labels. @throws VolumeError */
  async rename(from: string, to: string, labels: Volume["labels"]): Promise<void> {
    if (!this.has(from)) throw noSuchVolume(from);
    if (this.has(to)) throw new VolumeError(`volume ${to} already exists on this node`, "refused");
    const facts: VolumeFacts = { createdMs: this.#read(from, new Map()).createdMs, labels };
    replaceFileSync(join(this.#folder, from, FACTS), JSON.stringify(facts));
    renameSync(join(this.#folder, from), join(this.#folder, to));
    await syncFolder(this.#folder);
  }

  #make(name: string, facts: VolumeFacts): void {
    mkdirSync(this.#folder, { recursive: true, mode: 0o711 });
    const draft = join(this.#folder, ".new");
    rmSync(draft, { recursive: true, force: true });
    makeData(join(draft, DATA));
    replaceFileSync(join(draft, FACTS), JSON.stringify(facts));
    renameSync(draft, join(this.#folder, name));
  }

  #read(name: string, users: ReadonlyMap<string, readonly string[]>): Volume {
    const facts = readJson<VolumeFacts>(join(this.#folder, name, FACTS));
    return {
      name,
      driver: LOCAL_DRIVER,
      options: {},
      labels: facts?.labels ?? {},
      mountpoint: this.pathOf(name),
      createdMs: facts?.createdMs ?? 0,
      users: users.get(name) ?? [],
    };
  }

  #users(): ReadonlyMap<string, readonly string[]> {
    const users = new Map<string, readonly string[]>();
    for (const taskId of namesIn(this.#tasks)) {
      const { user, volumes } = readJson<TaskUses>(join(this.#tasks, taskId, USES)) ?? { user: taskId, volumes: [] };
      for (const name of new Set(volumes)) users.set(name, [...(users.get(name) ?? []), user]);
    }
    return users;
  }
}

/** Creates a data folder that belongs to root and is open to all, whatever the agent's umask is. */
function makeData(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o711 });
  chmodSync(path, 0o755);
}

/** Lists the volumes in a folder. Names that begin with a dot are not volumes, but half created or half removed. */
function namesIn(folder: string): readonly string[] {
  return unlessMissing(() => readdirSync(folder).filter((name) => !name.startsWith("."))) ?? [];
}

/**
 * Reads a file.
 * @returns undefined when the file is missing, or damaged by a crash or a person: only the volume's data matters
 */
function readJson<Value>(path: string): Value | undefined {
  return jsonOf(readIfExists(path) ?? "") as Value | undefined;
}
