/** Holds the tasks of one service and one specification that wait for a node, and the reason that was written to their status. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeNeeds } from "./plugins.js";
import type { RankingRules } from "./ranking.js";
import { versionKey } from "./recent-failures.js";
import { type Requirements, requirementsOf } from "./requirements.js";
import type { Strategy } from "./strategy.js";

/** The shortest time after which a new reason is written to many tasks, because each node that is added may change the counts in it. */
const REASON_INTERVAL_MS = 5000;
/** Up to this many tasks get a new reason at once, because they fit into one commit. */
const MANY_TASKS = 100;

/** A task's place in its group's queue. */
export interface QueuedTask {
  readonly task: Task;
  readonly group: PendingGroup;
  /** Whether the task no longer waits, so that the queue skips it. */
  isGone: boolean;
}

export function rulesOf({ serviceId, specVersion, spec }: Task): RankingRules {
  return {
    serviceId,
    version: versionKey(serviceId, specVersion?.index),
    maxReplicas: spec?.placement?.maxReplicas ?? 0,
  };
}

export class PendingGroup {
  readonly key: string;
  readonly rules: RankingRules;
  readonly #sample: Task;
  readonly #features: NodeNeeds;
  #requirements: Requirements | undefined;
  /** The waiting tasks, oldest first; those before the head have been removed. */
  #queue: QueuedTask[] = [];
  #head = 0;
  #size = 0;
  /** The tasks to which the current reason has not been written yet; undefined while there has been no reason. */
  #unreported: Set<QueuedTask> | undefined;
  #reason = "";
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #nextReportMs: number | undefined;

  constructor(key: string, sample: Task, features: NodeNeeds) {
    this.key = key;
    this.rules = rulesOf(sample);
    this.#sample = sample;
    this.#features = features;
  }

  get size(): number {
    return this.#size;
  }

  /** When a new reason is to be written, even if there is nothing else to do. */
  get retellAtMs(): number | undefined {
    return this.#nextReportMs;
  }

  /** Whether the current reason has been written to all tasks of the group. */
  get isTold(): boolean {
    return !this.#unreported || this.#unreported.size === 0;
  }

  requirements(clusterDefault: Strategy): Requirements {
    this.#requirements ??= requirementsOf(this.#sample, clusterDefault, this.#features);
    return this.#requirements;
  }

  /** Discards the requirements that were read, because the cluster's default strategy has changed. */
  forgetRequirements(): void {
    this.#requirements = undefined;
  }

  add(task: Task): QueuedTask {
    const waiting: QueuedTask = { task, group: this, isGone: false };
    this.#queue.push(waiting);
    this.#size++;
    this.#unreported?.add(waiting);
    return waiting;
  }

  delete(waiting: QueuedTask): void {
    waiting.isGone = true;
    this.#size--;
    this.#unreported?.delete(waiting);
    if (this.#queue[this.#head] === waiting) this.#head++;
    if (this.#queue.length > 2 * this.#size + MANY_TASKS) this.#compact();
  }

  /** The task that has been waiting the longest. */
  first(): QueuedTask | undefined {
    while (this.#queue[this.#head]?.isGone) this.#head++;
    return this.#queue[this.#head];
  }

  /** Lists the waiting tasks, oldest first. */
  all(): readonly QueuedTask[] {
    return this.#queue.filter(({ isGone }) => !isGone);
  }

  /** Marks a task so that the reason is written to it again. */
  untell(waiting: QueuedTask): void {
    this.#unreported?.add(waiting);
  }

  /**
   * Records that no node takes any of the tasks.
   * @returns the ids of the tasks to which the reason is to be written; each counts as done once it has been taken from the generator
   */
  *refuse(reason: string, nowMs: number): Generator<string> {
    this.#nextReportMs = undefined;
    if (reason !== this.#reason) {
      if (this.#size <= MANY_TASKS || nowMs >= this.#reportedAtMs + REASON_INTERVAL_MS) {
        this.#reason = reason;
        this.#reportedAtMs = nowMs;
        this.#compact();
        this.#unreported = new Set(this.#queue);
      } else {
        this.#nextReportMs = this.#reportedAtMs + REASON_INTERVAL_MS;
      }
    }
    for (const waiting of this.#unreported ?? []) {
      this.#unreported?.delete(waiting);
      yield waiting.task.id;
    }
  }

  #compact(): void {
    this.#queue = this.#queue.slice(this.#head).filter(({ isGone }) => !isGone);
    this.#head = 0;
  }
}
