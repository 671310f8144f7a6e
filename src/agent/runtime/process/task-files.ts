/**
 * The files of one task: those that its supervisor reads and writes in <runDir>/tasks/<task id>, and its output in <stateDir>/tasks/<task
 * id>. The two folders may be the same.
 *
 * Files in memory are read and written synchronously: they are small and few, and going through another thread costs many times the work
 * itself.
 */

import { lstatSync, mkdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { mkdir, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { mkfifo } from "../../../../native-bindings/libc.js";
import type { SystemCallError } from "../../../../native-bindings/system-call-error.js";
import { bootTimeMs } from "../../../host/boot-time.js";
import { ignoreMissing, readIfExists, unlessMissing } from "../../../host/missing-file.js";
import { replaceStateFileSync } from "../../state-file.js";
import { TaskError } from "../contract.js";
import type { ProcessIdentity } from "./process-identity.js";
import { STOPPED, startGuard, UNIT_SCRIPT } from "./task-unit.js";

export interface TaskFolders {
  /** The folder for files that are of no use after a reboot. It should be in memory, because environments are in it. */
  readonly run: string;
  readonly state: string;
}

/** The name of the lifeline's FIFO in the task's folder, see lifeline.ts. */
export const LIFELINE = "lifeline";

export class TaskFiles {
  readonly folder: string;
  readonly outputFolder: string;
  readonly lifeline: string;
  readonly stdout: string;
  readonly stderr: string;

  constructor(folders: TaskFolders, taskId: string) {
    this.folder = join(folders.run, taskId);
    this.outputFolder = join(folders.state, taskId);
    this.lifeline = join(this.folder, LIFELINE);
    this.stdout = join(this.outputFolder, "stdout");
    this.stderr = join(this.outputFolder, "stderr");
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  async make(): Promise<void> {
    mkdirSync(this.folder, { recursive: true, mode: 0o700 });
    await mkdir(this.outputFolder, { recursive: true, mode: 0o700 });
  }

  /** Creates a FIFO unless it exists. @throws TaskError */
  makeFifo(name: string): void {
    const path = this.path(name);
    try {
      mkfifo(path, 0o600);
    } catch (error) {
      const { code, message } = error as SystemCallError;
      if (code === "EEXIST" && lstatSync(path).isFIFO()) return;
      throw new TaskError(`cannot create the FIFO ${name}: ${message}`, false);
    }
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      writeFileSync(this.path(name), text, { mode: publicFiles.has(name) ? 0o644 : 0o600 });
    }
  }

  /** The systemd unit that contains the task, and the unit's cgroup; undefined when there is none, or the task was not launched yet. */
  unit(): readonly [name: string, cgroup: string] | undefined {
    const [name, cgroup] = (this.#read("unit") ?? "").trim().split(" ");
    return name && cgroup ? [name, cgroup] : undefined;
  }

  /** Whether an agent process has begun to start the task. */
  wasLaunched(): boolean {
    return this.#read("setup") !== undefined;
  }

  /** Whether the task's output is older than the host's last boot; the other folder is then empty, or does not exist. */
  isFromBeforeBoot(): boolean {
    const made = statSync(this.outputFolder, { throwIfNoEntry: false })?.birthtimeMs;
    return made !== undefined && made < bootTimeMs();
  }

  /** Process 1 of the task, as `setup` wrote it down. */
  supervisor(): ProcessIdentity | undefined {
    const [pid, startTicks] = (this.#read("pid") ?? "").split(" ").map(Number);
    return pid && startTicks ? { pid, startTicks } : undefined;
  }

  /** The command's process id in its own PID namespace; undefined when it was not started. */
  startedPid(): number | undefined {
    const text = this.#read("started");
    return text ? Number(text) : undefined;
  }

  /** The command's exit status; undefined when the supervisor ended before it could write it. */
  exitStatus(): number | undefined {
    const text = this.#read("exit");
    return text?.endsWith("\n") ? Number(text) : undefined;
  }

  /** Why systemd has stopped the task's unit while the command ran; undefined when it has not. */
  stoppedBy(): "shutdown" | "somebody" | undefined {
    const state = this.#read(STOPPED);
    return state === undefined ? undefined : state.trim() === "stopping" ? "shutdown" : "somebody";
  }

  /**
   * Keeps a launch that is under way from reaching the command, such as one that systemd performs late. A launch holds the lifeline before it
   * opens this script, so whoever looks at the lifeline afterwards either sees the launch or has prevented it.
   */
  preventStart(): void {
    rmSync(this.path("init"), { force: true });
  }

  /** Makes a unit that an earlier release has started refuse a second start. @returns false if it does already, or there is no unit */
  addStartGuard(): boolean {
    const script = this.#read(UNIT_SCRIPT);
    const guard = startGuard(this.folder);
    if (script === undefined || script.startsWith(guard)) return false;
    replaceStateFileSync(this.path(UNIT_SCRIPT), `${guard}\n${script}`);
    return true;
  }

  /** The number of out-of-memory kills that the supervisor recorded at the end; undefined when it ended before that, or was not told to. */
  outOfMemoryKills(): number | undefined {
    const text = this.#read("oom-kills");
    return text ? Number(text) : undefined;
  }

  /** The messages of a set-up that failed. */
  setupMessages(): string {
    return this.firstLines("setup.log");
  }

  /** Returns the first lines of a file in the folder, joined into one. */
  firstLines(name: string): string {
    return (this.#read(name) ?? "").trim().split("\n").slice(0, 3).join("; ");
  }

  /** The host name that the task was given. */
  hostname(): string {
    return (this.#read("hostname") ?? "").trim();
  }

  /** Keeps the values of variables from secrets for further commands, which a restarted agent may run before it has the secrets again. */
  keepSecretValues(values: ReadonlyMap<string, string>): void {
    this.write({ [SECRET_VALUES]: JSON.stringify([...values]) });
  }

  secretValues(): ReadonlyMap<string, string> {
    return new Map(JSON.parse(this.#read(SECRET_VALUES) ?? "[]") as [string, string][]);
  }

  async remove(): Promise<void> {
    await removeFolder(this.outputFolder);
    removeFolderSync(this.folder);
  }

  #read(name: string): string | undefined {
    return readIfExists(this.path(name));
  }
}

const SECRET_VALUES = "secret-values";
const REMOVED_SUFFIX = ".removed";
/** Files that every user inside the sandbox reads. */
const publicFiles = new Set(["hosts", "resolv.conf", "hostname"]);

/** Removes a folder. It is renamed first, so that a crash in between leaves no folder that looks like a task's. */
async function removeFolder(folder: string): Promise<void> {
  const tombstone = `${folder}${REMOVED_SUFFIX}`;
  await rm(tombstone, { recursive: true, force: true });
  await rename(folder, tombstone).catch(ignoreMissing);
  await rm(tombstone, { recursive: true, force: true });
}

function removeFolderSync(folder: string): void {
  const tombstone = `${folder}${REMOVED_SUFFIX}`;
  rmSync(tombstone, { recursive: true, force: true });
  unlessMissing(() => renameSync(folder, tombstone));
  rmSync(tombstone, { recursive: true, force: true });
}

/** Returns the ids of the tasks that have a folder, and completes removals that a crash interrupted. */
export async function listTaskFolders(folders: TaskFolders): Promise<readonly string[]> {
  const lists = await Promise.all([...new Set([folders.run, folders.state])].map(listFolder));
  return [...new Set(lists.flat())];
}

async function listFolder(folder: string): Promise<readonly string[]> {
  const names = (await readdir(folder).catch(ignoreMissing)) ?? [];
  const removed = names.filter((name) => name.endsWith(REMOVED_SUFFIX));
  await Promise.all(removed.map((name) => rm(join(folder, name), { recursive: true, force: true })));
  return names.filter((name) => !name.endsWith(REMOVED_SUFFIX));
}
