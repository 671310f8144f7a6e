/** A slot is a number in a replicated service, or a node in a global one, with the tasks that have occupied it one after the other. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { changedMs, createdMs } from "../../model/task-states.js";
import { isWanted, stateOf } from "../task-rules/task-life.js";
import type { SlotVolumes } from "./task-hooks.js";

export { changedMs, createdMs };

export interface Slot {
  readonly number: number;
  /** The node of the slot; empty in a replicated service. */
  readonly nodeId: string;
  /** The tasks of the slot, oldest first. */
  readonly tasks: readonly Task[];
  /** When tasks that have since ended came up, by their id and in ms since 1970, as far as this manager saw it. */
  readonly cameUpMs?: ReadonlyMap<string, number> | undefined;
}

/** What the orchestrators need to know of the cluster besides the service and its tasks. */
export interface ClusterContext {
  readonly nowMs: number;
  /** The constraints that the service has now: one that it has dropped no longer binds its tasks. If undefined, each task's own constraints apply. */
  readonly constraints?: readonly string[] | undefined;
  /** How long the service's tasks may wait for their connections before they stop; undefined for the default. */
  readonly drainTimeoutMs?: number | undefined;
  /** What the service's volumes mean for its slots; undefined when they mean nothing. */
  readonly volumes?: SlotVolumes | undefined;
  node(id: string): Node | undefined;
  /** Whether a secret, a config or a network that the task needs has been removed, so that its version cannot run again. */
  isObsolete?(task: Task): boolean;
  /** Whether the task is to be restarted in its own container. */
  awaitsRestart?(task: Task): boolean;
  /** Whether one of Docker's managers could become the leader. */
  hasDockerManager?(): boolean;
  /**
   * Returns the ports on which a running task refuses the connections of the proxies, or has yet to pass a route check;
   * none where no proxy serves its routes.
   */
  silentPorts?(task: Task): readonly number[];
}

/** Whether a task of the slot may start only when all others are known to have ended. */
export function isExclusive(slot: Slot, { volumes }: ClusterContext): boolean {
  return volumes?.isExclusive(slot.number) ?? false;
}

/** Whether the slot's tasks run one after the other, whatever the order of updates. */
export function isSerial(slot: Slot, context: ClusterContext): boolean {
  return context.volumes?.hasServer === true || isExclusive(slot, context);
}

export function wantedTasks(slot: Slot): readonly Task[] {
  const { tasks } = slot;
  if (tasks.length === 1) return isWanted(tasks[0]!) ? tasks : [];
  return tasks.filter(isWanted);
}

/** The current task of the slot: the newest one that is meant to run. */
export function currentTask(slot: Slot): Task | undefined {
  return slot.tasks.findLast(isWanted);
}

export function newestTask(slot: Slot): Task | undefined {
  return slot.tasks.at(-1);
}

/** Tasks of the slot before this one, oldest first. */
export function predecessors(slot: Slot, task: Task): readonly Task[] {
  return slot.tasks.slice(0, slot.tasks.indexOf(task));
}

/** Whether the slot is still in use: at least one of its tasks is not to be removed. */
export function isOpen(slot: Slot): boolean {
  for (const { desiredState } of slot.tasks) if (desiredState < TaskState.REMOVE) return true;
  return false;
}

/** Whether one of the tasks in the slot's history has had a node. */
export function wasPlaced(slot: Slot): boolean {
  return slot.tasks.some(({ nodeId }) => nodeId !== "");
}

/** When the task came up; undefined when it did not, or when this manager did not see it. */
export function upSinceMs(slot: Slot, task: Task): number | undefined {
  return stateOf(task) === TaskState.RUNNING ? changedMs(task) : slot.cameUpMs?.get(task.id);
}
