/**
 * Records which tasks have run in the same container, one after the other. Only the newest may touch it, each has its
 * part of the log, and the last to be removed takes the container with it. A container with one task has no record.
 */
import { join } from "node:path";
import { readIfExists } from "../../host/missing-file.js";
import type { Log } from "../../log/log.js";
import { jsonOf } from "../../model/text/decode.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import type { ContainerDetails } from "./engine-types.js";

/** The file in the state folder. */
export const CONTAINER_RUNS_FILE = "container-runs.json";

export interface ContainerRun {
  readonly taskId: string;
  /** The task for which the container was created. Its id is in the container's labels, and in the paths of its mounts. */
  readonly firstTaskId: string;
  /** When the task has got the container, in milliseconds since 1970; 0 for the first. */
  readonly sinceMs: number;
  /** When the next task has got it. */
  readonly untilMs?: number;
  /** The time of the container's last start when the task got it, as the engine writes that. */
  readonly startedBefore?: string;
}

export class ContainerRuns {
  readonly #file: string;
  readonly #log: Log;
  #runs: ReadonlyMap<string, ContainerRun>;

  constructor(stateDir: string, log: Log) {
    this.#file = join(stateDir, CONTAINER_RUNS_FILE);
    this.#log = log;
    const stored = jsonOf(readIfExists(this.#file) ?? "");
    this.#runs = byTask(Array.isArray(stored) ? stored : []);
  }

  of(taskId: string): ContainerRun | undefined {
    return this.#runs.get(taskId);
  }

  firstTaskOf(taskId: string): string {
    return this.of(taskId)?.firstTaskId ?? taskId;
  }

  /** Whether a later task has got the task's container. */
  isOver(taskId: string): boolean {
    return this.of(taskId)?.untilMs !== undefined;
  }

  /** Whether another task has run in the task's container, and has not been removed. */
  isShared(taskId: string): boolean {
    return this.#runsIn(this.firstTaskOf(taskId)).some((run) => run.taskId !== taskId);
  }

  /** Replaces each id of a container's first task by the ids of all its tasks. */
  tasksIn(firstTaskIds: readonly string[]): readonly string[] {
    const runs = Map.groupBy(this.#runs.values(), ({ firstTaskId }) => firstTaskId);
    return [...new Set(firstTaskIds.flatMap((id) => runs.get(id)?.map(({ taskId }) => taskId) ?? id))];
  }

  get taskIds(): readonly string[] {
    return [...this.#runs.keys()];
  }

  /** Returns a container's state as a task sees it: until that task has started it, it is like a new one. */
  seenBy(taskId: string, container: ContainerDetails): ContainerDetails {
    const { State: state } = container;
    const startedBefore = this.of(taskId)?.startedBefore;
    if (startedBefore === undefined) return container;
    if (state.Status === "exited" && state.StartedAt === startedBefore)
      return { ...container, State: { ...state, Status: "created", Health: null } };
    // The engine keeps the results of the earlier tasks' health checks.
    const log = state.Health?.Log?.filter(({ End }) => Date.parse(End) >= Date.parse(state.StartedAt));
    return log ? { ...container, State: { ...state, Health: { ...state.Health!, Log: log } } } : container;
  }

  /** Gives a stopped container to a task. @throws Error when that cannot be recorded */
  handOver(firstTaskId: string, taskId: string, startedBefore: string, nowMs: number): void {
    const known = this.#runsIn(firstTaskId);
    const earlier = known.length > 0 ? known : [{ taskId: firstTaskId, firstTaskId, sinceMs: 0 }];
    const ended = earlier.map((run) => ({ untilMs: nowMs, ...run }));
    const runs = byTask([...this.#runs.values(), ...ended, { taskId, firstTaskId, sinceMs: nowMs, startedBefore }]);
    this.#write(runs);
    this.#runs = runs;
  }

  /** A full disk must not keep a task from being removed. The next agent then removes it again, as an orphan. */
  forget(taskId: string): void {
    if (!this.#runs.has(taskId)) return;
    this.#runs = byTask([...this.#runs.values()].filter((run) => run.taskId !== taskId));
    try {
      this.#write(this.#runs);
    } catch (error) {
      this.#log(`cannot record the removal of task ${taskId}: ${(error as Error).message}`, "warning");
    }
  }

  #runsIn(firstTaskId: string): readonly ContainerRun[] {
    return [...this.#runs.values()].filter((run) => run.firstTaskId === firstTaskId);
  }

  #write(runs: ReadonlyMap<string, ContainerRun>): void {
    replaceFileSync(this.#file, JSON.stringify([...runs.values()]));
  }
}

function byTask(runs: readonly ContainerRun[]): ReadonlyMap<string, ContainerRun> {
  return new Map(runs.map((run) => [run.taskId, run]));
}
