/** Checks the tasks' own mounts and restores missing ones, either directly or through a script that systemd runs. */

import { closeSync, constants, openSync, readFileSync } from "node:fs";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { quote } from "../../shell.js";
import type { ForkServer } from "./fork-server.js";
import { type GuardedTask, type MountRepair, missingMounts, type OwnFileMount, repairText } from "./mount-guard.js";
import { isAlive } from "./process-identity.js";

/** Restores mounts by entering the tasks' mount namespaces, for an agent that is not in a sandbox. */
export class DirectMountRepair implements MountRepair {
  readonly #starter: ForkServer;

  constructor(starter: ForkServer) {
    this.#starter = starter;
  }

  async repair(tasks: readonly GuardedTask[], wanted: readonly OwnFileMount[]) {
    const done: { taskId: string; text: string }[] = [];
    for (const task of tasks) {
      const text = await this.#repair(task, wanted);
      if (text !== undefined) done.push({ taskId: task.taskId, text });
    }
    return done;
  }

  async #repair({ supervisor }: GuardedTask, wanted: readonly OwnFileMount[]): Promise<string | undefined> {
    const descriptors: number[] = [];
    const open = (name: string, flags: number) => {
      const fd = openSync(`/proc/${supervisor.pid}/${name}`, flags);
      descriptors.push(fd);
      return `/proc/${process.pid}/fd/${fd}`;
    };
    try {
      const missing = missingMounts(readFileSync(`/proc/${supervisor.pid}/mountinfo`, "utf8"), wanted);
      if (missing.length === 0) return undefined;
      const namespace = open("ns/mnt", constants.O_RDONLY);
      const folder = open("cwd", constants.O_DIRECTORY);
      // This check must come after the namespace was opened: only then is it certain whose namespace that is.
      if (!isAlive(supervisor)) return undefined;
      for (const { name, target } of missing) await this.#starter.bindFile(namespace, folder, name, target);
      return repairText(missing.map(({ name }) => name));
    } catch (error) {
      return isAlive(supervisor) ? (error as Error).message : undefined;
    } finally {
      for (const fd of descriptors) closeSync(fd);
    }
  }
}

/** Restores mounts through a script that systemd runs, for an agent in a sandbox. */
export class SystemdMountRepair implements MountRepair {
  readonly #script: string;
  readonly #output: string;
  readonly #starter: ForkServer;

  /**
   * Creates a repairer that runs its script as a transient systemd unit.
   * @param folder the folder in which the script and its output are stored for a moment
   */
  constructor(folder: string, starter: ForkServer) {
    this.#script = join(folder, "put-back");
    this.#output = join(folder, "put-back.out");
    this.#starter = starter;
  }

  async repair(tasks: readonly GuardedTask[], wanted: readonly OwnFileMount[]) {
    try {
      await writeFile(this.#script, repairScript(tasks, wanted), { mode: 0o600 });
      await writeFile(this.#output, "", { mode: 0o600 });
      await this.#starter.runOutside(this.#script, this.#output);
      const names = new Map<string, string[]>();
      for (const line of (await readFile(this.#output, "utf8")).split("\n")) {
        const [taskId, name] = line.split(" ");
        if (taskId && name) names.set(taskId, [...(names.get(taskId) ?? []), name]);
      }
      return [...names].map(([taskId, own]) => ({ taskId, text: repairText(own) }));
    } finally {
      await rm(this.#script, { force: true });
      await rm(this.#output, { force: true });
    }
  }
}

/**
 * Returns a script that restores missing mounts, for an agent in a sandbox, which may neither read nor change the mounts of a task itself. It prints "TASK
 * NAME" for each of them, and reports on standard error what it cannot mount.
 */
export function repairScript(tasks: readonly GuardedTask[], wanted: readonly OwnFileMount[]): string {
  return [
    "put_back() { # task, pid, start, file, place, place as in mountinfo",
    "  while read -r _ _ _ _ point _; do",
    '    if [ "$point" = "$6" ]; then return; fi',
    '  done <"/proc/$2/mountinfo"',
    '  exec 8<"/proc/$2/ns/mnt" 9<"/proc/$2/cwd" || return',
    "  # Only now is it sure whose namespace that is.",
    '  read -r _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ start _ <"/proc/$2/stat"',
    '  if [ "$start" = "$3" ] && nsenter --mount=/proc/self/fd/8 --wd=/proc/self/fd/9 -- \\',
    '    mount --no-canonicalize --bind "$4" "$5"; then echo "$1 $4"; fi',
    "}",
    ...tasks.flatMap(({ taskId, supervisor: { pid, startTicks } }) =>
      wanted.map(
        ({ name, target }) =>
          `(put_back ${taskId} ${pid} ${startTicks} ${name} ${quote(target)} ${quote(asInMountinfo(target))})`,
      ),
    ),
    ":",
    "",
  ].join("\n");
}

/** Writes blanks, tabs, newlines and backslashes as three octal digits, as mountinfo does; the shell's `read -r` does not decode them. */
function asInMountinfo(path: string): string {
  return path.replace(/[ \t\n\\]/g, (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, "0")}`);
}
