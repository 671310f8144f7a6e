/** Knows which tasks a backup has frozen, so that their checks, starts and stops can allow for that. */
import { aborted, within } from "../async/timeout.js";

export interface Freeze {
  /** The frozen tasks, and those that serve through a frozen sidecar. */
  readonly taskIds: readonly string[];
  /** No task that writes to one of these starts meanwhile. */
  readonly volumes: readonly string[];
  /** Aborted when the tasks have thawed. */
  readonly thawed: AbortSignal;
  /** Thaws the tasks at once, and fails the backup with this error. */
  interrupt(reason: Error): void;
}

/** How long the stop of a frozen task waits for the backup. The managers allow a stop 30 s beyond its grace period. */
const STOP_WAIT_MS = 10_000;

export class TaskFreezes {
  readonly #current = new Set<Freeze>();
  readonly #thawedMs = new Map<string, number>();
  readonly #stopping = new Set<string>();

  add(freeze: Freeze): void {
    this.#current.add(freeze);
    freeze.thawed.addEventListener("abort", () => {
      this.#current.delete(freeze);
      this.noteThawed(freeze.taskIds);
    });
  }

  noteThawed(taskIds: readonly string[]): void {
    for (const id of taskIds) this.#thawedMs.set(id, performance.now());
  }

  isFrozen(taskId: string): boolean {
    return this.#of(taskId) !== undefined;
  }

  /** Whether the task's stop has begun. A freeze would use up its grace period. */
  isStopping(taskId: string): boolean {
    return this.#stopping.has(taskId);
  }

  /** Returns how long ago the task was last frozen: 0 while it is, and infinity if it never was. */
  frozenAgoMs(taskId: string): number {
    return this.isFrozen(taskId) ? 0 : performance.now() - (this.#thawedMs.get(taskId) ?? Number.NEGATIVE_INFINITY);
  }

  /** Runs a check of a task, and repeats it after a freeze that may have spoiled it. @returns undefined if aborted */
  async unfrozen<T>(taskId: string, check: () => Promise<T>, signal: AbortSignal): Promise<T | undefined> {
    while (!signal.aborted) {
      const freeze = this.#of(taskId);
      if (freeze) {
        await aborted(AbortSignal.any([freeze.thawed, signal]));
        continue;
      }
      const thawedMs = this.#thawedMs.get(taskId);
      const result = await check();
      if (!this.isFrozen(taskId) && this.#thawedMs.get(taskId) === thawedMs) return result;
    }
    return undefined;
  }

  /** Returns the freeze that a task has to wait for before it starts to write to these volumes. */
  holding(volumes: readonly string[]): Freeze | undefined {
    return this.#current.values().find((freeze) => freeze.volumes.some((name) => volumes.includes(name)));
  }

  /** Lets no further freeze begin. @returns what the stop has to wait for, so that the task sees its hook and its signal */
  beginStop(taskId: string, label: string): Promise<unknown> | undefined {
    this.#stopping.add(taskId);
    const freeze = this.#of(taskId);
    const interrupt = (): void => freeze?.interrupt(new Error(`task ${label} had to stop during the final pass`));
    return freeze && within(STOP_WAIT_MS, aborted(freeze.thawed)).then(interrupt);
  }

  forget(taskId: string): void {
    this.#thawedMs.delete(taskId);
    this.#stopping.delete(taskId);
  }

  #of(taskId: string): Freeze | undefined {
    return this.#current.values().find(({ taskIds }) => taskIds.includes(taskId));
  }
}
