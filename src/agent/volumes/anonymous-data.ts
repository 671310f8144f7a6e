/** Finds the tasks whose anonymous volumes hold files. The node reports them in its description, where managers and clients read them. */

import { lstat, opendir } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { pause } from "../../async/timeout.js";
import type { Log } from "../../log/log.js";
import {
  isDatabasePath,
  keepsDatabase,
  keepsPath,
  keepsVolumes,
  type OwnVolumes,
  ownVolumesOf,
} from "../../model/volumes/replica-volumes.js";
import { REPORTED_NAMES } from "../../model/volumes/unpinned-data.js";
import type { TaskController } from "../runtime/contract.js";

/** Each change of the report makes the node register again, which managers allow only every few seconds. */
const LOOK_INTERVAL_MS = 10_000;
/** How long a task stays in the report without another look, so that temporary files do not change the report all the time. */
const KEEP_MS = 300_000;
/** The limit on the tasks in the report, which is stored with the node. */
const MAX_TASKS = 500;
/** The limit on the entries that are read in one volume. A larger volume counts as holding files. */
const MAX_ENTRIES = 2000;
/** The time that an engine gets to fill a new volume from the image. */
const FILLING_MS = 60_000;

export type NodeTasks = Pick<AnonymousDataOptions, "tasks" | "controller">;

export interface AnonymousDataOptions {
  readonly tasks: () => readonly Task[];
  readonly controller: (taskId: string) => TaskController | undefined;
  readonly onChange: () => void;
  /** Runs before each look. */
  readonly onLook?: () => Promise<void> | undefined;
  readonly log: Log;
}

interface FilledVolumes {
  readonly targets: readonly string[];
  /** Those that the task's replica keeps, which the leader may pin. */
  readonly names: OwnVolumes;
  readonly atMs: number;
}

export class AnonymousData {
  readonly #options: AnonymousDataOptions;
  readonly #stop = new AbortController();
  #found = new Map<string, FilledVolumes>();
  #reported = this.#found;
  #wake = new AbortController();
  /** The ids of the running tasks of databases that have caused a look. */
  #databases: ReadonlySet<string> = new Set();

  constructor(options: AnonymousDataOptions) {
    this.#options = options;
  }

  /** The targets of the volumes by the ids of their tasks, as JSON; undefined when there are none. It may name tasks that have ended. */
  get report(): string | undefined {
    return this.#reported.size === 0 ? undefined : textOf(this.#reported);
  }

  async start(): Promise<void> {
    const { signal } = this.#stop;
    for (; !signal.aborted; await pause(LOOK_INTERVAL_MS, AbortSignal.any([signal, this.#wake.signal]))) {
      this.#wake = new AbortController();
      await this.#options.onLook?.();
      await this.#look();
      // Do not report again only because a task has ended.
      const ended = this.#options.tasks().filter(({ status }) => status?.state !== TaskState.RUNNING);
      const stillTrue = [...this.#reported].filter(([id]) => !ended.some((task) => task.id === id));
      if (textOf(stillTrue) === textOf(this.#found) || signal.aborted) continue;
      this.#reported = this.#found;
      this.#options.onChange();
    }
  }

  /** Looks at once at a database that has started, so that its data is pinned before a drain could leave it behind. */
  onTasks(): void {
    const isNew = (task: Task): boolean =>
      task.status?.state === TaskState.RUNNING && keepsDatabase(task) && Object.keys(ownVolumesOf(task)).length === 0;
    const ids = new Set(this.#options.tasks().flatMap((task) => (isNew(task) ? task.id : [])));
    if (!ids.isSubsetOf(this.#databases)) this.#wake.abort();
    this.#databases = ids;
  }

  stop(): void {
    this.#stop.abort();
  }

  async #look(): Promise<void> {
    const { tasks, controller, log } = this.#options;
    const found = new Map<string, FilledVolumes>();
    for (const task of tasks()) {
      const { id, status } = task;
      if (status?.state !== TaskState.RUNNING || found.size === MAX_TASKS || this.#stop.signal.aborted) continue;
      let entry = this.#found.get(id);
      try {
        const atMs = performance.now();
        if (!entry || atMs > entry.atMs + KEEP_MS) entry = { ...(await findingsOf(task, controller(id))), atMs };
      } catch (error) {
        log.debug?.(`cannot look at the anonymous volumes of task ${id}: ${(error as Error).message}`);
      }
      if (entry && entry.targets.length + Object.keys(entry.names).length > 0) found.set(id, entry);
    }
    this.#found = found;
  }
}

function textOf(findings: Iterable<readonly [string, FilledVolumes]>): string {
  const all = [...findings];
  const named = all.flatMap(([id, { names }]) => (Object.keys(names).length > 0 ? [[id, names]] : []));
  return JSON.stringify({
    ...Object.fromEntries(all.map(([id, { targets }]) => [id, targets])),
    ...(named.length > 0 && { [REPORTED_NAMES]: Object.fromEntries(named) }),
  });
}

/** A database's directory counts before it has files. @throws Error when the task's runtime does not answer */
async function findingsOf(task: Task, controller: TaskController | undefined): Promise<Omit<FilledVolumes, "atMs">> {
  const targets = await filledTargets(controller);
  const volumes = keepsVolumes(task) ? ((await controller?.anonymousVolumes?.()) ?? []) : [];
  const kept = volumes.filter(
    ({ target }) => keepsPath(task, target) && (targets.includes(target) || isDatabasePath(task, target)),
  );
  return { targets, names: Object.fromEntries(kept.flatMap(({ name, target }) => (name ? [[target, name]] : []))) };
}

/** Returns the targets of a running task's anonymous volumes that hold files. @throws Error when its runtime does not answer */
export async function filledTargets(task: TaskController | undefined): Promise<readonly string[]> {
  const targets: string[] = [];
  for (const { path, target } of (await task?.anonymousVolumes?.()) ?? []) {
    if (await containsFiles(path)) targets.push(target);
  }
  return targets.sort();
}

/**
 * Whether a volume has a file that a task has written. Folders and empty files do not count, because mount points are such. Neither do copies of the
 * image's files, which keep modification times from before the volume was created.
 * @param path the volume's data, in a folder that is as old as the volume
 */
export async function containsFiles(path: string): Promise<boolean> {
  const createdMs = (await unlessGone(lstat(dirname(path))))?.mtimeMs ?? 0;
  const folders = [path];
  let entries = 0;
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for await (const entry of (await unlessGone(opendir(folder))) ?? []) {
      if (++entries > MAX_ENTRIES) return true;
      const inner = join(folder, entry.name);
      if (entry.isDirectory()) folders.push(inner);
      const file = entry.isFile() ? await unlessGone(lstat(inner)) : undefined;
      if (file?.size && (file.mtimeMs >= createdMs || file.ctimeMs > createdMs + FILLING_MS)) return true;
    }
  }
  return false;
}

function unlessGone<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));
}
