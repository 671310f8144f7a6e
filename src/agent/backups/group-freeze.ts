/** Freezes all writers of a group of volumes once, for the final passes of all of them. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { humanDuration } from "../../api/time.js";
import { abortable, after, pause } from "../../async/timeout.js";
import { BACKUP_LABEL } from "../../model/backups/labels.js";
import { ownerTaskId } from "../../model/sidecars.js";
import { stateOf } from "../../model/task-states.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import type { TaskFreezes } from "../task-freezes.js";
import { checkUnused } from "../volumes/plain-volume.js";
import { ScriptRunner } from "../volumes/transfer/script-runner.js";
import type { TransferNode } from "../volumes/transfer/transfer-context.js";
import { freezerOf, isAtRest, isThawed, recordFreeze, setFreezer, watchdogScript } from "./cgroup-freezer.js";

export interface FreezingNode extends Pick<TransferNode, "nodeId" | "runDir" | "isUnit" | "volumes" | "tasks"> {
  readonly freezes: TaskFreezes;
}

/** What a final pass works with while the writers are frozen. */
export interface Frozen {
  /** Aborted when the writers thaw, or the run ends. */
  readonly signal: AbortSignal;
  /** When the freeze ends at the latest, by `performance.now`. */
  readonly endsAtMs: number;
  readonly hasWriters: boolean;
  /** @throws Error unless all writers of the volume are frozen */
  check(): Promise<void>;
}

/** Says that no moment was found at which the volumes had all data of their writers. */
export class NeedsStopError extends Error {}

/** Says whether a volume has all the data of these frozen tasks. */
type IsWhole = (writers: readonly Task[]) => Promise<boolean>;

/** How often the writers are thawed for a moment, so that they finish a transaction. */
const MAX_ATTEMPTS = 20;
const ATTEMPT_PAUSE_MS = 50;
/** How long a freeze waits for a writer that is starting or stopping. */
const SETTLE_MS = 60_000;
const SETTLE_POLL_MS = 50;
/** How long processes get to return from their system calls. */
const FREEZING_MS = 30_000;
const FREEZING_POLL_MS = 2;
/** How much later than the agent the watchdog thaws, for an agent that hangs. */
const WATCHDOG_DELAY_SECONDS = 2;

export class GroupFreeze {
  readonly #node: FreezingNode;
  readonly #limitMs: number;
  /** The volumes whose final passes have arrived, and have not ended. */
  readonly #present = new Map<string, IsWhole>();
  readonly #complete = Promise.withResolvers<void>();
  readonly #thawed = new AbortController();
  #expected: readonly string[] = [];
  #hasBegun = false;
  #frozen: Promise<void> | undefined;
  #freezers: ReadonlyMap<string, string> = new Map();
  #endsAtMs = 0;

  constructor(node: FreezingNode, limitMs: number) {
    this.#node = node;
    this.#limitMs = limitMs;
  }

  /** Aborted when the freeze has ended. */
  get thawed(): AbortSignal {
    return this.#thawed.signal;
  }

  /** Sets the volumes for which the freeze waits. The leader leaves out those whose runs have failed. */
  expect(volumes: readonly string[]): void {
    this.#expected = volumes;
    if (this.#present.size === 0 || !volumes.every((name) => this.#present.has(name))) return;
    this.#hasBegun = true;
    this.#complete.resolve();
  }

  /** Resolves when the writers of all volumes are frozen. @throws NeedsStopError; Error */
  async join(volume: string, isWhole: IsWhole, ended: AbortSignal): Promise<Frozen> {
    if (this.#hasBegun) throw new Error("the other volumes of its tasks were frozen without it");
    const signal = AbortSignal.any([ended, this.thawed]);
    this.#present.set(volume, isWhole);
    this.expect(this.#expected);
    // The writers need not wait for the end of a restic that was interrupted.
    ended.addEventListener("abort", () => this.leave(volume));
    this.#frozen ??= this.#complete.promise.then(() => this.#freeze([...this.#present.keys()]));
    await abortable(this.#frozen, signal);
    const check = (): Promise<void> => this.#check(volume);
    await check();
    return { signal, endsAtMs: this.#endsAtMs, hasWriters: this.#freezers.size > 0, check };
  }

  /** Must be called when the step of a volume has ended in any way. The writers thaw after the last one. */
  leave(volume: string): void {
    this.#present.delete(volume);
    this.expect(this.#expected.filter((name) => name !== volume));
    if (this.#present.size === 0 && (this.#hasBegun || this.#expected.length === 0))
      this.#thawed.abort(new Error("the tasks have thawed"));
  }

  async #freeze(volumes: readonly string[]): Promise<void> {
    const { freezes, runDir } = this.#node;
    const { thawed } = this;
    const interrupt = (reason: Error): void => this.#thawed.abort(reason);
    for (const limitMs = performance.now() + SETTLE_MS; this.#mustWait(volumes, limitMs);) {
      await pause(SETTLE_POLL_MS, thawed);
      thawed.throwIfAborted();
    }
    thawed.throwIfAborted();
    const writers = this.#writers(volumes).filter(({ id }) => !freezes.isStopping(id));
    this.#freezers = new Map(writers.flatMap((task) => [freezerOf(task) ?? []].flat().map((one) => [task.id, one])));
    // A container that somebody has paused stays so.
    const freezers = [...this.#freezers.values()].filter(isThawed);
    const taskIds = writers.flatMap((task) => [task.id, ownerTaskId(task) ?? []].flat());
    const name = randomBytes(8).toString("hex");
    const removeRecord = recordFreeze(runDir, name, { taskIds, freezers });
    const overrun = new Error(
      `the final pass did not finish within ${humanDuration(this.#limitMs)}, so the tasks were thawed and the pass was discarded; ` +
        `check the repository's speed, or set ${BACKUP_LABEL.dump} or ${BACKUP_LABEL.stop}`,
    );
    this.#endsAtMs = performance.now() + this.#limitMs;
    const cancelLimit = after(this.#limitMs, () => interrupt(overrun));
    const watchdog = this.#startWatchdog(name, freezers);
    thawed.addEventListener("abort", () => {
      cancelLimit();
      for (const freezer of freezers) setFreezer(freezer, "thawed");
      removeRecord();
      void watchdog.then((input) => input.end("thawed\n"));
    });
    freezes.add({ taskIds, volumes, thawed, interrupt });
    await abortable(watchdog, thawed);
    const frozen = writers.filter(({ id }) => this.#freezers.has(id));
    for (let attempt = 1; ; attempt++) {
      await this.#bringToRest(freezers);
      const answers = await Promise.all(this.#present.values().map((isWhole) => isWhole(frozen)));
      if (answers.every(Boolean)) return;
      if (attempt === MAX_ATTEMPTS) throw new NeedsStopError("a database has data outside of its volume");
      thawed.throwIfAborted();
      for (const freezer of freezers) setFreezer(freezer, "thawed");
      await pause(ATTEMPT_PAUSE_MS, thawed);
    }
  }

  async #bringToRest(freezers: readonly string[]): Promise<void> {
    const { thawed } = this;
    thawed.throwIfAborted();
    for (const limitMs = performance.now() + FREEZING_MS; ;) {
      for (const freezer of freezers) setFreezer(freezer, "frozen");
      if (freezers.every(isAtRest)) return;
      if (performance.now() > limitMs)
        throw new Error("a task cannot be frozen, because it waits for a disk or a share");
      await pause(FREEZING_POLL_MS, thawed);
      thawed.throwIfAborted();
    }
  }

  /** Whether another backup has frozen a writer, or one is about to get or to lose its process. */
  #mustWait(volumes: readonly string[], limitMs: number): boolean {
    const { freezes } = this.#node;
    const isUnsettled = (task: Task): boolean => freezes.isStopping(task.id) || freezerOf(task) === undefined;
    return this.#writers(volumes).some(
      (task) => freezes.isFrozen(task.id) || (performance.now() < limitMs && isUnsettled(task)),
    );
  }

  #writers(volumes: readonly string[]): readonly Task[] {
    return this.#node
      .tasks()
      .filter((task) => stateOf(task) === TaskState.STARTING || stateOf(task) === TaskState.RUNNING)
      .filter((task) => volumeUses(task).some(({ name, isWritable }) => isWritable && volumes.includes(name)));
  }

  /** @returns the watchdog's input, once it is ready. Its end ends the freeze */
  #startWatchdog(name: string, freezers: readonly string[]): Promise<Writable> {
    const { nodeId, isUnit, runDir } = this.#node;
    const unitFolder = isUnit ? join(runDir, "backups") : undefined;
    const scripts = new ScriptRunner({ name: `${nodeId.slice(0, 8)}-${name}`, unitFolder, purpose: "backup" });
    const text = watchdogScript(freezers, Math.ceil(this.#limitMs / 1000) + WATCHDOG_DELAY_SECONDS);
    return new Promise((resolve) => {
      const connect = (input: Writable, output: Readable): void => void output.on("data", () => resolve(input));
      scripts.run({ text, isPrivileged: true, connect }, new AbortController().signal).then(
        () => this.#thawed.abort(new Error("the watchdog of the frozen tasks has ended, so the tasks were thawed")),
        (error: Error) => this.#thawed.abort(error),
      );
    });
  }

  async #check(volume: string): Promise<void> {
    const references = await this.#node.volumes.references(volume);
    this.thawed.throwIfAborted();
    const isHarmless = (task: Task): boolean => {
      const freezer = this.#freezers.get(task.id);
      const uses = volumeUses(task).filter(({ name }) => name === volume);
      return freezer ? isAtRest(freezer) : uses.length > 0 && !uses.some(({ isWritable }) => isWritable);
    };
    const tasks = this.#node.tasks();
    const harmless = new Set(tasks.filter(isHarmless).map(({ id }) => id));
    // A task that has no process yet waits for the thaw.
    const running = tasks.filter((task) => stateOf(task) === TaskState.RUNNING);
    checkUnused(
      volume,
      references.filter(({ taskId = "" }) => !harmless.has(taskId)),
      running.filter(({ id }) => !harmless.has(id)),
    );
  }
}
