/**
 * Starts tasks by running unshare(1) within the task's network namespace and in a session of its own; unshare(1) creates the namespaces of
 * all other kinds. What is started here outlives the agent.
 */
import { closeSync, constants, existsSync, openSync } from "node:fs";
import { join } from "node:path";
import { reapChild, spawnChild } from "../../../../native-bindings/spawn.js";
import type { SystemCallError } from "../../../../native-bindings/system-call-error.js";
import { inNamespace } from "../../../../netns/index.js";
import { SETUP_PATH } from "../../shell.js";
import { TaskError } from "../contract.js";
import type { TaskFiles } from "./task-files.js";

const { O_APPEND, O_CREAT, O_RDONLY, O_RDWR, O_WRONLY } = constants;
const APPENDED = { flags: O_WRONLY | O_CREAT | O_APPEND, mode: 0o600 };
const UNSHARE = "--mount --uts --ipc --pid --fork --kill-child --propagation slave";
/**
 * The interval for reaping unshare(1), which is killed once its task runs. It only bounds how long a zombie stays, and the timer stops when no child is left.
 */
const REAP_INTERVAL_MS = 100;

export class Launcher {
  readonly #children = new Set<number>();
  #program: string | undefined;
  /** Resolves when the next task may be started. */
  #queue: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  /**
   * Runs the script `setup` of a task's folder within a network namespace, and within new namespaces of all other kinds. Of its file
   * descriptors, 2 receives errors during set-up, 3 is the lifeline, and 5 is the task's own stderr.
   * @returns once the new process holds the file descriptors
   * @throws TaskError, fatal when the network namespace does not exist
   */
  async startTask(
    label: string,
    { folder, stdout, stderr, lifeline }: TaskFiles,
    namespacePath: string,
  ): Promise<void> {
    const previous = this.#queue;
    // Starting a child blocks this thread, so other pending work is done between two of them.
    this.#queue = previous.then(() => new Promise((resolve) => setImmediate(resolve)));
    await previous;
    this.#program ??= setupProgram("unshare");
    const child = {
      program: this.#program,
      args: [...UNSHARE.split(" "), "--", "/bin/sh", join(folder, "setup")],
      env: [`PATH=${SETUP_PATH}`],
      folder,
      files: [
        { fd: 0, path: "/dev/null", flags: O_RDONLY },
        { fd: 1, path: stdout, ...APPENDED },
        { fd: 2, path: "setup.log", ...APPENDED },
        { fd: 3, path: lifeline, flags: O_RDWR },
        { fd: 5, path: stderr, ...APPENDED },
      ],
    };
    let namespace: number | undefined;
    try {
      namespace = openSync(namespacePath, O_RDONLY);
      this.#children.add(inNamespace(namespace, () => spawnChild(child)));
    } catch (error) {
      const { syscall, message } = error as SystemCallError;
      const isSandbox = syscall === "open" || syscall === "setns";
      const what = isSandbox ? `set up the task's sandbox: ${namespacePath}` : "start the task";
      throw new TaskError(`${label}: cannot ${what}: ${message}`, isSandbox);
    } finally {
      if (namespace !== undefined) closeSync(namespace);
    }
    this.#scheduleReap();
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  /** Reaps children that have ended: they stay in the kernel's process table until their parent has waited for them. */
  #scheduleReap(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      for (const pid of this.#children) if (reapChild(pid)) this.#children.delete(pid);
      if (this.#children.size > 0) this.#scheduleReap();
    }, REAP_INTERVAL_MS).unref();
  }
}

function setupProgram(name: string): string {
  const candidates = SETUP_PATH.split(":").map((folder) => join(folder, name));
  return candidates.find(existsSync) ?? candidates[0]!;
}
