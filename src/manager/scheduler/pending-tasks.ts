/** Holds all tasks that wait for a node: those that any node may take, in groups, and those that wait for one certain node. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { predecessorId } from "../task-rules/task-succession.js";
import { PendingGroup, type QueuedTask } from "./pending-group.js";
import { versionKey } from "./recent-failures.js";
import { ANY_NODE, VolumeTasks } from "./volume-tasks.js";

/** The node for which a task is held, and until when. */
interface Held {
  readonly nodeId: string;
  readonly untilMs: number;
}

export class PendingTasks {
  readonly #features: TaskHooks;
  /** The tasks whose volumes have yet to be looked at, or keep them waiting. Those that may run anywhere join their groups afterwards. */
  readonly withVolumes = new VolumeTasks();
  readonly #groups = new Map<string, PendingGroup>();
  readonly #waiting = new Map<string, QueuedTask>();
  /** The tasks that wait for a certain node, by the id of the node. */
  readonly #preassigned = new Map<string, Map<string, Task>>();
  /** The replicas that wait for the nodes with their containers, by the id of the task. */
  readonly #held = new Map<string, Held>();
  readonly #dueGroups = new Set<PendingGroup>();
  readonly #dueTasks = new Map<string, Task>();

  constructor(features: TaskHooks) {
    this.#features = features;
  }

  get hasDue(): boolean {
    return this.#dueGroups.size > 0 || this.#dueTasks.size > 0 || this.withVolumes.hasDue;
  }

  /** Groups that are to be scheduled. The caller reports when it has finished with one. */
  get dueGroups(): IterableIterator<PendingGroup> {
    return this.#dueGroups.values();
  }

  /** Tasks that are to be scheduled on a certain node. */
  get dueTasks(): IterableIterator<Task> {
    return this.#dueTasks.values();
  }

  /** When the first held task has waited long enough. */
  get heldUntilMs(): number | undefined {
    if (this.#held.size === 0) return undefined;
    return this.#held.values().reduce((first, { untilMs }) => Math.min(first, untilMs), Number.POSITIVE_INFINITY);
  }

  /** Sets a task aside until it is released or added again. */
  hold(task: Task, nodeId: string, untilMs: number): void {
    this.delete(task.id, task.nodeId);
    this.#held.set(task.id, { nodeId, untilMs });
  }

  /** Forgets some held tasks. @returns their ids, for the caller to add them again */
  release(isDue: (held: Held) => boolean): readonly string[] {
    const ids = [...this.#held].filter(([, held]) => isDue(held)).map(([id]) => id);
    for (const id of ids) this.#held.delete(id);
    return ids;
  }

  /** @param hasCompanions whether the task is decided on by itself, as those with volumes are */
  add(task: Task, hasCompanions = false): void {
    this.#held.delete(task.id);
    if (task.nodeId !== "" && !hasCompanions) {
      const tasks = this.#preassigned.get(task.nodeId) ?? new Map<string, Task>();
      this.#preassigned.set(task.nodeId, tasks);
      if (tasks.has(task.id)) return;
      tasks.set(task.id, task);
      this.#dueTasks.set(task.id, task);
      return;
    }
    if (this.#waiting.has(task.id)) return;
    if (hasCompanions || this.#features.binding?.concerns(task)) this.withVolumes.add(task);
    else this.addToGroup(task);
  }

  /** Adds a task that any node may take. */
  addToGroup(task: Task): void {
    // Each successor is placed as if its own predecessor were gone, so the decision on one says nothing about the next.
    const key = predecessorId(task) === undefined ? groupKey(task) : task.id;
    const group = getOrAdd(this.#groups, key, () => new PendingGroup(key, task, this.#features));
    this.#waiting.set(task.id, group.add(task));
    this.#dueGroups.add(group);
  }

  /**
   * Removes a task that is no longer pending.
   * @param nodeId the node that the task is bound to, if any
   */
  delete(taskId: string, nodeId: string): void {
    const tasks = this.#preassigned.get(nodeId);
    if (tasks?.delete(taskId)) {
      this.#dueTasks.delete(taskId);
      if (tasks.size === 0) this.#preassigned.delete(nodeId);
    }
    this.#held.delete(taskId);
    this.withVolumes.delete(taskId);
    const waiting = this.#waiting.get(taskId);
    if (waiting) this.deleteWaiting(waiting);
  }

  /** Removes a task from its group, as when it has been given a node. */
  deleteWaiting(waiting: QueuedTask): void {
    const { task, group } = waiting;
    this.#waiting.delete(task.id);
    group.delete(waiting);
    if (group.size > 0) return;
    this.#groups.delete(group.key);
    this.#dueGroups.delete(group);
  }

  /** Marks a group as processed; it then waits for something to change. */
  rest(group: PendingGroup): void {
    this.#dueGroups.delete(group);
  }

  /** Continues with a group after the others have had their turn. */
  postpone(group: PendingGroup): void {
    if (this.#dueGroups.delete(group)) this.#dueGroups.add(group);
  }

  /** Marks a preassigned task as processed; it then waits for its node to change. */
  restTask(taskId: string): void {
    this.#dueTasks.delete(taskId);
  }

  /** Schedules a task again, because the reason why it waits may not have been written. */
  retryTask(taskId: string): void {
    this.withVolumes.retryTask(taskId);
    const waiting = this.#waiting.get(taskId);
    if (waiting) {
      waiting.group.untell(waiting);
      this.#dueGroups.add(waiting.group);
    }
    for (const tasks of this.#preassigned.values()) {
      const task = tasks.get(taskId);
      if (task) this.#dueTasks.set(taskId, task);
    }
  }

  /** Schedules all groups again, because some node has more free resources than before. */
  retryGroups(): void {
    for (const group of this.#groups.values()) this.#dueGroups.add(group);
  }

  /** Schedules the tasks that wait for this node again, because it has more free resources. */
  retryNode(nodeId: string): void {
    for (const task of this.#preassigned.get(nodeId)?.values() ?? []) this.#dueTasks.set(task.id, task);
    this.withVolumes.retry(nodeId);
    this.withVolumes.retry(ANY_NODE);
  }

  /** Discards the requirements that were read for all groups, so that they are read again. */
  forgetRequirements(): void {
    for (const group of this.#groups.values()) group.forgetRequirements();
    this.retryGroups();
  }

  /**
   * Schedules the groups that have a new reason to write by now.
   * @returns when the next group has one to write
   */
  retell(nowMs: number): number | undefined {
    let next: number | undefined;
    for (const group of this.#groups.values()) {
      const atMs = group.retellAtMs;
      if (atMs === undefined) continue;
      if (atMs <= nowMs) this.#dueGroups.add(group);
      else next = Math.min(next ?? atMs, atMs);
    }
    return next;
  }
}

/** The key of the group that a task belongs to. A task without a version is a group by itself. */
export function groupKey({ id, serviceId, specVersion }: Task): string {
  return specVersion ? versionKey(serviceId, specVersion.index) : id;
}
