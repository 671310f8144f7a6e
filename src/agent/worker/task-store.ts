/**
 * The node's tasks on disk, one file each: the task as assigned, with the last status that the node gave it. From them, an agent
 * that starts knows what to continue with before any manager is reachable.
 *
 * Writes block nobody: a changed task is marked as dirty and written a moment later, in its state at that time. A file is
 * replaced as a whole. It is not synced to disk: running tasks do not survive a power failure either, and a status that was lost
 * in a crash of the agent is recovered by asking the executor.
 */

import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { attempt } from "../../async/attempt.js";
import type { Log } from "../../log/log.js";
import { replaceStateFile } from "../state-file.js";

const SUFFIX = ".task";
/**
 * The delay that batches the status changes of starting tasks into one round of writes. A change that a crash loses meanwhile is recovered from the executor.
 */
const FLUSH_DELAY_MS = 200;
/** The number of concurrent writes, which is the default size of libuv's thread pool: more would only queue. */
const MAX_CONCURRENT_WRITES = 4;

/** The persistent store of a node's tasks, from which a restarted agent continues. */
export interface TaskRecords {
  load(): Promise<readonly Task[]>;
  save(task: Task): void;
  delete(taskId: string): void;
  /** Resolves when all changes that were marked before are written, or have been reported as impossible to write. */
  flush(): Promise<void>;
}

export class TaskStore implements TaskRecords {
  readonly #folder: string;
  readonly #log: Log;
  /** The tasks to write, by id; undefined means that the file is to be deleted. */
  readonly #dirty = new Map<string, Task | undefined>();
  #timer: NodeJS.Timeout | undefined;
  #writing: Promise<void> = Promise.resolve();
  /** The round of writes after the one in progress: it includes everything that is marked before it begins. */
  #next: Promise<void> | undefined;

  constructor(stateDir: string, log: Log) {
    this.#folder = join(stateDir, "worker");
    this.#log = log;
  }

  /** Loads all tasks from disk. A file that cannot be read is reported and removed: its task counts as unknown. */
  async load(): Promise<readonly Task[]> {
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    const tasks: Task[] = [];
    for (const name of await readdir(this.#folder)) {
      const path = join(this.#folder, name);
      const task = name.endsWith(SUFFIX) ? decode(await readFile(path)) : undefined;
      if (task && `${task.id}${SUFFIX}` === name) {
        tasks.push(task);
        continue;
      }
      if (name.endsWith(SUFFIX)) this.#log(`removing invalid task file ${path}`, "warning");
      await rm(path, { force: true });
    }
    return tasks;
  }

  save(task: Task): void {
    this.#mark(task.id, task);
  }

  delete(taskId: string): void {
    this.#mark(taskId, undefined);
  }

  /** Resolves when all changes that were marked before are written, or have been reported as impossible to write. */
  flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#next ??= this.#writing.then(() => {
      this.#next = undefined;
      this.#writing = this.#writeAll();
      return this.#writing;
    });
    return this.#next;
  }

  #mark(taskId: string, task: Task | undefined): void {
    this.#dirty.set(taskId, task);
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.flush();
    }, FLUSH_DELAY_MS);
  }

  async #writeAll(): Promise<void> {
    const batch = [...this.#dirty];
    this.#dirty.clear();
    const writer = async () => {
      for (let entry = batch.pop(); entry; entry = batch.pop()) await this.#write(...entry);
    };
    await Promise.all(Array.from({ length: MAX_CONCURRENT_WRITES }, writer));
  }

  async #write(id: string, task: Task | undefined): Promise<void> {
    const path = join(this.#folder, `${id}${SUFFIX}`);
    try {
      if (!task) return await rm(path, { force: true });
      await replaceStateFile(path, Task.encode(task).finish());
    } catch (error) {
      this.#log(`cannot write the state of task ${id}: ${(error as Error).message}`, "warning");
    }
  }
}

function decode(bytes: Uint8Array): Task | undefined {
  // The caller reports the failure, with the file's path.
  return attempt(() => Task.decode(bytes));
}
