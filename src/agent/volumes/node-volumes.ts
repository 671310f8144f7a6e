/** The volumes of a node: its Docker Engine, its own folder and the pinned directories of its host share one set of names. */

import { existsSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { StandaloneContainer } from "../../api/generated/tswarm/v1/volumes.js";
import { within } from "../../async/timeout.js";
import { unlessMissing } from "../../host/missing-file.js";
import type { Log } from "../../log/log.js";
import { PHRASE } from "../../model/status/sentences.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import { missingAdvice } from "../../model/volumes/lost-data-advice.js";
import { isRival, rivalText, type WrittenVolume } from "../../model/volumes/standalone-containers.js";
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { EngineClient } from "../engine/engine-client.js";
import { chooseVolumeStore } from "./choose-store.js";
import { ComposeProjects } from "./compose-projects.js";
import {
  noSuchVolume,
  type RenameFolder,
  type Volume,
  type VolumeDraft,
  VolumeError,
  type VolumeReference,
  type VolumeUser,
  volumeInUse,
} from "./contract.js";
import { DirectoryVolumes } from "./directory-volumes.js";
import { EngineVolumes, hasEntries } from "./engine-volumes.js";
import { FolderVolumes } from "./folder-volumes.js";
import { PruneGuards } from "./guards/prune-guards.js";
import { KeptVolumes } from "./kept-volumes.js";
import { LastUses } from "./last-uses.js";
import { existingVolumes, isVolume, volumeDraft, withOwnVolumes } from "./mounted-volume.js";
import { MoveClaims } from "./move-claims.js";
import { directoryUsers } from "./plain-volume.js";
import type { UseQuestion } from "./standalone-containers.js";

export interface NodeVolumesOptions {
  readonly stateDir: string;
  readonly nodeId: string;
  /** The socket of the Docker Engine; undefined when the node has none. */
  readonly engineSocket?: string;
  readonly noHostAccess?: boolean;
  /** Returns the node's tasks, with their states. */
  readonly tasks?: () => readonly Task[];
  readonly log?: Log;
}

export interface VolumeList {
  readonly volumes: readonly Volume[];
  /** The reason why the list may be incomplete. */
  readonly problem?: string;
}

export interface DirectoryList extends VolumeList {
  /** The directories that are empty and have never been used. */
  readonly vacant: readonly string[];
  /** Why directories cannot be volumes, by name. */
  readonly refusals: Readonly<Record<string, string>>;
}

/** Both folders are below the state folder. Volumes stay when the node leaves its cluster; what tasks hold is removed. */
const VOLUMES = "volumes";
export const TASK_VOLUMES = "task-volumes";
/** This file records that there has been an engine: while the engine is unreachable, it still has its volumes. */
const ENGINE_SEEN = ".engine";
const DIRECTORIES = ".directories";
const KEPT = ".kept";
const LAST_USES = ".last-uses";
const NAMES_TIMEOUT_MS = 3000;

export class NodeVolumes {
  readonly claims: MoveClaims;
  /** The volumes whose copies a restore is renaming, so that the name may stand for no copy, or for an empty one. */
  readonly swaps: MoveClaims;
  readonly directories: DirectoryVolumes;
  readonly lastUses: LastUses;
  /** Undefined without an engine. */
  readonly projects: ComposeProjects | undefined;
  /** Undefined without an engine. */
  readonly kept: KeptVolumes | undefined;
  /** Undefined without an engine. */
  readonly guards: PruneGuards | undefined;
  readonly #tasks: () => readonly Task[];
  readonly #stateDir: string;
  readonly #folder: FolderVolumes;
  readonly #client: EngineClient | undefined;
  readonly #engine: EngineVolumes | undefined;

  constructor({
    stateDir,
    nodeId,
    engineSocket,
    noHostAccess = false,
    tasks: assigned = () => [],
    log = () => {},
  }: NodeVolumesOptions) {
    this.#tasks = assigned;
    this.directories = new DirectoryVolumes({
      records: join(stateDir, VOLUMES, DIRECTORIES),
      noHostAccess,
      reserved: () => this.#reserved(),
      users: (name) => directoryUsers(name, assigned(), true).map((user) => user.name),
    });
    this.lastUses = new LastUses(join(stateDir, VOLUMES, LAST_USES), log);
    this.#stateDir = stateDir;
    const tasks = join(stateDir, TASK_VOLUMES);
    this.claims = new MoveClaims(join(tasks, "claims"));
    this.swaps = new MoveClaims(join(tasks, "swaps"));
    this.#folder = new FolderVolumes(join(stateDir, VOLUMES), join(tasks, "folder"));
    if (engineSocket === undefined) return;
    this.#client = new EngineClient(engineSocket);
    this.projects = new ComposeProjects(this.#client, assigned);
    this.kept = new KeptVolumes({
      client: this.#client,
      nodeId,
      folder: join(stateDir, VOLUMES, KEPT),
      tasks: assigned,
    });
    this.guards = new PruneGuards({
      client: this.#client,
      nodeId,
      file: join(tasks, "guards.json"),
      tasks: assigned,
      hasEngine: () => this.#hasEngine(),
      log,
    });
    this.#engine = new EngineVolumes(this.#client, nodeId, join(tasks, "engine"), this.guards);
  }

  /** Creates a volume, unless it exists: then it stays as it is. @throws VolumeError */
  async create(draft: VolumeDraft): Promise<Volume> {
    const path = directoryOf(draft.name);
    if (path !== undefined) {
      throw new VolumeError(
        `cannot create the volume, because the name ${draft.name} stands for the directory ${path}; create that directory on the host instead`,
        "refused",
      );
    }
    return this.#storeOf(draft) === "folder"
      ? this.#folder.create(draft)
      : this.#withEngine((engine) => engine.create(draft));
  }

  /** Creates a plain volume that an operation fills, and that no prune deletes meanwhile. @throws VolumeError */
  async createGuarded(key: string, name: string, labels: Volume["labels"]): Promise<Volume> {
    const volume = await this.create({ name, driver: "", options: {}, labels });
    if (!this.#folder.has(name)) await this.guards?.guardNew(key, name, volume.labels);
    return volume;
  }

  /** Lists the volumes. @param name lists only this one. @throws VolumeError */
  async list(name?: string): Promise<VolumeList> {
    const recorded = this.directories.names.filter((one) => name === undefined || one === name);
    const [stored, directories] = await Promise.all([this.#listStored(name), this.findDirectories(recorded)]);
    const problem = stored.problem ?? directories.problem;
    return { volumes: [...stored.volumes, ...directories.volumes], ...(problem !== undefined && { problem }) };
  }

  /** Lists the named volumes, and never fails. While the engine is silent, it adds those that tasks mount. */
  async names(): Promise<readonly string[]> {
    const listed = await within(NAMES_TIMEOUT_MS, this.list()).catch(() => undefined);
    const mounted = listed && !listed.problem ? [] : this.#tasks().flatMap(volumeUses);
    const names = [...(listed?.volumes ?? []), ...mounted].map(({ name }) => name);
    return [...new Set(names)].filter((name) => !ANONYMOUS_NAME.test(name)).sort();
  }

  /** Looks for directories of the host, listed or not. @param keeps whether to list those that are volumes from now on */
  async findDirectories(names: readonly string[], keeps = false): Promise<DirectoryList> {
    const found = { volumes: [] as Volume[], vacant: [] as string[], refusals: {} as Record<string, string> };
    for (const name of names.filter((one) => directoryOf(one) !== undefined)) {
      try {
        const volume = await this.directories.find(name, keeps);
        if (volume === "vacant") found.vacant.push(name);
        else if (volume) found.volumes.push(volume);
      } catch (error) {
        if (!(error instanceof VolumeError)) throw error;
        if (error.problem === "away") return { ...found, problem: error.message };
        found.refusals[name] = error.message;
      }
    }
    return found;
  }

  async #listStored(name?: string): Promise<VolumeList> {
    if (directoryOf(name ?? "") !== undefined) return { volumes: [] };
    const own = await this.#folder.list(name);
    if (!this.#hasEngine() || (name !== undefined && own.length > 0)) return { volumes: own };
    try {
      const others = await this.#withEngine((engine) => engine.list(name));
      return { volumes: [...own, ...others.filter((volume) => !this.#folder.has(volume.name))] };
    } catch (error) {
      if (error instanceof VolumeError && error.problem === "away") return { volumes: own, problem: error.message };
      throw error;
    }
  }

  /** Removes the volume with its data; a directory of the host is only taken off the list. @throws VolumeError: "missing", "used" and others */
  async remove(name: string): Promise<void> {
    if (directoryOf(name) !== undefined) {
      const users = directoryUsers(name, this.#tasks(), true).flatMap((user) => (user.taskId ? user.name : []));
      if (users.length > 0) throw volumeInUse(name, users);
      this.checkSettled(name);
      return this.directories.forget(name);
    }
    if (this.#folder.has(name)) return this.#folder.remove(name);
    if (!this.#hasEngine()) throw noSuchVolume(name);
    await this.#withEngine((engine) => engine.remove(name));
  }

  /** As {@link remove}, but first removes the containers that ended tasks have left, if only they have the volume. */
  async removeWithEndedUsers(name: string): Promise<void> {
    const references = directoryOf(name) === undefined ? await this.references(name) : [];
    const endedIds = new Set(this.#tasks().flatMap((task) => (hasEnded(task) ? task.id : [])));
    const isOver = references.every(({ taskId = "", isRunning }) => endedIds.has(taskId) && !isRunning);
    if (references.length > 0 && isOver) await this.dropEndedUsers(name, endedIds);
    await this.remove(name);
  }

  /**
   * Checks that volumes which have held data are still there, so that no task starts on a new and empty one.
   * @throws VolumeError: "missing", "away"
   */
  async checkExisting(names: readonly string[]): Promise<void> {
    for (const name of names) {
      this.checkSettled(name);
      if (directoryOf(name) !== undefined) {
        await this.#checkDirectory(name);
        continue;
      }
      if (this.#folder.has(name)) continue;
      if (this.#hasEngine() && (await this.#withEngine((engine) => engine.has(name)))) continue;
      throw missingVolume(name);
    }
  }

  /** Lists the containers that use some volumes or ports, and are no tasks. @throws VolumeError */
  async standaloneUsers({ volumes, ports }: UseQuestion): Promise<readonly StandaloneContainer[]> {
    // To the engine, the name of a volume in the node's own folder means another one.
    const question = { volumes: volumes.filter((name) => !this.#folder.has(name)), ports };
    if (question.volumes.length + ports.length === 0 || !this.#hasEngine()) return [];
    return this.#engine!.standaloneUsers(question);
  }

  /** Says which container keeps a server from starting on its volumes. @throws VolumeError */
  async rivalOf(served: readonly WrittenVolume[]): Promise<string | undefined> {
    const containers = await this.standaloneUsers({ volumes: served.flatMap(({ names }) => names), ports: [] });
    for (const volume of served) {
      const rival = containers.find((one) => one.isRunning && isRival(volume, one));
      if (rival) return rivalText(volume, rival, "this node");
    }
    return undefined;
  }

  /** Gives directories of the host to a task, which mounts them as its service says. None is created. @throws VolumeError */
  async useDirectories(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.#giveToTask(name);
      await this.directories.use(name);
    }
  }

  /** @throws VolumeError: "away" while a restore renames the volume's copies */
  checkSettled(name: string): void {
    if (this.swaps.isClaimed(name)) throw new VolumeError(`volume ${name} is being restored on this node`, "away");
  }

  /**
   * Holds volumes ready for a task that is not a container, until {@link release}. Missing volumes are created; one without a
   * name belongs to the task.
   * @returns their folders on this host, in the same order
   * @throws VolumeError
   */
  async hold(user: VolumeUser, drafts: readonly VolumeDraft[]): Promise<readonly string[]> {
    for (const { name } of drafts) await this.#giveToTask(name);
    const stores = drafts.map((draft) => this.#storeOf(draft, true));
    const paths = new Map<VolumeDraft, string>();
    for (const store of new Set(stores)) {
      const part = drafts.filter((_, at) => stores[at] === store);
      const found =
        store === "folder"
          ? await this.#folder.hold(user, part)
          : await this.#withEngine((engine) => engine.hold(user, part));
      for (const [at, path] of found.entries()) paths.set(part[at]!, path);
    }
    return drafts.map((draft) => paths.get(draft)!);
  }

  /**
   * Prepares the volumes of a container. The engine provides its own volumes; those in the node's own folder are held for the
   * container, until {@link release}.
   * @returns the container's mounts, with folders of the host in place of the latter
   * @throws VolumeError
   */
  async containerMounts(user: VolumeUser, mounts: readonly Mount[]): Promise<readonly Mount[]> {
    const drafts = mounts.filter(isVolume).map(volumeDraft);
    for (const { name } of drafts) await this.#giveToTask(name);
    const own = drafts.filter(({ name }) => this.#folder.has(name));
    for (const draft of own) this.#storeOf(draft);
    if (own.length === 0) return mounts;
    const paths = await this.#folder.hold(user, own);
    return withOwnVolumes(mounts, new Map(own.map(({ name }, at) => [name, paths[at]!])));
  }

  /**
   * Releases the volumes of a task that has ended, or never began.
   * @throws VolumeError when the engine has some of them and does not answer
   */
  async release(taskId: string): Promise<void> {
    await this.#folder.release(taskId);
    await this.#engine?.release(taskId);
  }

  /** Releases the volumes of all tasks, because the node leaves its cluster. @throws VolumeError */
  async releaseAll(): Promise<void> {
    await this.#engine?.releaseAll();
    await this.guards?.clear();
  }

  /**
   * Lists the containers and tasks that refer to a volume, running or not. Only those that run refer to a directory of the host.
   * @param withReaders whether to include those that only read a directory, and do not pin it
   * @throws VolumeError
   */
  async references(name: string, withReaders = false): Promise<readonly VolumeReference[]> {
    const path = directoryOf(name);
    if (path !== undefined) {
      const foreign = this.#hasEngine()
        ? await this.#withEngine((engine) => engine.foreignUsers(path, withReaders))
        : [];
      return [...directoryUsers(name, this.#tasks(), withReaders), ...foreign];
    }
    if (this.#folder.has(name) || !this.#hasEngine()) return this.#folder.references(name);
    return this.#withEngine((engine) => engine.references(name));
  }

  /**
   * Removes what ended tasks have left that refers to a volume.
   * @param taskIds those tasks; without it, the caller knows that all have ended
   * @throws VolumeError
   */
  async dropEndedUsers(name: string, taskIds?: ReadonlySet<string>): Promise<void> {
    if (!this.#folder.has(name) && this.#hasEngine())
      return this.#withEngine((engine) => engine.dropEndedUsers(name, taskIds));
    for (const { taskId } of this.#folder.references(name)) {
      if (taskIds?.has(taskId!) !== false) await this.#folder.release(taskId!);
    }
  }

  /**
   * Gives a volume that nothing uses another name and other labels, within its store. In the engine this takes several steps, and a crash may leave
   * both volumes: see {@link isRenameUnfinished}.
   * @throws VolumeError
   */
  async rename(from: string, to: string, labels: Volume["labels"], renameFolder: RenameFolder): Promise<void> {
    if (this.#folder.has(from) || !this.#hasEngine()) return this.#folder.rename(from, to, labels);
    await this.#withEngine((engine) => engine.rename(from, to, labels, renameFolder));
  }

  /** Returns whether two volumes are what an interrupted {@link rename} leaves: both in the engine, and at most one with data. */
  isRenameUnfinished(from: Volume, to: Volume): boolean {
    const isInEngine = [from, to].every(({ name }) => !this.#folder.has(name));
    return isInEngine && !(hasEntries(from.mountpoint) && hasEntries(to.mountpoint));
  }

  close(): void {
    this.#client?.close();
  }

  async #checkDirectory(name: string): Promise<void> {
    const found = await this.directories.find(name);
    if (typeof found === "object") return;
    const what = `${directoryOf(name)} ${found ? "is a new, empty directory" : "does not exist"}`;
    throw missingVolume(name, `, where ${what}`);
  }

  async #reserved(): Promise<readonly string[]> {
    const root = this.#hasEngine() ? await this.#withEngine((engine) => engine.root()) : undefined;
    const paths = [this.#stateDir, join(this.#stateDir, VOLUMES), ...(root ? [root] : [])];
    return paths.map((path) => unlessMissing(() => realpathSync(path)) ?? path);
  }

  /** Ends any claim on a volume that a task gets, so that no move or restore removes it. @throws VolumeError */
  async #giveToTask(name: string): Promise<void> {
    this.checkSettled(name);
    await this.claims.end(name);
    // Any other volume may have a copy on each node, and then none is newer than the others.
    if (this.#tasks().some((task) => isWanted(task) && existingVolumes(task).includes(name))) this.lastUses.note(name);
  }

  #storeOf(draft: VolumeDraft, isForTask = false) {
    const facts = { hasEngine: this.#hasEngine(), isInFolder: (name: string) => this.#folder.has(name) };
    return chooseVolumeStore(draft, facts, isForTask);
  }

  /** Whether the node has an engine. One that was seen before counts until tswarmd gets --engine-socket off. */
  #hasEngine(): boolean {
    if (!this.#client) return false;
    const seen = join(this.#stateDir, VOLUMES, ENGINE_SEEN);
    if (existsSync(seen)) return true;
    if (!existsSync(this.#client.socketPath)) return false;
    mkdirSync(join(this.#stateDir, VOLUMES), { recursive: true, mode: 0o711 });
    writeFileSync(seen, "");
    return true;
  }

  async #withEngine<Answer>(request: (engine: EngineVolumes) => Promise<Answer>): Promise<Answer> {
    try {
      return await request(this.#engine!);
    } catch (error) {
      if (!(error instanceof VolumeError) || error.problem !== "away") throw error;
      const advice = "if the engine was uninstalled, start tswarmd with --engine-socket off";
      throw new VolumeError(
        `cannot check whether the node's Docker Engine has the volume; ${error.message}; ${advice}`,
        "away",
      );
    }
  }
}

function missingVolume(name: string, where = ""): VolumeError {
  const message = `volume ${name} ${PHRASE.volumeMissing}${where}: ${missingAdvice(name)}`;
  return new VolumeError(message, "missing", { reason: "missing-volume", missing: name });
}
