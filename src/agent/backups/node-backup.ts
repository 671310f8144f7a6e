/** Carries out the steps of one backup on its node. None needs an earlier one, so it survives an agent's restart. */

import { existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, renameSync, statSync } from "node:fs";
import { rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type {
  ResticStepRequest_Dump as Dump,
  ResticStepRequest_Open as Open,
  ResticStepRequest_Prune as Prune,
  Repository,
  ResticProgress,
  ResticStepRequest,
  ResticStepResponse,
  Snapshot,
} from "../../api/generated/tswarm/v1/restic.js";
import { timestampMs } from "../../api/time.js";
import { BACKUP_LABEL } from "../../model/backups/labels.js";
import { removableBackups, rivalText } from "../../model/backups/makers.js";
import { hasEnded } from "../../model/task-states.js";
import { withSideFiles } from "../../model/volumes/side-files.js";
import { usesVolume } from "../../model/volumes/volume-use.js";
import type { TaskController } from "../runtime/contract.js";
import { quote } from "../shell.js";
import { type Volume, VolumeError } from "../volumes/contract.js";
import { TASK_VOLUMES } from "../volumes/node-volumes.js";
import { checkUnused, notPlainReason } from "../volumes/plain-volume.js";
import {
  CHANGED,
  enterData,
  finalManifestScript,
  liveManifestScript,
  SENT,
  SETTLED,
  unchangedScript,
} from "../volumes/transfer/manifest-scripts.js";
import { ownLabels } from "../volumes/transfer/move-marks.js";
import { ScriptRunner } from "../volumes/transfer/script-runner.js";
import type { TransferNode } from "../volumes/transfer/transfer-context.js";
import { checkSpace } from "../volumes/transfer/transfer-target.js";
import { copyDatabase } from "./database-copy.js";
import { writeDump } from "./dump-file.js";
import { type FreezingNode, type Frozen, type GroupFreeze, NeedsStopError } from "./group-freeze.js";
import { findDatabase } from "./mounted-databases.js";
import { hasOutsideJournal } from "./outside-journals.js";
import { Restic, type SaveRequest } from "./restic.js";
import { RepositoryCheck, type RepositoryDamage } from "./restic-check.js";
import { isProblem, ResticError } from "./restic-errors.js";
import {
  backupsOf,
  DUMP_FILE,
  expiredSnapshots,
  type SnapshotKind,
  STATE_FILE,
  type StoredSnapshot,
} from "./snapshots.js";
import { type CollectImages, saveWithImages } from "./state-images.js";
import { uncoveredData } from "./uncovered-data.js";

export interface BackupNode extends Omit<TransferNode, "identity" | "network" | "fetchImages">, FreezingNode {
  readonly nodeName: string;
  readonly controller: (taskId: string) => TaskController | undefined;
  readonly clusterId?: string | undefined;
  /** Writes the state of this node's manager to a file. @throws Error with one line */
  readonly writeState?: ((path: string, signal: AbortSignal) => Promise<void>) | undefined;
  readonly collectImages?: CollectImages;
}

export type BackupStep = Exclude<NonNullable<ResticStepRequest["step"]>, { $case: "end" }>;

export type BackupStepResult = Partial<Pick<ResticStepResponse, "damage" | "volumes" | "needsStop">> & {
  /** The backups that the step has made or listed. */
  readonly snapshots?: readonly Snapshot[];
};

const MAX_WARNINGS = 20;
/** The limit on first passes that one prune removes: they pile up in an append-only store, where each try is slow. */
const MAX_PASSES_REMOVED = 50;
/** A prune locks the repository and rewrites its index, so not every backup that follows a change has one. */
const CHANGES_PER_PRUNE = 10;

/** Returns the folder in which all runs of a node work. It is emptied when the agent starts. */
export function backupsFolder(stateDir: string): string {
  return join(stateDir, TASK_VOLUMES, "backups");
}

export class NodeBackup {
  /** That of the step that runs. */
  progress: ResticProgress = { bytes: 0, totalBytes: 0 };
  /** Those of all steps so far, one line each. */
  readonly warnings = new Set<string>();
  readonly #node: BackupNode;
  readonly #key: string;
  readonly #name: string;
  readonly #unitFolder: string | undefined;
  readonly #scripts: ScriptRunner;
  #folder: string | undefined;
  /** What the repository had when it was opened, the oldest first. */
  #found: readonly StoredSnapshot[] | undefined;
  readonly #made: StoredSnapshot[] = [];
  #damagedIds: readonly string[] = [];
  /** What this run's check has found. */
  #checked: RepositoryDamage | undefined;

  /** @param key identifies the run in names of units @param volume empty for the cluster's state */
  constructor(node: BackupNode, key: string, volume: string) {
    this.#node = node;
    this.#key = key;
    this.#name = volume;
    this.#unitFolder = node.isUnit ? join(node.runDir, "backups") : undefined;
    const name = `${node.nodeId.slice(0, 8)}-${key}`;
    this.#scripts = new ScriptRunner({ name, unitFolder: this.#unitFolder, purpose: "backup" });
  }

  /** @param freeze that of a final pass whose tasks still run @throws Error with one line */
  async perform(
    step: BackupStep,
    repository: Repository,
    damagedIds: readonly string[],
    signal: AbortSignal,
    freeze?: GroupFreeze,
  ): Promise<BackupStepResult> {
    const { nodeId, noHostAccess } = this.#node;
    const host = { nodeId, noHostAccess, folder: this.#ownFolder, unitFolder: this.#unitFolder };
    const restic = new Restic(host, repository, this.#name);
    this.progress = { bytes: 0, totalBytes: 0 };
    this.#damagedIds = damagedIds;
    if (step.$case === "prepare" || (step.$case === "copy" && step.value.isLive)) {
      const stops = step.$case === "prepare" && !step.value.freezes;
      for (const line of await uncoveredData(this.#node, this.#name, stops)) this.#warn(line);
    }
    switch (step.$case) {
      case "open":
        await this.#open(restic, step.value, signal);
        return {};
      case "prepare": {
        const snapshots = await this.#prepare(restic, signal);
        if (step.value.freezes) return { snapshots };
        for (const line of (await this.#node.volumes.guards?.guardUsers(this.#key, this.#name)) ?? []) this.#warn(line);
        return { snapshots };
      }
      case "copy":
        if (freeze) return this.#copyFrozen(restic, freeze, signal);
        return {
          snapshots: await (step.value.isLive
            ? this.#copyLive(restic, signal)
            : this.#copyExactly(restic, { wasKilled: step.value.wasKilled }, signal)),
        };
      case "dump":
        return { snapshots: await this.#dump(restic, step.value, signal) };
      case "copyState":
        return { snapshots: await this.#copyState(restic, step.value.followsChange ? "change" : "dump", signal) };
      case "prune":
        await this.#prune(restic, step.value, signal);
        return {};
      case "check": {
        const uncached = new Restic({ ...host, folder: join(host.folder, "check") }, repository, this.#name);
        this.#checked = await new RepositoryCheck(uncached, this.#onProgress, signal).run(step.value);
        return { damage: this.#checked?.damage };
      }
      case "list":
        return { snapshots: await restic.backups(signal) };
      case "noteVolumes":
        await restic.noteVolumes(step.value.names, signal);
        return {};
      case "listVolumes":
        return { volumes: [...(await restic.volumes(signal))] };
    }
  }

  async removeFolder(): Promise<void> {
    if (this.#folder !== undefined) await rm(this.#folder, { recursive: true, force: true });
  }

  readonly #onProgress = (progress: ResticProgress) => {
    this.progress = progress;
  };

  #warn(line: string): void {
    if (this.warnings.size < MAX_WARNINGS) this.warnings.add(line);
  }

  get #ownFolder(): string {
    if (this.#folder === undefined) {
      const parent = backupsFolder(this.#node.stateDir);
      mkdirSync(parent, { recursive: true, mode: 0o700 });
      this.#folder = mkdtempSync(join(parent, "run-"));
    }
    return this.#folder;
  }

  async #open(restic: Restic, { creates, faultyIds }: Open, signal: AbortSignal): Promise<void> {
    if (this.#name !== "") await this.#volume();
    const explain = (error: unknown): never => {
      if (!isProblem(error, "missing")) throw error;
      const command = `tsctl backup create --new-repository ${this.#name || "--cluster"}`;
      throw new ResticError(
        `${error.message}; if the repository's backups are gone for good, start an empty repository; to do so, run "${command}"`,
        "missing",
      );
    };
    const found = await (creates ? restic.openOrCreate(signal) : restic.snapshots(signal).catch(explain));
    const faulty = found.filter(({ id, kind }) => kind !== "prepare" && faultyIds.includes(id));
    for (const { id } of faulty) await restic.noteFaulty(id, signal);
    this.#found = faulty.length > 0 ? await restic.snapshots(signal) : found;
  }

  /** @returns the finished backup, if the tasks must not be stopped for it */
  async #prepare(restic: Restic, signal: AbortSignal): Promise<readonly Snapshot[]> {
    const volume = await this.#volume();
    const references = await this.#node.volumes.references(this.#name);
    const foreign = references.filter(({ taskId, isRunning }) => taskId === undefined && isRunning);
    if (foreign.length > 0) {
      const what = `containers that are not tasks of the cluster (${foreign.map(({ name }) => name).join(", ")})`;
      throw new VolumeError(
        `volume ${this.#name} is used by ${what}; stop these containers, or allow a live copy with the label ${BACKUP_LABEL.live}=true`,
        "used",
      );
    }
    const ofDatabase = await this.#copyDatabase(restic, volume, signal);
    if (ofDatabase) return ofDatabase;
    await this.#firstPass(restic, signal);
    return [];
  }

  async #firstPass(restic: Restic, signal: AbortSignal): Promise<void> {
    const volume = await this.#volume();
    const folder = this.#ownFolder;
    await this.#listFiles(liveManifestScript({ ...dataOf(volume), folder }), signal);
    const parent = await this.#newest(restic, ["stopped"], signal);
    await this.#save(restic, "prepare", { ...dataOf(volume), parent, bytes: 0, labels: {} }, signal);
    renameSync(join(folder, SETTLED), join(folder, SENT));
  }

  /**
   * Backs up a database whose log is in its container. @returns undefined for other data
   */
  async #copyDatabase(restic: Restic, volume: Volume, signal: AbortSignal): Promise<readonly Snapshot[] | undefined> {
    const database = await findDatabase(this.#node, volume);
    if (!database?.archives) {
      await this.#node.completeDatabases?.(volume.mountpoint);
      return undefined;
    }
    const data = join(this.#ownFolder, "data");
    const copy = join(data, basename(database.path));
    mkdirSync(data, { recursive: true });
    try {
      await checkSpace(this.#name, { ...volume, mountpoint: data }, statSync(database.path).size);
      await copyDatabase(database, copy, join(this.#ownFolder, "log"), signal);
      const others = volume.isFile ? [] : readdirSync(volume.mountpoint).filter((name) => name !== basename(copy));
      const alike = (from: string, to: string) =>
        ["chown", "chmod"].map((command) => `${command} --reference=${quote(from)} ${quote(to)}`);
      const text = [
        ...others.map((name) => `cp -a ${quote(join(volume.mountpoint, name))} ${quote(data)}`),
        ...alike(database.path, copy),
        ...(volume.isFile ? [] : alike(volume.mountpoint, data)),
      ].join("\n");
      const bytes = statSync(copy).size;
      await this.#scripts.check(`copy volume ${this.#name}`, { text, isPrivileged: true }, signal);
      return await this.#save(restic, "live", { data, bytes, ...factsOf(volume), parent: undefined }, signal);
    } finally {
      await rm(data, { recursive: true, force: true });
    }
  }

  async #copyLive(restic: Restic, signal: AbortSignal): Promise<readonly Snapshot[]> {
    const volume = await this.#volume();
    const ofDatabase = await this.#copyDatabase(restic, volume, signal);
    if (ofDatabase) return ofDatabase;
    const parent = await this.#newest(restic, ["stopped", "live"], signal);
    return this.#save(restic, "live", { ...(await this.#measure(volume, signal)), parent }, signal);
  }

  /** An agent that has restarted repeats the first pass, so that the writers do not wait for all of the reading. */
  async #copyFrozen(restic: Restic, freeze: GroupFreeze, signal: AbortSignal): Promise<BackupStepResult> {
    const isUsed = this.#node.tasks().some((task) => !hasEnded(task) && usesVolume(task, this.#name));
    if (isUsed && !this.#made.some(({ kind }) => kind === "prepare")) await this.#firstPass(restic, signal);
    await this.#earlier(restic, signal);
    const volume = await this.#volume();
    const isWhole = async (writers: readonly Task[]) => !(await hasOutsideJournal(this.#node, writers, volume));
    try {
      const frozen = await freeze.join(this.#name, isWhole, signal);
      return { snapshots: await this.#copyExactly(restic, { frozen }, frozen.signal) };
    } catch (error) {
      if (error instanceof NeedsStopError) return { needsStop: true };
      throw error;
    }
  }

  /**
   * restic does not read a file whose inode, times and size are those in the parent snapshot. That is exact for a parent that was made at rest,
   * and for this run's first pass once the files that may have changed since have a new change time. No other snapshot is a parent.
   */
  async #copyExactly(
    restic: Restic,
    { wasKilled, frozen }: { readonly wasKilled?: boolean | undefined; readonly frozen?: Frozen },
    signal: AbortSignal,
  ): Promise<readonly Snapshot[]> {
    const volume = await this.#volume();
    if (!frozen) await this.#checkUnused();
    await this.#node.completeDatabases?.(volume.mountpoint);
    const wasFrozen = frozen?.hasWriters || undefined;
    const place = { ...dataOf(volume), folder: this.#ownFolder };
    const prepared = this.#made.findLast(({ kind }) => kind === "prepare");
    const isMarked = prepared !== undefined && (await this.#markChanges(volume, signal));
    const parent = isMarked ? prepared.id : await this.#newest(restic, ["stopped"], signal);
    // A mapped page that stays dirty takes later writes without a new change time, so the next backup would miss them.
    if (wasFrozen && !isMarked) await this.#listFiles(`sync -f ${quote(place.data)}`, signal);
    const [content] = await Promise.all([
      this.#measure(volume, signal),
      this.#listFiles(finalManifestScript(place), signal),
    ]);
    const verify = async () => {
      await this.#scripts.check(`back up volume ${this.#name} exactly`, { text: unchangedScript(place) }, signal);
      await this.#volume();
      await (frozen ? frozen.check() : this.#checkUnused());
      // Only the changed files can have such pages. Marking them again is faster than writing them out.
      if (wasFrozen && isMarked && !(await this.#touchChanged(place.data, signal)))
        await this.#listFiles(`sync -f ${quote(place.data)}`, signal);
    };
    const facts = { ...content, wasKilled, wasFrozen };
    return this.#save(restic, "stopped", { ...facts, parent, verify, endsAtMs: frozen?.endsAtMs }, signal);
  }

  /** Sets the access time, and with it the change time, of the files that had not settled before the first pass. @returns whether all have one */
  async #markChanges(volume: Volume, signal: AbortSignal): Promise<boolean> {
    const { data, entries } = dataOf(volume);
    const folder = this.#ownFolder;
    if (!existsSync(join(folder, SENT))) return false;
    await this.#listFiles(finalManifestScript({ data, entries, folder }), signal);
    return this.#touchChanged(data, signal);
  }

  async #touchChanged(data: string, signal: AbortSignal): Promise<boolean> {
    const list = join(this.#ownFolder, CHANGED);
    if (statSync(list).size === 0) return true;
    const text = `cd ${quote(data)}\nxargs -0 touch -a -c -h -- <${quote(list)}`;
    return (await this.#scripts.run({ text, isPrivileged: true }, signal)) === 0;
  }

  async #dump(restic: Restic, { taskId, command }: Dump, signal: AbortSignal): Promise<readonly Snapshot[]> {
    const volume = await this.#volume();
    const task = this.#node.controller(taskId);
    if (!task) throw new Error(`cannot run the dump command: task ${taskId} is not on this node`);
    if (command.length === 0) throw new Error("the dump command is empty");
    const onBytes = (bytes: number) => {
      this.progress = { bytes, totalBytes: 0 };
    };
    const onWarning = (line: string) => this.#warn(line);
    const write = (path: string) => writeDump({ task, command, path, onBytes, onWarning }, signal);
    return this.#saveFile(restic, { kind: "dump", name: DUMP_FILE, ...factsOf(volume), write }, signal);
  }

  async #copyState(restic: Restic, kind: SnapshotKind, signal: AbortSignal): Promise<readonly Snapshot[]> {
    const { writeState, clusterId } = this.#node;
    if (!writeState) throw new Error("this node cannot back up the cluster's state: it is not a manager");
    const write = (path: string) => writeState(path, signal);
    const labels: Record<string, string> = clusterId ? { cluster: clusterId } : {};
    return this.#saveFile(restic, { kind, name: STATE_FILE, labels, write }, signal);
  }

  async #prune(restic: Restic, { retention, keepsBefore, removesDamaged }: Prune, signal: AbortSignal): Promise<void> {
    const { damage, otherIds = [] } = this.#checked ?? {};
    if (damage?.remedy) {
      if (removesDamaged)
        throw new Error(`no backup was removed, because the damaged backups may be repairable; ${damage.remedy}`);
      return;
    }
    // This run's backup counts as the newest, even if the node's clock is behind.
    const all = [...(await this.#earlier(restic, signal)), ...this.#made];
    const { own: snapshots, rival } = removableBackups(all, restic.maker, removesDamaged ? Infinity : Date.now());
    if (rival && retention) this.#warn(rivalText(rival));
    const expired = expiredSnapshots(snapshots, retention, timestampMs(keepsBefore), this.#damagedIds, Date.now());
    if (this.#made.some(({ kind }) => kind === "change") && expired.length < CHANGES_PER_PRUNE) return;
    const isUnwanted = ({ id }: StoredSnapshot) => removesDamaged && this.#damagedIds.includes(id);
    const backups = snapshots.filter((one) => one.kind !== "prepare" && (expired.includes(one) || isUnwanted(one)));
    const passes = expired.filter(({ kind }) => kind === "prepare").slice(-MAX_PASSES_REMOVED);
    const ids = [...backups, ...passes].map(({ id }) => id);
    ids.push(...(await restic.renewNotes(otherIds, signal)));
    // restic refuses to prune while a snapshot lacks data.
    const left = [...this.#damagedIds, ...otherIds].filter((id) => !ids.includes(id));
    try {
      await restic.forget(ids, left.length === 0, signal);
    } catch (error) {
      if (!isProblem(error, "append-only") || removesDamaged) throw error;
      const remedy = "set keep=all, and remove old backups on the storage server itself";
      if (backups.length > 0) this.#warn(`old backups are not removed, because ${error.message}; ${remedy}`);
      return;
    }
    const foreign = left.filter((id) => !snapshots.some((one) => one.id === id));
    if (foreign.length > 0) {
      const text = `no space is freed in ${restic.name} until these damaged snapshots are removed by hand: ${foreign.slice(0, 10).join(" ")}`;
      if (removesDamaged) throw new Error(text);
      this.#warn(text);
    } else if (left.length > 0 && backups.length > 0) {
      const remedy = 'to remove the damaged backups now, run "tsctl backup verify --remove-damaged"';
      this.#warn(
        `no space is freed in ${restic.name}, because some of its backups are damaged; the space is freed when the damaged backups expire; ${remedy}`,
      );
    }
  }

  async #saveFile(restic: Restic, { kind, name, labels, file, write }: OneFile, signal: AbortSignal) {
    const data = join(this.#ownFolder, "data");
    await this.#earlier(restic, signal);
    const timeMs = Date.now();
    mkdirSync(data, { recursive: true });
    try {
      await write(join(data, name));
      const bytes = statSync(join(data, name)).size;
      // The size is that of the file alone, because sizes are compared to find lost data.
      const save = (more = {}) =>
        this.#save(
          restic,
          kind,
          { data, bytes, file, labels: { ...labels, ...more }, parent: undefined },
          signal,
          timeMs,
        );
      const collect = name === STATE_FILE && this.#node.collectImages;
      return await (collect
        ? saveWithImages({ data, collect, save, warn: (line) => this.#warn(line) }, signal)
        : save());
    } finally {
      await rm(data, { recursive: true, force: true });
    }
  }

  async #save(restic: Restic, kind: SnapshotKind, content: Content, signal: AbortSignal, timeMs = Date.now()) {
    const { bytes, labels, file, wasKilled, wasFrozen, ...request } = content;
    const { nodeName } = this.#node;
    const facts = { kind, timeMs, bytes, labels, file, wasKilled, wasFrozen, maker: restic.maker, nodeName };
    const snapshot = await restic.save({ ...request, facts, onProgress: this.#onProgress }, signal);
    this.#made.push(snapshot);
    if (bytes > 0) this.progress = { bytes, totalBytes: bytes };
    return backupsOf([snapshot]);
  }

  async #earlier(restic: Restic, signal: AbortSignal): Promise<readonly StoredSnapshot[]> {
    this.#found ??= await restic.snapshots(signal);
    return this.#found;
  }

  async #newest(restic: Restic, kinds: readonly SnapshotKind[], signal: AbortSignal): Promise<string | undefined> {
    const earlier = await this.#earlier(restic, signal);
    return earlier.findLast(({ id, kind }) => kinds.includes(kind) && !this.#damagedIds.includes(id))?.id;
  }

  async #listFiles(text: string, signal: AbortSignal): Promise<void> {
    await this.#scripts.check(`list the files of volume ${this.#name}`, { text }, signal);
  }

  async #measure(volume: Volume, signal: AbortSignal): Promise<Omit<Content, "parent">> {
    // A file with several names takes its space once.
    const sum = `awk '$2 == 1 || !seen[$3]++ { sum += $1 } END { printf "%.0f\\n", sum }'`;
    const text = `${enterData(dataOf(volume))}\nfind "$@" -type f -printf '%s %n %D:%i\\n' 2>/dev/null | ${sum} >&2`;
    const bytes = Number(await this.#scripts.check(`measure volume ${this.#name}`, { text }, signal));
    return { ...dataOf(volume), bytes, ...factsOf(volume) };
  }

  /** Returns the volume, if it is a plain folder or a file of the host. @throws VolumeError */
  async #volume(): Promise<Volume> {
    const { volumes, problem } = await this.#node.volumes.list(this.#name);
    if (problem !== undefined) throw new VolumeError(problem, "away");
    const [volume] = volumes;
    if (!volume) throw new VolumeError(`volume ${this.#name} is missing on this node`, "missing");
    const why = notPlainReason(volume);
    if (why !== undefined) throw new VolumeError(`volume ${this.#name} cannot be backed up: ${why}`, "refused");
    return volume;
  }

  async #checkUnused(): Promise<void> {
    const { volumes, tasks } = this.#node;
    checkUnused(this.#name, await volumes.references(this.#name), tasks());
  }
}

/** The backup of a single file is a folder with that file and its side files. */
function dataOf({ mountpoint, isFile }: Volume): Pick<SaveRequest, "data" | "entries"> {
  return isFile ? { data: dirname(mountpoint), entries: withSideFiles(basename(mountpoint)) } : { data: mountpoint };
}

function factsOf(volume: Volume): Pick<StoredSnapshot, "labels" | "file"> {
  const labels = ownLabels(volume);
  if (!volume.isFile) return { labels };
  const { uid, gid, mode } = lstatSync(volume.mountpoint);
  return { labels, file: { name: basename(volume.mountpoint), uid, gid, mode: mode & 0o777 } };
}

type Content = Pick<SaveRequest, "data" | "entries" | "parent" | "verify" | "endsAtMs"> &
  Pick<StoredSnapshot, "bytes" | "labels" | "file" | "wasKilled" | "wasFrozen">;

interface OneFile extends Pick<StoredSnapshot, "kind" | "labels" | "file"> {
  readonly name: string;
  readonly write: (path: string) => Promise<unknown>;
}
