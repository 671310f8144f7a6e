/**
 * Runs the manager once, as a process of its own beside the agent. The manager gets its command line, a minimal environment and none of
 * this process's privileges. It exits when the pipe to its standard input closes, and so together with this process, however that ends.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { setPriority } from "node:os";
import { createInterface } from "node:readline";
import { BUILD } from "../../host/installation.js";
import type { Log } from "../../log/log.js";
import { asUser, type ManagerUser, managerEnvironment } from "./manager-user.js";

export const MANAGER_PROGRAM = `${BUILD}/src/manager/main.js`;
/**
 * Node's options for the manager, the same as in its systemd unit. Both are for its event loop.
 *
 * Many of a manager's objects survive their first garbage collections, and the loop is blocked while they are copied. With a small young generation
 * this happens more often and takes less time: 4 ms instead of 10 while thousands of tasks start.
 *
 * The threads that compile and collect garbage in the background have the main thread's priority. V8 starts four, which keep it from its core on a
 * host with two.
 */
export const MANAGER_NODE_OPTIONS: readonly string[] = ["--max-semi-space-size=4", "--v8-pool-size=1"];
const READY = /^ready control=(\S+)(?: remote=(\S+))?(?: state=(\w+))?/;
/** The prefix of the line in which the manager says why it exits. */
const EXIT_REASON_PREFIX = "tswarm-manager: ";
/** The exit status with which the manager reports that it was removed from the Raft group. */
const REMOVED_STATUS = 3;
/** The time between SIGTERM and SIGKILL. It is half of the daemon's shutdown timeout, which leaves time for the other parts. */
const STOP_GRACE_MS = 5000;

/** How a run of the manager ended. */
export interface ManagerExit {
  /** Whether it was removed from the cluster's managers. */
  readonly removed: boolean;
  /** Whether it was asked to stop. */
  readonly stopped: boolean;
  /** The reason that the manager gave, or else its signal or exit status. */
  readonly reason: string;
}

export interface ManagerReady {
  /** Whether the manager waits for the unlock key. */
  readonly locked: boolean;
}

/** The manager's nice value, the same as in its systemd unit: a heartbeat that waits for the CPU behind a task costs an election. */
export const MANAGER_PRIORITY = -10;

function raisePriority(pid: number): void {
  try {
    setPriority(pid, MANAGER_PRIORITY);
  } catch {
    // Many containers do not permit this, or the process has already exited.
  }
}

export class ManagerProcess {
  /** Resolves when the manager's control socket answers. It never rejects: a run that ends earlier is seen in {@link ended} alone. */
  readonly ready: Promise<ManagerReady>;
  readonly ended: Promise<ManagerExit>;
  readonly #child: ChildProcess;
  #stopping = false;

  constructor(program: string, args: readonly string[], user: ManagerUser | undefined, log: Log) {
    const [command, ...words] = asUser(user, [process.execPath, ...MANAGER_NODE_OPTIONS, program, ...args]);
    const env = managerEnvironment(process.env);
    const child = spawn(command!, words, { stdio: ["pipe", "pipe", "pipe"], env, cwd: "/" });
    this.#child = child;
    if (child.pid !== undefined) raisePriority(child.pid);
    let exitReason = "";
    createInterface({ input: child.stderr! }).on("line", (line) => {
      if (line.startsWith(EXIT_REASON_PREFIX)) exitReason = line.slice(EXIT_REASON_PREFIX.length);
      log(line);
    });
    // The process may have exited when the pipe is closed.
    child.stdin!.on("error", () => undefined);
    this.ready = new Promise((resolve) => {
      createInterface({ input: child.stdout! }).on("line", (line) => {
        const match = READY.exec(line);
        if (match) resolve({ locked: match[3] === "locked" });
      });
    });
    this.ended = new Promise((resolve) => {
      child.once("error", (error) => resolve({ removed: false, stopped: this.#stopping, reason: error.message }));
      // This waits for "close" instead of "exit", since the last line may still be in the pipe.
      child.once("close", (code, signal) =>
        resolve({
          removed: code === REMOVED_STATUS,
          stopped: this.#stopping,
          reason: signal ? `killed by ${signal}` : exitReason || `exit status ${code}, see its log`,
        }),
      );
    });
  }

  /** Stops the manager. Resolves when it has exited. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#child.kill("SIGTERM");
    const force = setTimeout(() => this.#child.kill("SIGKILL"), STOP_GRACE_MS);
    await this.ended;
    clearTimeout(force);
  }
}
