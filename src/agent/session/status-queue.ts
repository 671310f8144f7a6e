/**
 * The queue of task statuses for the dispatcher: it keeps the newest status of each task, gathers them for a moment, and has one
 * batch in flight at a time. Pure.
 *
 * The dispatcher accepts or refuses a batch as a whole. The statuses of a refused batch are sent again one by one, so that a
 * single status that is refused does not hold up all others.
 */
import { TaskState, type TaskStatus } from "../../api/generated/docker/swarmkit/v1/types.js";

export interface StatusUpdate {
  readonly taskId: string;
  readonly status: TaskStatus;
}
export type StatusBatch = readonly StatusUpdate[];

/** How long the statuses of a burst are collected into one batch. It trades fewer calls against the delay until a manager learns of a change. */
const STATUS_BATCH_DELAY_MS = 15;
/** A status that follows an idle period of this length is not part of a burst, so it is sent at once: batching would only add latency. */
export const QUIET_MS = 100;
/**
 * How long a task may prepare before that alone is reported. Most tasks are ready sooner, which saves the managers a write. Later states are never
 * held back: the managers must know that a task has begun to start.
 */
const PREPARING_DELAY_MS = 500;
/** The limit on statuses in one call, which bounds the size of the message and the work of resending a rejected batch one by one. */
const MAX_BATCH = 1000;

export class StatusQueue {
  readonly #waiting = new Map<string, TaskStatus>();
  #inFlight: StatusBatch = [];
  /** The statuses of a refused batch, which are sent one by one before everything else. */
  #singleRetries: StatusUpdate[] = [];
  #sendAtMs: number | undefined;
  #lastPutMs = Number.NEGATIVE_INFINITY;

  /** When {@link take} next returns a batch; undefined when nothing waits or a batch is in flight. */
  get sendAtMs(): number | undefined {
    return this.#inFlight.length > 0 ? undefined : this.#sendAtMs;
  }

  put(nowMs: number, taskId: string, status: TaskStatus): void {
    this.#singleRetries = this.#singleRetries.filter((update) => update.taskId !== taskId);
    this.#waiting.set(taskId, status);
    if ((status.state === TaskState.ACCEPTED || status.state === TaskState.PREPARING) && status.err === "") {
      this.#sendBy(nowMs + PREPARING_DELAY_MS);
      return;
    }
    this.#sendBy(nowMs + (nowMs - this.#lastPutMs >= QUIET_MS ? 0 : STATUS_BATCH_DELAY_MS));
    this.#lastPutMs = nowMs;
  }

  #sendBy(latestMs: number): void {
    this.#sendAtMs = Math.min(this.#sendAtMs ?? latestMs, latestMs);
  }

  take(nowMs: number): StatusBatch | undefined {
    if (this.sendAtMs === undefined || nowMs < this.sendAtMs) return undefined;
    const retry = this.#singleRetries.shift();
    if (retry) {
      this.#inFlight = [retry];
    } else {
      this.#inFlight = [...this.#waiting].slice(0, MAX_BATCH).map(([taskId, status]) => ({ taskId, status }));
      for (const { taskId } of this.#inFlight) this.#waiting.delete(taskId);
    }
    if (this.#singleRetries.length === 0 && this.#waiting.size === 0) this.#sendAtMs = undefined;
    return this.#inFlight.length > 0 ? this.#inFlight : undefined;
  }

  /** Notes that the batch in flight arrived. */
  taken(): void {
    this.#inFlight = [];
  }

  /**
   * Notes that the batch in flight may or may not have arrived: its statuses are queued again, unless newer ones have replaced them.
   */
  returned(): void {
    for (const { taskId, status } of [...this.#inFlight, ...this.#singleRetries]) {
      if (!this.#waiting.has(taskId)) this.#waiting.set(taskId, status);
    }
    this.#inFlight = [];
    this.#singleRetries = [];
    if (this.#waiting.size > 0) this.#sendBy(0);
  }

  /** Notes that the dispatcher refused the batch in flight. @returns a log line for each status that was given up */
  refused(reason: string): readonly string[] {
    const batch = this.#inFlight;
    this.#inFlight = [];
    if (batch.length === 1)
      return [
        `the manager rejected the status report of task ${batch[0]!.taskId}: ${reason}; the managers may show an outdated state for this task`,
      ];
    this.#singleRetries.push(...batch.filter(({ taskId }) => !this.#waiting.has(taskId)));
    if (this.#singleRetries.length > 0) this.#sendAtMs = 0;
    return [];
  }
}
