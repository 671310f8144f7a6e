/** Holds the pending tasks that name volumes. Each is decided on by itself, because each may have a node of its own. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";

/** What a task waits for when any node may help. */
export const ANY_NODE = "*";

interface Waiting {
  readonly task: Task;
  readonly keys: readonly string[];
}

export class VolumeTasks {
  readonly #due = new Map<string, Task>();
  readonly #waiting = new Map<string, Waiting>();
  /** The ids of the waiting tasks, by the ids of the objects that they wait for. */
  readonly #byKey = new Map<string, Set<string>>();

  get hasDue(): boolean {
    return this.#due.size > 0;
  }

  /** The tasks that are to be decided on. The caller deletes each, or lets it rest. */
  get due(): IterableIterator<Task> {
    return this.#due.values();
  }

  add(task: Task): void {
    this.#wake(task.id);
    this.#due.set(task.id, task);
  }

  delete(taskId: string): void {
    this.#wake(taskId);
    this.#due.delete(taskId);
  }

  /** Lets a task wait until one of some nodes, pins or services changes. @param keys their ids, or {@link ANY_NODE} */
  rest(task: Task, keys: readonly string[]): void {
    this.delete(task.id);
    this.#waiting.set(task.id, { task, keys });
    for (const key of keys) this.#byKey.set(key, (this.#byKey.get(key) ?? new Set()).add(task.id));
  }

  /** Decides again on the tasks that wait for an object. */
  retry(key: string): void {
    for (const taskId of this.#byKey.get(key) ?? []) this.retryTask(taskId);
  }

  retryTask(taskId: string): void {
    const task = this.#wake(taskId);
    if (task) this.#due.set(taskId, task);
  }

  #wake(taskId: string): Task | undefined {
    const waiting = this.#waiting.get(taskId);
    if (!waiting) return undefined;
    this.#waiting.delete(taskId);
    for (const key of waiting.keys) {
      const taskIds = this.#byKey.get(key);
      if (taskIds?.delete(taskId) && taskIds.size === 0) this.#byKey.delete(key);
    }
    return waiting.task;
  }
}
