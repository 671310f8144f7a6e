/**
 * Shows directories of the host as volumes. The node records those that the cluster uses, and nothing in the directories themselves. An empty directory is
 * a volume only if it is the very one that was recorded: any other may be the mount point of a missing disk, or have been made on a new host.
 * A single file is a volume too, together with its side files.
 */
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { lstat, opendir, realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { getOrAdd } from "../../async/get-or-add.js";
import { within } from "../../async/timeout.js";
import { ignoreMissing, readIfExists, unlessMissing } from "../../host/missing-file.js";
import { hostAccessRefusal } from "../../model/privileges/host-access.js";
import { jsonOf } from "../../model/text/decode.js";
import { SIDE_SUFFIXES, withSideFiles } from "../../model/volumes/side-files.js";
import { directoryOf, overlaps, systemPathReason } from "../../model/volumes/volume-directories.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { quote, syncFoldersLine } from "../shell.js";
import { LOCAL_DRIVER, noSuchVolume, type Volume, VolumeError } from "./contract.js";

export interface DirectoryOptions {
  /** Has a file for each recorded directory; it is created on first use. */
  readonly records: string;
  readonly noHostAccess: boolean;
  /** Returns the directories of tswarm and of the engine. @throws VolumeError */
  reserved(): Promise<readonly string[]>;
  /** Names the running tasks that mount a directory. */
  users(name: string): readonly string[];
}

/** Runs a script with all of root's rights, which the agent lacks under systemd. @throws VolumeError */
export type RunScript = (text: string) => Promise<unknown>;

interface Identity {
  readonly inode: string;
  /** A new directory often gets the inode of one that was just removed. */
  readonly createdMs: number;
}

interface Facts extends Identity {
  readonly labels: Volume["labels"];
}

interface Found extends Identity {
  /** Never set for a file, which cannot be the mount point of a missing disk. */
  readonly isEmpty: boolean;
  readonly isFile: boolean;
}

/** How long a file system may take to answer. The leader waits a little longer for the node. */
const LOOK_LIMIT_MS = 3000;

export class DirectoryVolumes {
  readonly #options: DirectoryOptions;
  /** A file system that hangs blocks one of the agent's threads, however often it is asked. */
  readonly #looks = new Map<string, Promise<Found | undefined>>();

  constructor(options: DirectoryOptions) {
    this.#options = options;
  }

  /** The names of the recorded directories. */
  get names(): readonly string[] {
    return unlessMissing(() => readdirSync(this.#options.records).filter((name) => directoryOf(name))) ?? [];
  }

  /**
   * Looks for a directory, recorded or not.
   * @param keeps whether to record it, if it is a volume
   * @returns "vacant" for an empty directory that is no volume @throws VolumeError: "refused", "away"
   */
  async find(name: string, keeps = false): Promise<Volume | "vacant" | undefined> {
    const found = await this.#look(name);
    if (!found) return undefined;
    const facts = this.#facts(name);
    const users = this.#options.users(name);
    const isKnown = facts ? facts.inode === found.inode && facts.createdMs === found.createdMs : users.length > 0;
    if (found.isEmpty && !isKnown) return "vacant";
    const labels = facts?.inode === found.inode ? facts.labels : {};
    if (keeps) this.#record(name, found, labels);
    const mountpoint = directoryOf(name)!;
    const volume = { name, driver: LOCAL_DRIVER, options: {}, labels, mountpoint, createdMs: found.createdMs, users };
    return found.isFile ? { ...volume, isFile: true } : volume;
  }

  /** Records a directory that a task is about to get. @throws VolumeError */
  async use(name: string): Promise<void> {
    const found = await this.#look(name);
    if (!found) {
      throw new VolumeError(`${directoryOf(name)} does not exist on this node; create it on the node`, "missing");
    }
    const facts = this.#facts(name);
    this.#record(name, found, facts?.inode === found.inode ? facts.labels : {});
  }

  /** Takes a directory off the list. Its files stay. @throws VolumeError: "missing" */
  forget(name: string): void {
    if (!existsSync(join(this.#options.records, name))) throw noSuchVolume(name);
    rmSync(join(this.#options.records, name));
  }

  /** Makes a directory that does not exist, and those above it. @throws VolumeError */
  async make(name: string, labels: Volume["labels"], run: RunScript): Promise<Volume> {
    await this.#look(name);
    const path = directoryOf(name)!;
    await run(`umask 022; mkdir -p -- ${quote(dirname(path))}\n${inParent(path, `mkdir -m 700 -- ${entry(path)}`)}`);
    this.#record(name, await this.#existing(name), labels);
    return (await this.find(name)) as Volume;
  }

  /**
   * Renames a directory within its parent, atomically. It replaces at most an empty directory. The labels are recorded first, and hold only for its
   * inode, so that no crash gives them to another directory.
   * @throws VolumeError
   */
  async rename(from: string, to: string, labels: Volume["labels"], run: RunScript): Promise<void> {
    const source = directoryOf(from)!;
    const target = directoryOf(to);
    if (target === undefined || dirname(target) !== dirname(source)) {
      throw new VolumeError(`volume ${to} is no directory beside ${source}`, "refused");
    }
    const found = await this.#existing(from);
    this.#record(to, found, labels);
    const move = found.isFile ? fileMove : (one: string, other: string) => `mv -T -- ${quote(one)} ${quote(other)}`;
    await run(inParent(source, move(basename(source), basename(target))));
    rmSync(join(this.#options.records, from), { force: true });
  }

  /**
   * Takes a file out of a directory that {@link make} has made, and makes it a volume beside that directory.
   * @param file its name in the directory
   * @throws VolumeError
   */
  async takeOut(from: Volume, file: string, to: string, run: RunScript): Promise<void> {
    const source = join(from.mountpoint, file);
    const found = await inspect(source);
    if (!found?.isFile) throw new VolumeError(`the backup has no file ${file}`, "refused");
    const target = directoryOf(to)!;
    this.#record(to, found, from.labels);
    await run(inParent(target, fileMove(join(basename(from.mountpoint), file), basename(target))));
  }

  /** Renames side files whose database is gone, because SQLite would apply them to any other. @throws VolumeError */
  async putSideFilesAside(name: string, to: string, run: RunScript): Promise<void> {
    const path = directoryOf(name)!;
    await run(inParent(path, sideMoves(basename(path), basename(directoryOf(to)!))));
  }

  /** Deletes what {@link make} or {@link takeOut} has made. @throws VolumeError */
  async erase(name: string, run: RunScript): Promise<void> {
    const path = directoryOf(name)!;
    const paths = (await this.#look(name))?.isFile ? withSideFiles(path).toReversed() : [path];
    await run(inParent(path, `rm -rf --one-file-system -- ${paths.map(entry).join(" ")}`));
    this.forget(name);
  }

  async #existing(name: string): Promise<Found> {
    const found = await this.#look(name);
    if (!found) throw noSuchVolume(name);
    return found;
  }

  async #look(name: string): Promise<Found | undefined> {
    const path = directoryOf(name)!;
    if (this.#options.noHostAccess) throw new VolumeError(hostAccessRefusal("directories of the host"), "refused");
    const reserved = (await this.#options.reserved()).find((one) => overlaps(one, path));
    const why = systemPathReason(path) ?? (reserved && `overlaps ${reserved}, which belongs to tswarm or the engine`);
    if (why !== undefined) throw new VolumeError(`${path} ${why}, and cannot be a volume`, "refused");
    const look = getOrAdd(this.#looks, name, () => inspect(path).finally(() => this.#looks.delete(name)));
    const answer = await within(LOOK_LIMIT_MS, Promise.all([look])).catch((error: Error) => {
      throw error instanceof VolumeError ? error : new VolumeError(`cannot read ${path}: ${error.message}`, "away");
    });
    if (!answer) throw new VolumeError(`the file system of ${path} does not answer`, "away");
    return answer[0];
  }

  #facts(name: string): Facts | undefined {
    return jsonOf(readIfExists(join(this.#options.records, name)) ?? "") as Facts | undefined;
  }

  #record(name: string, { inode, createdMs }: Identity, labels: Volume["labels"]): void {
    const { records } = this.#options;
    const facts: Facts = { inode, createdMs, labels };
    if (isDeepStrictEqual(this.#facts(name), facts)) return;
    mkdirSync(records, { recursive: true, mode: 0o711 });
    replaceFileSync(join(records, name), JSON.stringify(facts), { temporary: join(records, ".new") });
  }
}

/** A task that mounts a directory above could make a link that leads anywhere, so no part of the path may be one. @throws VolumeError */
async function inspect(path: string): Promise<Found | undefined> {
  const stats = await lstat(path, { bigint: true }).catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOTDIR" ? undefined : ignoreMissing(error),
  );
  for (let part = path; part !== "/"; part = dirname(part)) {
    const found = await lstat(part).catch(() => undefined);
    if (!found || found.isDirectory() || (part === path && found.isFile())) continue;
    const target = found.isSymbolicLink() && (await realpath(part).catch(() => "a missing path"));
    const kind = target && (await lstat(target).catch(() => undefined))?.isFile() ? "file" : "directory";
    const other = part === path ? "is neither a directory nor a regular file" : "is not a directory";
    const why = target ? `is a link to ${target}; mount the ${kind} by its real path` : other;
    throw new VolumeError(`${part} ${why}`, "refused");
  }
  if (!stats) return undefined;
  const isFile = stats.isFile();
  const identity = { inode: String(stats.ino), createdMs: Number(stats.birthtimeMs) };
  return { ...identity, isFile, isEmpty: !isFile && (await isEmpty(path)) };
}

/** A new file system has lost+found. */
async function isEmpty(path: string): Promise<boolean> {
  for await (const { name } of await opendir(path)) if (name !== "lost+found") return false;
  return true;
}

/** Returns a script that runs a command in the parent of a path, unless a link has been put into that since it was checked. */
function inParent(path: string, command: string): string {
  const parent = quote(dirname(path));
  const check = `[ "$(pwd -P)" = ${parent} ] || { echo ${parent} has a symbolic link in its path >&2; exit 1; }`;
  return [`cd -P ${parent}`, check, command, syncFoldersLine(".")].join("\n");
}

/** Returns commands that rename a file and its side files. An engine may have made an empty directory in its place. */
function fileMove(from: string, to: string): string {
  const [source, target] = [quote(`./${from}`), quote(`./${to}`)];
  return [`[ ! -d ${target} ] || rmdir ${target}`, `mv -T ${source} ${target}`, sideMoves(from, to)].join("\n");
}

function sideMoves(from: string, to: string): string {
  const moves = SIDE_SUFFIXES.map((suffix) => {
    const [source, target] = [quote(`./${from}${suffix}`), quote(`./${to}${suffix}`)];
    return `[ ! -f ${source} ] || { [ ! -d ${target} ] || rmdir ${target}; mv -T ${source} ${target}; }`;
  });
  return moves.join("\n");
}

function entry(path: string): string {
  return quote(basename(path));
}
