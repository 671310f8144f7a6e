/** Checks the tasks' own mounts and restores missing ones, either directly or through a script that systemd runs. */
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ForkServer } from "./fork-server.js";
import { type GuardedTask, type MountRepair, type OwnFileMount, repairText } from "./mount-guard.js";
import { repairScript } from "./mount-repair-script.js";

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
