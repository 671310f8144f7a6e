/**
 * Keeps the manager's process running while this node is a manager. A process that exits is restarted with a growing backoff; the agent and
 * its tasks keep running meanwhile.
 */

import { systemClock } from "../../async/clock.js";
import { exponentialBackoffMs } from "../../async/exponential-backoff.js";
import type { Log } from "../../log/log.js";
import type { ManagerStart } from "../node/start-plan.js";
import { ManagerProcess } from "./manager-process.js";
import type { ManagerRunner } from "./manager-runner.js";
import type { ManagerUser } from "./manager-user.js";

export interface ManagerSupervisorOptions {
  readonly program: string;
  /** The user that the manager runs as; undefined for this process's own user. */
  readonly user?: ManagerUser;
  /** Returns the manager's flags for a start. */
  readonly flags: (start: ManagerStart) => readonly string[];
  /** Returns the options for a restart, without one-time actions such as bootstrapping. */
  readonly restart: () => ManagerStart;
  /** Called when the manager begins or ceases to serve. */
  readonly onServing: (serving: boolean) => void;
  /** Called when the manager was removed from the cluster's managers. It has exited, and is not restarted. */
  readonly onRemoved: () => void;
  /** The daemon's own log. */
  readonly log: Log;
  /** The log for the lines that the manager writes. */
  readonly managerLog: Log;
  readonly pauses?: { readonly firstMs: number; readonly lastMs: number; readonly goodRunMs: number };
}

/**
 * The backoff between restarts. A run that has served for `goodRunMs` resets it to its first value. A single crash is repaired quickly, and a crash loop
 * costs little.
 */
const RESTART_BACKOFF = { firstMs: 500, lastMs: 10_000, goodRunMs: 5000 };

export class ManagerSupervisor implements ManagerRunner {
  readonly #options: ManagerSupervisorOptions;
  #process: ManagerProcess | undefined;
  #supervision: Promise<void> = Promise.resolve();
  #end = new AbortController();

  constructor(options: ManagerSupervisorOptions) {
    this.#options = options;
    this.#end.abort();
  }

  /** Whether the manager runs or is meant to run. */
  get isKept(): boolean {
    return !this.#end.signal.aborted;
  }

  /**
   * Starts the manager for the first time since the daemon started, and keeps it running from then on.
   * @throws Error with the manager's own error message when it does not come up
   */
  async begin(start: ManagerStart): Promise<void> {
    const end = this.#renew();
    const first = this.#spawn(start);
    const exit = await Promise.race([first.ended, first.ready.then(() => undefined)]);
    if (exit && !exit.removed && !exit.stopped) {
      end.abort();
      throw new Error(exit.reason);
    }
    this.#supervision = this.#supervise(first, end);
    // A manager that was removed while it was down exits at once.
    if (exit) await this.#supervision;
  }

  /** Starts the manager on a node that becomes one while it runs. Failures are retried. */
  promote(start: ManagerStart): void {
    if (this.isKept) return;
    const end = this.#renew();
    const before = this.#supervision;
    this.#supervision = before.then(() => (end.signal.aborted ? undefined : this.#supervise(this.#spawn(start), end)));
  }

  /** Does nothing, since the flags are read at each start. */
  flagsChanged(): void {}

  /** Stops the manager. Resolves when it has exited and will not be restarted. */
  async stop(): Promise<void> {
    this.#end.abort();
    // The manager may be started again meanwhile; that run is not waited for.
    const kept = this.#supervision;
    await this.#process?.stop();
    await kept;
  }

  /** Stops the manager, which is a child of this process and ends with it. */
  release(): Promise<void> {
    return this.stop();
  }

  #renew(): AbortController {
    this.#end = new AbortController();
    return this.#end;
  }

  #spawn(start: ManagerStart): ManagerProcess {
    const { program, user, flags, onServing, log, managerLog } = this.#options;
    const run = new ManagerProcess(program, flags(start), user, managerLog);
    this.#process = run;
    void run.ready.then(({ locked }) => {
      if (locked) log('the manager is locked: run "tsctl unlock" with the cluster\'s unlock key; tasks keep running');
      onServing(true);
    });
    return run;
  }

  async #supervise(first: ManagerProcess, end: AbortController): Promise<void> {
    const { onServing, onRemoved, restart, log } = this.#options;
    const { firstMs, lastMs, goodRunMs } = this.#options.pauses ?? RESTART_BACKOFF;
    let failures = 0;
    for (let run = first; ; run = this.#spawn(restart())) {
      let cancelReset = () => {};
      void run.ready.then(() => {
        cancelReset = systemClock.after(goodRunMs, () => {
          failures = 0;
        });
      });
      const exit = await run.ended;
      cancelReset();
      onServing(false);
      // A manager that was stopped on purpose needs no message.
      if (end.signal.aborted) return;
      if (exit.removed) {
        end.abort();
        log(
          "this node is no longer a manager, because it was removed from the cluster's managers; the node's tasks keep running",
        );
        onRemoved();
        return;
      }
      const pauseMs = exponentialBackoffMs({ firstMs, maxMs: lastMs }, failures++);
      log(`the manager exited: ${exit.reason}; restarting in ${pauseMs} ms`, "warning");
      await systemClock.pause(pauseMs, end.signal);
      if (end.signal.aborted) return;
    }
  }
}
