/**
 * Gives the agent access to a task's supervisor, cgroups and files, no matter which agent process started the task. It needs only the task's id, so that the
 * resources of orphaned tasks can be removed too.
 */
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Timeout } from "../../../async/timeout.js";
import type { CgroupHierarchy } from "../../../host/cgroup-hierarchies.js";
import { TaskError } from "../contract.js";
import type { CgroupPlacement, ChoosePlacement } from "./cgroup-placement.js";
import type { ForkServer } from "./fork-server.js";
import { Lifeline } from "./lifeline.js";
import { findChild, type ProcessIdentity, readStat, signalProcess } from "./process-identity.js";
import { emptyCgroups, innerCgroups, removeCgroups } from "./task-cgroup.js";
import { TaskFiles, type TaskFolders } from "./task-files.js";

/** The interval for polling the pid file of a supervisor that is still starting, which takes only milliseconds. */
const POLL_INTERVAL_MS = 5;
/** The timeout for a supervisor to record its pid, or to exit after SIGKILL. It is generous: both normally take milliseconds. */
const SETUP_DEADLINE_MS = 5000;

export class Supervision {
  readonly files: TaskFiles;
  readonly place: CgroupPlacement;
  readonly #starter: ForkServer;
  readonly #cgroupFolders: readonly string[];
  #lifeline: Lifeline | undefined;

  constructor(
    folders: TaskFolders,
    choosePlacement: ChoosePlacement,
    readonly taskId: string,
    readonly label: string,
    readonly hierarchies: readonly CgroupHierarchy[],
    starter: ForkServer,
  ) {
    this.files = new TaskFiles(folders, taskId);
    this.place = choosePlacement(taskId, this.files);
    this.#starter = starter;
    this.#cgroupFolders = hierarchies.map(({ mountPoint }) => join(mountPoint, this.place.cgroup));
  }

  /**
   * Returns the FIFO that shows whether the task's supervisor is alive.
   * @returns undefined when the task is not running
   */
  lifeline(): Lifeline | undefined {
    this.#lifeline ??= Lifeline.attach(this.files.lifeline);
    return this.#lifeline;
  }

  /** The supervisor of a task whose command was started, while it lives. */
  runningSupervisor(): ProcessIdentity | undefined {
    const isRunning = this.files.startedPid() !== undefined && Lifeline.isHeld(this.files.lifeline);
    return isRunning ? this.files.supervisor() : undefined;
  }

  /** Opens the lifeline of a task that is about to start. @returns the supervisor's end, which the caller closes */
  openLifeline(): number {
    const { lifeline, fd } = Lifeline.create(this.files.lifeline);
    this.#lifeline = lifeline;
    return fd;
  }

  /** The process that the command became, while it lives. */
  command(): ProcessIdentity | undefined {
    const supervisor = this.files.supervisor();
    const started = this.files.startedPid();
    return supervisor && started ? findChild(supervisor.pid, started) : undefined;
  }

  /**
   * Kills unshare(1), which waits for the process that it forked. This is of no use once the task runs, because the supervisor no longer
   * depends on it. An agent that adopts a task may still find unshare(1) running.
   */
  dismissLauncher(): void {
    const supervisor = this.files.supervisor();
    const parent = supervisor && readStat(readStat(supervisor.pid)?.parentPid ?? 0);
    if (parent?.program === "unshare") signalProcess(parent, "SIGKILL");
  }

  /** Sends SIGKILL to all processes of the task; resolves when none is left or can appear. @throws TaskError when a process survives */
  async kill(): Promise<void> {
    this.files.preventStart();
    const lifeline = this.lifeline();
    if (lifeline) {
      let gone = false;
      const ended = lifeline.ended.then(() => {
        gone = true;
      });
      const deadline = performance.now() + SETUP_DEADLINE_MS;
      while (!gone) {
        const supervisor = this.files.supervisor();
        if (supervisor && signalProcess(supervisor, "SIGKILL")) break;
        if (performance.now() > deadline) {
          // The supervisor never joined its own cgroups.
          if (this.place.unit) await this.#starter.killUnit(this.place.unit);
          break;
        }
        await Promise.race([ended, pause(POLL_INTERVAL_MS)]);
      }
    }
    await emptyCgroups([...this.#cgroupFolders, ...this.#cgroupFolders.flatMap(innerCgroups)], this.label);
    if (lifeline) await this.#awaitEnd(lifeline);
  }

  /**
   * Kills the remaining processes, and removes the unit, cgroups and files.
   * @param whenDead removes what else belongs to the task. It runs before the files are removed, because they tell another agent process
   *   that there is something to remove
   */
  async remove(whenDead?: () => Promise<void>): Promise<void> {
    await this.kill();
    await whenDead?.();
    this.release();
    if (this.files.unit()) await this.#starter.stopUnit(this.files.unit()![0]);
    await removeCgroups(this.hierarchies, this.place, this.label);
    await this.files.remove();
  }

  release(): void {
    this.#lifeline?.release();
    this.#lifeline = undefined;
  }

  /** Waits for the supervisor's end. If it lives although its cgroups are empty, it never joined them, and must not be left behind unreported. */
  async #awaitEnd(lifeline: Lifeline): Promise<void> {
    const timeout = new Timeout(SETUP_DEADLINE_MS);
    const timedOut = await Promise.race([lifeline.ended.then(() => false), timeout.expired.then(() => true)]);
    timeout.cancel();
    if (timedOut) throw new TaskError(`${this.label}: its supervisor is still running after SIGKILL`, false);
  }
}
