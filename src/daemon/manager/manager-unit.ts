/**
 * Runs the manager as a systemd unit of its own, beside the daemon's. A path unit runs it while a file exists, and another file holds its
 * flags. The manager outlives the daemon, and removes the first file to say that it was removed from the cluster.
 */

import { execFile } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { systemClock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import type { ManagerStart } from "../node/start-plan.js";
import type { ManagerCondition } from "./manager-client.js";
import type { ManagerRunner } from "./manager-runner.js";
import { type ManagerUser, writeOwnedFile } from "./manager-user.js";

/** A file in the manager's folder; the unit runs while it exists. */
export const ENABLED_FILE = "enabled";
/** An environment file in the manager's folder, with one variable. */
export const FLAGS_FILE = "flags";
/** The names in packaging/systemd/tswarm-manager.path. */
const PACKAGED = { unit: "tswarm-manager.service", enabledFile: "/var/lib/swarmd/manager/enabled" };
const FLAGS_VARIABLE = "TSWARM_MANAGER_FLAGS";
/** The mode of the unit's files, which only the manager's user and group may read. */
const FLAGS_MODE = 0o640;
/** The interval of status probes while the manager does not run, which is how soon the daemon notices its start. */
const POLL_INTERVAL_MS = 500;
/**
 * A manager may take this long to start: it may have to read a long log, or to wait until the other managers admit it. It is below
 * TimeoutStartSec of its unit.
 */
export const START_TIMEOUT_MS = 100_000;

export interface ManagerUnitOptions {
  /** The name of the unit, such as "tswarm-manager.service". */
  readonly unit: string;
  /** The manager's folder. */
  readonly folder: string;
  readonly user: ManagerUser | undefined;
  readonly flags: (start: ManagerStart) => readonly string[];
  readonly restart: () => ManagerStart;
  /** Returns the manager's condition, which is polled. */
  readonly look: () => Promise<ManagerCondition>;
  /** Resolves when the manager that has just answered may have ended. Without it, a running manager is polled too. */
  readonly untilGone?: (signal: AbortSignal) => Promise<void>;
  readonly onServing: (serving: boolean) => void;
  readonly onRemoved: () => void;
  readonly log: Log;
  /** Runs systemctl. */
  readonly systemctl?: (...args: readonly string[]) => Promise<string>;
  /** The time between two polls. */
  readonly lookMs?: number;
}

export class ManagerUnit implements ManagerRunner {
  readonly #options: ManagerUnitOptions;
  #watch: Promise<void> = Promise.resolve();
  #end = new AbortController();

  constructor(options: ManagerUnitOptions) {
    this.#options = options;
    this.#end.abort();
  }

  get isKept(): boolean {
    return !this.#end.signal.aborted;
  }

  async begin(start: ManagerStart): Promise<void> {
    const { unit, folder, look: condition } = this.#options;
    const end = this.#begin();
    // A manager that kept running while the daemon was down has already done what its first start was told to do.
    const isAlreadyRunning =
      !start.bootstrap &&
      !start.forceNewCluster &&
      existsSync(join(folder, ENABLED_FILE)) &&
      (await condition()) !== "away";
    if (!isAlreadyRunning) {
      if (existsSync(join(folder, ENABLED_FILE))) await this.#stopUnit();
      this.#enable(start);
      const reason = await this.#untilServing(end);
      if (reason !== undefined) {
        end.abort();
        await this.#stopUnit();
        throw new Error(`${unit} failed to start: ${reason}`);
      }
    }
    // When the unit is restarted, the manager continues with the state that it has.
    this.#writeFlags(this.#options.restart());
    this.#watch = this.#watchUnit(end);
  }

  promote(start: ManagerStart): void {
    if (this.isKept) return;
    const end = this.#begin();
    const before = this.#watch;
    this.#watch = before.then(() => {
      if (end.signal.aborted) return;
      this.#enable(start);
      return this.#watchUnit(end);
    });
  }

  /** Writes the flags at once, since the unit may be restarted without this daemon. */
  flagsChanged(): void {
    if (this.isKept) this.#writeFlags(this.#options.restart());
  }

  async stop(): Promise<void> {
    this.#end.abort();
    await this.#watch;
    await this.#stopUnit();
  }

  async release(): Promise<void> {
    this.#end.abort();
    await this.#watch;
  }

  #begin(): AbortController {
    this.#end = new AbortController();
    return this.#end;
  }

  #enable(start: ManagerStart): void {
    this.#writeFlags(start);
    this.#write(ENABLED_FILE, "");
  }

  #writeFlags(start: ManagerStart): void {
    this.#write(FLAGS_FILE, `${FLAGS_VARIABLE}=${this.#options.flags(start).join(" ")}\n`);
  }

  #write(name: string, text: string): void {
    writeOwnedFile(join(this.#options.folder, name), text, this.#options.user, FLAGS_MODE);
  }

  async #stopUnit(): Promise<void> {
    const { unit, folder } = this.#options;
    rmSync(join(folder, ENABLED_FILE), { force: true });
    await this.#systemctl("stop", unit);
  }

  /** Waits until the manager serves. @returns why the unit has ended or does not serve in time; undefined once it serves */
  async #untilServing(end: AbortController): Promise<string | undefined> {
    const { unit, look: condition, lookMs: pollIntervalMs = POLL_INTERVAL_MS } = this.#options;
    const deadline = performance.now() + START_TIMEOUT_MS;
    while (!serves(await condition())) {
      const state = await this.#systemctl("show", "--value", "--property=Result", unit);
      if (state.trim() !== "" && state.trim() !== "success") return `${state.trim()}; see "journalctl -u ${unit}"`;
      if (performance.now() > deadline) return `timed out waiting for the manager; see "journalctl -u ${unit}"`;
      await systemClock.pause(pollIntervalMs, end.signal);
      if (end.signal.aborted) return "the daemon is stopping";
    }
    return undefined;
  }

  async #watchUnit(end: AbortController): Promise<void> {
    const { folder, look: condition, untilGone, onServing, onRemoved, log } = this.#options;
    const { lookMs: pollIntervalMs = POLL_INTERVAL_MS } = this.#options;
    let isServing = false;
    while (!end.signal.aborted) {
      const found = await condition();
      const isNow: boolean = found === "silent" ? isServing : serves(found);
      if (isNow !== isServing) onServing(isNow);
      isServing = isNow;
      if (found === "away" && !existsSync(join(folder, ENABLED_FILE)) && !end.signal.aborted) {
        end.abort();
        log(
          "this node is no longer a manager, because it was removed from the cluster's managers; the node's tasks keep running",
        );
        onRemoved();
        return;
      }
      await Promise.all([
        systemClock.pause(pollIntervalMs, end.signal),
        found === "running" && untilGone?.(end.signal),
      ]);
    }
    if (isServing) onServing(false);
  }

  async #systemctl(...args: readonly string[]): Promise<string> {
    const run = this.#options.systemctl ?? systemctl;
    try {
      return await run(...args);
    } catch (error) {
      this.#options.log(`systemctl ${args.join(" ")}: ${(error as Error).message}`, "warning");
      return "";
    }
  }
}

/**
 * Stops the manager of the package's unit, which outlives the daemon. Without its files it would still answer as a member of its cluster.
 * @param folder the manager's folder; nothing is done unless it is that of the package
 */
export async function stopPackagedManager(folder: string): Promise<void> {
  const enabledFile = resolve(folder, ENABLED_FILE);
  if (enabledFile !== PACKAGED.enabledFile || !existsSync(enabledFile)) return;
  // This fails where systemd does not run.
  const state = await systemctl("show", "--value", "--property=LoadState", PACKAGED.unit).catch(() => "");
  if (state.trim() !== "loaded") return;
  rmSync(enabledFile, { force: true });
  await systemctl("stop", PACKAGED.unit);
}

function serves(condition: ManagerCondition): boolean {
  return condition === "running" || condition === "locked";
}

async function systemctl(...args: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)("systemctl", [...args]);
  return stdout;
}
