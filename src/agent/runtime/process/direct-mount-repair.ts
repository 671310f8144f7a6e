/** Checks the tasks' own mounts and restores missing ones, by the agent itself. */
import { closeSync, constants, openSync, readFileSync } from "node:fs";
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
      const [namespace, folder] = [open("ns/mnt", constants.O_RDONLY), open("cwd", constants.O_DIRECTORY)];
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
