/**
 * Keeps the tasks' own /etc/resolv.conf, /etc/hosts and /etc/hostname mounted, and the host's name services hidden from the tasks.
 *
 * When a program on the host replaces such a file by rename(2), the kernel removes everything that other mount namespaces have mounted on
 * the old file, and the tasks would see the host's file. Most programs replace files in this way, and systemd-resolved does so at each
 * change of the network. So the folders are watched, and a mount that is missing in a task is restored.
 */

import { existsSync, type FSWatcher, watch } from "node:fs";
import { basename, dirname } from "node:path";
import { unescapeMountPath } from "../../../host/cgroup-hierarchies.js";
import type { Log } from "../../../log/log.js";
import { MASK_SOURCE, mountTarget, NAME_SERVICE_SOCKETS, OWN_FILES } from "./mount-targets.js";
import { isAlive, type ProcessIdentity } from "./process-identity.js";
import type { Supervision } from "./supervision.js";

/** The debounce delay after a change, because replacing a file causes several events. It is short because tasks see the host's file meanwhile. */
const DEBOUNCE_MS = 20;

export interface OwnFileMount {
  /** The file to mount: a name in the task's folder, or an absolute path. */
  readonly name: string;
  /** The absolute path of the file to mount over, without symbolic links. */
  readonly target: string;
}

export interface GuardedTask {
  readonly taskId: string;
  readonly supervisor: ProcessIdentity;
}

/** Restores mounts in the tasks where they are missing. */
export interface MountRepair {
  /**
   * Restores the wanted mounts in each task that lacks them.
   * @returns for each task with missing mounts, a text that says what was restored, or could not be
   */
  repair(
    tasks: readonly GuardedTask[],
    wanted: readonly OwnFileMount[],
  ): Promise<readonly { readonly taskId: string; readonly text: string }[]>;
}

export function repairText(names: readonly string[]): string {
  const parts = names.map((name) => (name === MASK_SOURCE ? "name resolution settings" : name));
  return `restored the task's ${[...new Set(parts)].join(", ")} after a change on the host`;
}

/** Finds the mounts that a task should have and does not have. @param mountinfo the text of the task's /proc/PID/mountinfo */
export function missingMounts(mountinfo: string, wanted: readonly OwnFileMount[]): readonly OwnFileMount[] {
  const points = new Set(mountinfo.split("\n").map((line) => unescapeMountPath(line.split(" ")[4] ?? "")));
  return wanted.filter(({ target }) => !points.has(target));
}

export class MountGuard {
  readonly #tasks: () => Promise<readonly Supervision[]>;
  readonly #mounts: MountRepair;
  readonly #log: Log;
  readonly #watchers = new Map<string, FSWatcher>();
  #timer: NodeJS.Timeout | undefined;
  #round: Promise<void> = Promise.resolve();
  #stopped = true;

  constructor(tasks: () => Promise<readonly Supervision[]>, mounts: MountRepair, log: Log) {
    this.#tasks = tasks;
    this.#mounts = mounts;
    this.#log = log;
  }

  /** Checks the tasks now, because of changes while no agent was running, and again whenever a folder changes. */
  start(): void {
    this.#stopped = false;
    this.#scheduleRepair();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#timer);
    for (const watcher of this.#watchers.values()) watcher.close();
    this.#watchers.clear();
    await this.#round;
  }

  #scheduleRepair(): void {
    if (this.#stopped || this.#timer) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      this.#round = this.#round
        .then(() => this.#repairMounts())
        .catch((error: Error) =>
          this.#log(
            `cannot check that process tasks still have their own resolv.conf, hosts and hostname in /etc: ${error.message}; if a task no longer resolves service names, restart the task`,
            "warning",
          ),
        );
    }, DEBOUNCE_MS);
  }

  async #repairMounts(): Promise<void> {
    const wanted: OwnFileMount[] = [];
    for (const name of OWN_FILES) {
      const target = mountTarget(`/etc/${name}`);
      wanted.push({ name, target });
      for (const path of [`/etc/${name}`, target]) this.#watch(dirname(path), basename(path));
    }
    for (const target of NAME_SERVICE_SOCKETS) {
      if (existsSync(target)) wanted.push({ name: MASK_SOURCE, target });
      if (existsSync(dirname(target))) this.#watch(dirname(target), basename(target));
    }
    const tasks = (await this.#tasks()).flatMap(({ taskId, files }) => {
      const supervisor = files.supervisor();
      // A task that is still being set up makes its mounts itself.
      const runs = supervisor && files.startedPid() !== undefined && isAlive(supervisor);
      return runs ? [{ taskId, supervisor }] : [];
    });
    if (tasks.length === 0) return;
    for (const { taskId, text } of await this.#mounts.repair(tasks, wanted)) this.#log(`task ${taskId}: ${text}`);
  }

  #watch(folder: string, name: string): void {
    const key = `${folder}/${name}`;
    if (this.#stopped || this.#watchers.has(key)) return;
    const watcher = watch(folder, (_, changed) => {
      if (changed === name) this.#scheduleRepair();
    });
    watcher.on("error", (error) => {
      this.#log(`cannot watch ${folder}: ${error.message}`, "warning");
      watcher.close();
      this.#watchers.delete(key);
    });
    watcher.unref();
    this.#watchers.set(key, watcher);
  }
}
