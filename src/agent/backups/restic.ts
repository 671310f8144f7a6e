/** restic's commands for one repository. Every start of restic derives a key, which takes half a second, so each method starts it once if it can. */
import { randomBytes } from "node:crypto";
import { existsSync, lstatSync, mkdirSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { Readable, Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { getSystemErrorMap } from "node:util";
import type { Maker, Repository, ResticProgress } from "../../api/generated/tswarm/v1/restic.js";
import { pause } from "../../async/timeout.js";
import { faultyBackupText, unreadableBackupText } from "../../model/backups/fault-texts.js";
import {
  backendOf,
  localFolderOf,
  RESTIC_PATH,
  repositoryHostAccess,
  settingsProblem,
} from "../../model/backups/repository-settings.js";
import { hostAccessRefusal } from "../../model/privileges/host-access.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { readLines, ScriptRunner } from "../volumes/transfer/script-runner.js";
import { isProblem, ResticError, resticFailure, shownLocation } from "./restic-errors.js";
import { findKeyHint, type KeyedRun, settleKeys } from "./restic-keys.js";
import { parseMessage, type ResticCommand, type ResticMessage, runRestic } from "./restic-process.js";
import { type Confinement, DATA_PATH } from "./restic-scripts.js";
import {
  type Backup,
  backupsOf,
  faultTags,
  noteTags,
  readNotedVolumes,
  readNotes,
  readSnapshots,
  type SnapshotFacts,
  type StoredSnapshot,
  shortId,
  tagsOf,
} from "./snapshots.js";

export interface ResticHost {
  /** Identifies this node's locks. */
  readonly nodeId: string;
  /** A private folder for restic's cache and temporary files, both encrypted. It is created, and the caller removes it. */
  readonly folder: string;
  /** A folder with a short path, for the files of units; undefined when the caller is not a sandboxed unit. */
  readonly unitFolder: string | undefined;
  readonly noHostAccess?: boolean | undefined;
  /** How long restic may go without moving data; by default that depends on the command. */
  readonly stallMs?: number | undefined;
}

export interface SaveRequest {
  /** The folder to back up. */
  readonly data: string;
  /** The only files of that folder that are backed up, if not all are. The first one must exist. */
  readonly entries?: readonly string[] | undefined;
  readonly facts: SnapshotFacts;
  /** The snapshot whose files are not read again if their inodes, times and sizes are the same; undefined reads all files. */
  readonly parent: string | undefined;
  readonly onProgress?: (progress: ResticProgress) => void;
  /** Called after restic has ended. If it throws, the snapshot is removed. */
  readonly verify?: () => Promise<void>;
  /** When the data may change again, by `performance.now`. restic does not outlive that. */
  readonly endsAtMs?: number | undefined;
}

type Command = Omit<ResticCommand, "stallMs"> &
  Pick<SaveRequest, "endsAtMs"> &
  Partial<Pick<Confinement, "data" | "isBackground">> & { readonly stallMs?: number };

const STALL_MS = 120_000;
/** While a service is frozen or stopped, and while somebody waits for a list. */
const SHORT_STALL_MS = 45_000;
/** restic plans a prune without any I/O, and its listing of a local repository counts as none. */
const LONG_STALL_MS = 600_000;
/** How long a command waits for the lock of another step, such as the repair after a check. */
const LOCK_WAIT_MS = 60_000;
const LOCK_RETRY_MS = 3000;
/** The removal of a bad snapshot goes on after its step was stopped, and an agent that stops waits for it. */
const DISCARD_MS = 15_000;
/** The start of the host name in the locks of all nodes. */
const HOST_PREFIX = "tswarm-";
const MAX_KEY_LINES = 100;
const MAX_LIST_BYTES = 64 << 20;
/** The kernel limits the size of an argument to 128 KiB. */
const MAX_TAG_LENGTH = 100_000;
/** It also limits the size of all arguments. */
const MAX_NAMES_IN_NOTE = 1000;
/** The programs that restic starts, unless an option names another. */
const HELPERS: Record<string, { program: string; packageName: string; option: string }> = {
  sftp: { program: "ssh", packageName: "openssh-client", option: "sftp.command" },
  rclone: { program: "rclone", packageName: "rclone", option: "rclone.program" },
};

/** The locations of the commands of this process that take a lock, one entry for each. */
const locking: string[] = [];
/** How the id of the right key begins, by location, for the few repositories that have a stray one. */
const keyHints = new Map<string, string>();

export class Restic {
  readonly #host: ResticHost;
  readonly #repository: Repository;
  readonly #volume: string;
  readonly #scripts: ScriptRunner;

  /** @param volume empty for the cluster's state @throws ResticError when a setting is refused, or a program is not installed */
  constructor(host: ResticHost, repository: Repository, volume: string) {
    const access = host.noHostAccess ? repositoryHostAccess(repository) : undefined;
    const problem =
      settingsProblem(repository) ?? (access === undefined ? missingProgram(repository) : hostAccessRefusal(access));
    if (problem !== undefined) throw new ResticError(problem);
    this.#host = host;
    this.#repository = repository;
    this.#volume = volume;
    const name = `${host.nodeId.slice(0, 8)}-${randomBytes(4).toString("hex")}`;
    this.#scripts = new ScriptRunner({ name, unitFolder: host.unitFolder, purpose: "backup" });
  }

  /** Lists the backups, the oldest first; none for a volume that has no repository yet. @throws ResticError */
  async backups(signal: AbortSignal): Promise<readonly Backup[]> {
    try {
      return backupsOf(await this.snapshots(signal));
    } catch (error) {
      if (this.#volume !== "" && isProblem(error, "missing")) return [];
      throw error;
    }
  }

  /** Lists all of tswarm's snapshots, the oldest first. It takes no lock. @throws ResticError */
  async snapshots(signal: AbortSignal): Promise<readonly StoredSnapshot[]> {
    return this.#list(readSnapshots, signal);
  }

  /** In the cluster's repository: lists the volumes that have backups in the target, sorted. It takes no lock. @throws ResticError */
  async volumes(signal: AbortSignal): Promise<readonly string[]> {
    return this.#list(readNotedVolumes, signal);
  }

  /** In the cluster's repository: notes the volumes that are not noted yet. @throws ResticError */
  async noteVolumes(names: readonly string[], signal: AbortSignal): Promise<void> {
    const noted = new Set(await this.volumes(signal));
    const added = [...new Set(names)].filter((name) => !noted.has(name));
    while (added.length > 0) await this.#note(noteTags(added.splice(0, MAX_NAMES_IN_NOTE)), signal);
  }

  /** Writes the notes among some snapshots again. @returns the ids of those, which are no longer needed @throws ResticError */
  async renewNotes(ids: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    const notes = ids.length === 0 ? [] : (await this.#list(readNotes, signal)).filter(({ id }) => ids.includes(id));
    for (const { tags } of notes) await this.#note(tags, signal);
    return notes.map(({ id }) => id);
  }

  /** Lists the snapshots, after creating the repository if it surely does not exist. @throws ResticError */
  async openOrCreate(signal: AbortSignal): Promise<readonly StoredSnapshot[]> {
    const snapshots = await this.snapshots(signal).catch(async (error: unknown) => {
      if (!isProblem(error, "missing")) throw error;
      // It moves no data while it derives its key, which takes long on a busy host.
      await this.#run({ args: ["init"], stallMs: LONG_STALL_MS }, signal);
      return undefined;
    });
    // The script has looked into a local folder before init.
    const isKnownNew = !snapshots && localFolderOf(this.#repository.location) !== undefined;
    if (!snapshots?.length && !isKnownNew) await settleKeys(this.#keyedRun(signal), this.name);
    return snapshots ?? [];
  }

  /** Notes that a snapshot is no backup. @throws ResticError */
  async noteFaulty(id: string, signal: AbortSignal): Promise<void> {
    await this.#note(faultTags(id), signal);
  }

  /** Makes a snapshot. Files may vanish meanwhile if its kind is "live" or "prepare"; any other failure leaves no snapshot. @throws ResticError */
  async save(request: SaveRequest, signal: AbortSignal): Promise<StoredSnapshot> {
    try {
      return await this.#save(request, signal);
    } catch (error) {
      if (!isProblem(error, "damaged")) throw error;
      // A damaged index or parent would fail every backup, so that no check would ever follow one.
      await this.repair(["rebuild-index"], signal);
      return this.#save({ ...request, parent: undefined }, signal);
    }
  }

  async #save(request: SaveRequest, signal: AbortSignal): Promise<StoredSnapshot> {
    const { data, entries, facts, parent, onProgress, verify, endsAtMs } = request;
    const tags = tagsOf(facts);
    if (tags.some(({ length }) => length > MAX_TAG_LENGTH)) {
      throw new ResticError(
        `cannot back up volume ${this.#volume}, because its labels are too large to store with the backup; use fewer or shorter labels on the volume`,
      );
    }
    const time = new Date(facts.timeMs).toISOString().replace("T", " ").replace("Z", "");
    const args = [
      ...["backup", "--json", "--host=tswarm", `--time=${time}`, ...tags.map((tag) => `--tag=${tag}`)],
      ...[parent === undefined ? "--force" : `--parent=${parent}`, DATA_PATH],
    ];
    let id: string | undefined;
    const read = (output: Readable) =>
      readLines(output, (line) => {
        const { message_type: type, snapshot_id, bytes_done = 0, total_bytes = 0 } = parseMessage(line) ?? {};
        if (type === "summary" && snapshot_id) id = shortId(snapshot_id);
        if (type === "status") onProgress?.({ bytes: bytes_done, totalBytes: Math.max(facts.bytes, total_bytes) });
      });
    const isInUse = facts.kind === "live" || facts.kind === "prepare";
    const onUnreadable = (message: ResticMessage) => {
      const path = relative(DATA_PATH, message.item ?? DATA_PATH);
      const cause = causeOf(message);
      if (isInUse && hasVanished(join(data, path), cause, facts.timeMs)) return undefined;
      const what = `${JSON.stringify(path)} in volume ${this.#volume}`;
      // Before 0.17, restic names no cause when it is the parent that it cannot read.
      const mayBeParent = parent !== undefined && /^$|repository/.test(message.error?.message ?? cause ?? "");
      const text = `cannot read ${what}: ${cause === undefined ? "" : `${cause}: `}check the file`;
      return new ResticError(text, mayBeParent ? "damaged" : "other");
    };
    const isFinal = facts.kind === "stopped";
    const limits = { isBackground: !isFinal, stallMs: isFinal ? SHORT_STALL_MS : STALL_MS, endsAtMs };
    try {
      await this.#runLocking(
        { args, data: { path: data, entries, access: "ro" }, read, onUnreadable, ...limits },
        signal,
      );
      if (id === undefined) throw new ResticError(`restic has reported no snapshot in ${this.name}`);
      await verify?.();
      return { ...facts, id };
    } catch (error) {
      if (id !== undefined && facts.kind !== "prepare") await this.#discard(id, error as Error);
      throw error;
    }
  }

  /** Removes snapshots. @param prunes whether the data that no other one has goes too @throws ResticError */
  async forget(ids: readonly string[], prunes: boolean, signal: AbortSignal): Promise<void> {
    if (ids.length === 0) return;
    const args = ["forget", "--quiet", ...(prunes ? ["--prune"] : []), "--", ...ids];
    await this.#runLocking({ args, isBackground: true, stallMs: LONG_STALL_MS }, signal);
  }

  /** Runs a command that only reads, without a lock. @param command its onLine gets the lines of both outputs @throws ResticError */
  async inspect(
    { args, onLine, onRead }: Pick<Command, "args" | "onLine" | "onRead">,
    signal: AbortSignal,
  ): Promise<void> {
    const read = (output: Readable) => readLines(output, (line) => onLine?.(line));
    const limits = { isBackground: true, stallMs: LONG_STALL_MS };
    await this.#run({ args: [...args, "--no-lock"], read, onLine, onRead, ...limits }, signal);
  }

  /** Runs a command that repairs. @returns why it has failed, if it has @throws ResticError when the store cannot be reached */
  async repair(args: readonly string[], signal: AbortSignal): Promise<ResticError | undefined> {
    // It reports the damage that it comes across, which is not why it fails.
    const onLine = (line: string) => /^(removing|reindexing|adding|failed to load blob|Command ")/.test(line);
    try {
      await this.#runLocking({ args, onLine, stallMs: LONG_STALL_MS }, signal);
      return undefined;
    } catch (error) {
      if (!(error instanceof ResticError) || error.problem === "unreachable") throw error;
      return error;
    }
  }

  /** Returns the error for one of restic's lines. */
  failureOf(line: string): ResticError {
    return resticFailure(this.#repository, [line], new ResticError(`restic failed on ${this.name}`));
  }

  /** Fills an empty folder from a snapshot. It takes no lock, so it works on a full or read-only repository too. @throws ResticError */
  async restore(id: string, folder: string, signal: AbortSignal): Promise<void> {
    const args = ["restore", "--no-lock", "--target=/", "--", id];
    await this.#readBackup(id, { args, data: { path: folder, access: "rw" } }, signal);
  }

  /** Writes one file of a snapshot to a stream, and ends it. What it has written is valid only if it resolves. @throws ResticError */
  async read(id: string, file: string, to: Writable, signal: AbortSignal): Promise<void> {
    const args = ["dump", "--no-lock", "--", id, `${DATA_PATH}/${file}`];
    await this.#readBackup(id, { args, read: (output) => pipeline(output, to) }, signal);
  }

  /** The cluster for which it runs; undefined where a repository is read without a cluster. */
  get maker(): Maker | undefined {
    return this.#repository.maker;
  }

  get name(): string {
    return `repository ${shownLocation(this.#repository.location)}`;
  }

  async #list<T>(parse: (json: string) => T, signal: AbortSignal): Promise<T> {
    let json = "";
    const read = async (output: Readable) => {
      for await (const part of output.setEncoding("utf8")) {
        json += part;
        if (json.length > MAX_LIST_BYTES) throw new ResticError(`${this.name} has too many snapshots to list`);
      }
    };
    await this.#run({ args: ["snapshots", "--json", "--no-lock"], read, stallMs: SHORT_STALL_MS }, signal);
    try {
      return parse(json);
    } catch (error) {
      throw new ResticError(`cannot read the list of snapshots of ${this.name}: ${(error as Error).message}`);
    }
  }

  async #readBackup(id: string, command: Command, signal: AbortSignal): Promise<void> {
    try {
      await this.#run(command, signal);
    } catch (error) {
      if (!isProblem(error, "damaged")) throw error;
      const refusal = { kind: "unreadable-backup", backupId: id, cause: error.message } as const;
      throw Object.assign(new ResticError(unreadableBackupText(id, error.message), "damaged"), { refusal });
    }
  }

  /** Keeps tags in a snapshot of an empty folder, which works on an append-only store too. */
  async #note(tags: readonly string[], signal: AbortSignal): Promise<void> {
    const data = { path: join(this.#host.folder, "empty"), access: "ro" } as const;
    mkdirSync(data.path, { recursive: true });
    const args = ["backup", "--quiet", "--host=tswarm", "--force", ...tags.map((tag) => `--tag=${tag}`), DATA_PATH];
    await this.#runLocking({ args, data, stallMs: SHORT_STALL_MS }, signal);
  }

  async #discard(id: string, cause: Error): Promise<void> {
    const signal = AbortSignal.timeout(DISCARD_MS);
    try {
      await this.#runLocking({ args: ["forget", "--quiet", id], waitMs: 0 }, signal).catch(() =>
        this.noteFaulty(id, signal),
      );
    } catch {
      const refusal = { kind: "faulty-backup", backupId: id } as const;
      throw Object.assign(new ResticError(faultyBackupText(id, cause.message, this.name)), { refusal });
    }
  }

  /** Runs a command that takes a lock. If another lock is in its way, stale locks are removed, and that of another step is waited for. */
  async #runLocking(
    { waitMs = LOCK_WAIT_MS, ...command }: Command & { readonly waitMs?: number },
    signal: AbortSignal,
  ): Promise<void> {
    const { location } = this.#repository;
    const limitMs = performance.now() + waitMs;
    let hasUnlocked = false;
    locking.push(location);
    try {
      for (;;) {
        try {
          return await this.#run(command, signal);
        } catch (error) {
          if (!isProblem(error, "locked")) throw error;
          // restic would take the lock of another command of this node for stale.
          if (!hasUnlocked && locking.filter((one) => one === location).length === 1) {
            hasUnlocked = true;
            await this.#run({ args: ["unlock"], stallMs: SHORT_STALL_MS }, signal);
          } else if (error.message.includes(` on ${HOST_PREFIX}`) && performance.now() < limitMs) {
            await pause(LOCK_RETRY_MS, signal);
          } else throw error;
        }
      }
    } finally {
      locking.splice(locking.indexOf(location), 1);
    }
  }

  /** If restic comes across a stray key, it is started again with the right one. */
  async #run(command: Command, signal: AbortSignal): Promise<void> {
    const { location } = this.#repository;
    try {
      await this.#start(command, keyHints.get(location), signal);
    } catch (error) {
      if (!(error instanceof ResticError) || error.strayKey === undefined) throw error;
      const hint = await findKeyHint(this.#keyedRun(signal), error.strayKey);
      if (hint === undefined) throw error;
      keyHints.set(location, hint);
      await this.#start(command, hint, signal);
    }
  }

  #keyedRun(signal: AbortSignal): KeyedRun {
    return async (args, hint) => {
      const lines: string[] = [];
      const read = (output: Readable) => readLines(output, (line) => lines.length < MAX_KEY_LINES && lines.push(line));
      const command = { args, read, stallMs: SHORT_STALL_MS };
      await (hint === undefined ? this.#run(command, signal) : this.#start(command, hint, signal));
      return lines;
    };
  }

  async #start(
    { data, isBackground = false, endsAtMs, ...command }: Command,
    keyHint: string | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#repository.isReadOnly && !command.args.includes("--no-lock")) {
      throw new ResticError(`${this.name} is read-only for this cluster`);
    }
    const { nodeId, folder, noHostAccess, stallMs = command.stallMs ?? STALL_MS } = this.#host;
    for (const name of ["root", "cache", "tmp"]) mkdirSync(join(folder, name), { recursive: true, mode: 0o700 });
    const path = localFolderOf(this.#repository.location);
    const confinement: Confinement = {
      folder,
      data,
      isBackground,
      hostname: `${HOST_PREFIX}${nodeId}`,
      isTrusted: !noHostAccess,
      local: path === undefined ? undefined : { path, proof: this.#proofOf(path), creates: command.args[0] === "init" },
      refusesLinks:
        directoryOf(this.#volume) !== undefined && data?.path.startsWith(directoryOf(this.#volume)!) === true,
      judgesLocks: command.args[0] === "unlock",
      limitSeconds: endsAtMs && Math.max(1, Math.ceil((endsAtMs - performance.now()) / 1000)),
    };
    const args = keyHint === undefined ? command.args : [`--key-hint=${keyHint}`, ...command.args];
    await runRestic(this.#scripts, confinement, this.#repository, { ...command, args, stallMs }, signal);
  }

  /** Returns a path that exists only if the target is mounted. An unmounted share would look like a new target. */
  #proofOf(path: string): string {
    return this.#volume === "" ? dirname(path) : join(dirname(path), "cluster/config");
  }
}

function missingProgram({ location, options }: Repository): string | undefined {
  const helper = HELPERS[backendOf(location)];
  const needed = [
    { program: "restic", packageName: "restic" },
    ...(helper && !(helper.option in options) ? [helper] : []),
  ];
  const missing = needed.find(({ program }) => !RESTIC_PATH.split(":").some((path) => existsSync(join(path, program))));
  return missing && `${missing.program} is not installed; install the package ${missing.packageName} on this node`;
}

function causeOf({ error }: ResticMessage): string | undefined {
  if (typeof error?.Err === "number") return getSystemErrorMap().get(-error.Err)?.[1];
  return error?.message?.split(": ").at(-1);
}

/** Whether an entry was removed or replaced while restic read its folder. Without a cause, the entry itself has to show it. */
function hasVanished(path: string, cause: string | undefined, sinceMs: number): boolean {
  if (cause !== undefined) return /no such file|not a directory|changed type|too many .*symbolic links/.test(cause);
  try {
    return lstatSync(path).ctimeMs >= sinceMs - 1000;
  } catch (error) {
    return ["ENOENT", "ENOTDIR"].includes((error as NodeJS.ErrnoException).code ?? "");
  }
}
