/** The types that describe a service and its progress while a client waits for it to converge. */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { nodeNameOrId } from "../../model/nodes/node-name.js";
import { isOutdated } from "../../model/nodes/node-state.js";
import { taskRefusal } from "../../model/status/task-report.js";
import { slotKey } from "../../model/task-states.js";
import { whyHeldBack } from "../volumes/waiting-task.js";

export { slotKey };

/** The progress of one slot: a replica of a service, or a node of a global service. */
export interface SlotProgress {
  /** The key of the slot, which stays the same in every progress report. */
  readonly key: string;
  /** The slot's number, or 0 for a global service. */
  readonly slot: number;
  readonly nodeId: string;
  /** The state of the slot's task; undefined while there is no task with the new specification. */
  readonly state: TaskState | undefined;
  /** The reason why the task is not running; empty when nothing is known. */
  readonly reason: string;
  /** Says that the reason is a hold, or the error of the slot's previous task. */
  readonly reasonKind?: "hold" | "previous-attempt";
  /** Whether the reason says what the user has to change, so that it is shown in full. */
  readonly isAdvice?: boolean;
  /** Whether the task's program has been started. A task is STARTING both before that and until it is healthy. */
  readonly hasProcess?: boolean;
}

/** The prefix of a reason that comes from the previous task of the slot, because the present one has none yet. */
export const PREVIOUS_ATTEMPT_PREFIX = "attempt before: ";

/** Returns why a task does not run: its own error or hold, or else the error of the attempt that has `failed`. */
export function slotReason(
  current: Task,
  failed: Task | undefined,
): Pick<SlotProgress, "reason"> & Partial<SlotProgress> {
  const { status } = current;
  if (status?.err && !taskRefusal(status).hold) return { reason: status.err };
  const held = status?.err || whyHeldBack(current);
  if (held) return { reason: held, reasonKind: "hold", isAdvice: true };
  if (!failed || status?.state === TaskState.RUNNING) return { reason: "" };
  return { reason: PREVIOUS_ATTEMPT_PREFIX + failed.status!.err, reasonKind: "previous-attempt" };
}

/** How far a service has converged to its specification. */
export interface Progress {
  readonly slots: readonly SlotProgress[];
  readonly running: number;
  /** The number of slots in which a task runs, also with an earlier specification. */
  readonly serving: number;
  /** For a job, the number of slots that have completed in this run. */
  readonly completed?: number;
  /** The number of tasks that shall run; undefined while a global service has none yet. */
  readonly wanted: number | undefined;
  /** The number of replicas that cannot start, because another one has their volume. Nothing waits for them. */
  readonly surplus?: number;
  /** The number of tasks that shall stop and have not stopped yet. */
  readonly stopping: number;
  /** The pre-start step that the tasks wait for, in words. */
  readonly step?: string | undefined;
  /** Names the running tasks whose routed ports accept no connections, where no update waits for them, and those of which the engine warns. */
  readonly warning?: string;
  /** For a scheduled job, which has nothing to wait for: when it runs, in words. */
  readonly schedule?: string;
  /** Whether everything that was requested runs, apart from surplus replicas, and nothing else. */
  readonly converged: boolean;
  /** The time after which the judge fails the version unless its fault ends. It is rounded up. */
  readonly leftMs?: number | undefined;
  /** Where no such time runs: how long the update in progress may stall. */
  readonly progressDeadlineMs?: number | undefined;
}

/** The state of a service at one moment. */
export interface ServiceView {
  readonly service: Service;
  /** All tasks of the service. */
  readonly tasks: readonly Task[];
  /** The ids of the tasks that have the service's present specification. */
  readonly upToDate: ReadonlySet<string>;
  /** The ids of the nodes that are ready; on other nodes it cannot be seen that a task stops. */
  readonly readyNodes: ReadonlySet<string>;
  /** The ids of the nodes that are down. A task there keeps its last state while it may not be replaced, and does not count as running. */
  readonly downNodes?: ReadonlySet<string>;
  /** The names of the nodes that get no new tasks until they are upgraded, by their ids. */
  readonly outdatedNodes?: ReadonlyMap<string, string>;
  /** Whether the requested change is itself a rollback. */
  readonly rollbackWanted: boolean;
}

/** Counts the tasks that shall stop and have not stopped yet, as far as this can be seen. */
export function stoppingTasks({ tasks, readyNodes }: Pick<ServiceView, "tasks" | "readyNodes">): number {
  return tasks.filter((task) => isStopping(task) && readyNodes.has(task.nodeId)).length;
}

export function isStopping({ desiredState, status }: Task): boolean {
  return desiredState > TaskState.COMPLETE && (status?.state ?? 0) <= TaskState.RUNNING;
}

/** Returns the tasks that have the service's present specification. */
export function currentTasks({ tasks, upToDate }: Pick<ServiceView, "tasks" | "upToDate">): readonly Task[] {
  return tasks.filter(({ id }) => upToDate.has(id));
}

export function outdatedNames(nodes: readonly Node[]): ReadonlyMap<string, string> {
  return new Map(nodes.filter(isOutdated).map((node) => [node.id, nodeNameOrId(node)]));
}
