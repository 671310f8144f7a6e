/** Keeps the cluster's state and the pending tasks up to date with the store, a little at a time. Events only tell which objects to read again. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { allowLabelOf } from "../../model/network/allow-list-labels.js";
import { PIN_LABEL } from "../../model/volumes/volume-directories.js";
import type { StoreEvent } from "../../store/change.js";
import type { StoreReader } from "../../store/tables.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { isOnNode, isSchedulable, isWanted } from "../task-rules/task-life.js";
import { isStaying } from "../task-rules/task-succession.js";
import { ClusterState } from "./cluster-state.js";
import type { NodeEntry } from "./node-entry.js";
import { PendingTasks } from "./pending-tasks.js";
import type { WorkBudget } from "./work-budget.js";

/** The estimated costs of reading a node and a task from the store, in the units of {@link WorkBudget}. */
const NODE_WORK = 10;
const TASK_WORK = 5;

export class Observer {
  readonly state: ClusterState;
  readonly pending: PendingTasks;
  readonly #proxies: TaskHooks["proxies"];
  readonly #companions: TaskHooks["companions"];
  readonly #nodeIds = new Set<string>();
  readonly #taskIds = new Set<string>();
  /** The objects that existed at the beginning, and how many of them have been read. */
  #firstNodes: readonly Node[] = [];
  #firstTasks: readonly Task[] = [];
  #nodesSeen = 0;
  #tasksSeen = 0;
  #hasNewCapacity = false;

  constructor(seed: number, features: TaskHooks) {
    this.pending = new PendingTasks(features);
    this.#proxies = features.proxies;
    this.#companions = features.companions;
    this.state = new ClusterState(seed);
  }

  begin(read: StoreReader): void {
    this.#firstNodes = read.all("node");
    this.#firstTasks = read.all("task");
  }

  notice(event: StoreEvent): void {
    if (event.kind === "node") {
      this.#nodeIds.add(event.object.id);
    } else if (event.kind === "task") {
      const { object: task, previous } = event;
      this.pending.withVolumes.retry(task.serviceAnnotations?.name ?? "");
      const isRelabelled =
        previous !== undefined && isSchedulable(task) && labelDemands(task) !== labelDemands(previous);
      if (isRelabelled) this.pending.delete(task.id, task.nodeId);
      if (isRelabelled || (matters(task, previous) && !(event.action === "update" && this.#isAsDecided(task))))
        this.#taskIds.add(task.id);
    } else if (event.kind === "resource" && event.object.kind === this.#proxies?.kind) {
      for (const { id } of this.state.entries()) this.#nodeIds.add(id);
    } else {
      this.pending.withVolumes.retry(event.object.id);
    }
  }

  get isBehind(): boolean {
    return (
      this.#nodeIds.size > 0 ||
      this.#taskIds.size > 0 ||
      this.#nodesSeen < this.#firstNodes.length ||
      this.#tasksSeen < this.#firstTasks.length
    );
  }

  /** Schedules the tasks again that have waited long enough for their former nodes. */
  releaseHeld(nowMs: number): void {
    for (const id of this.pending.release(({ untilMs }) => untilMs <= nowMs)) this.#taskIds.add(id);
  }

  /** Settles a decision that is in the store now, or never will be. Until then, the decision takes precedence over the store. */
  settle(taskId: string): void {
    const reservation = this.state.place(taskId);
    if (!reservation?.isDecision) return;
    reservation.isDecision = false;
    this.#taskIds.add(taskId);
  }

  /**
   * Reads the objects that have changed from the store.
   * @returns whether nothing is left to read; false when the budget is spent
   */
  catchUp(read: StoreReader, nowMs: number, budget: WorkBudget): boolean {
    while (this.#nodesSeen < this.#firstNodes.length) {
      if (!budget.spend(NODE_WORK)) return false;
      this.#resyncNode(this.#firstNodes[this.#nodesSeen++]!.id, read);
    }
    for (const id of this.#nodeIds) {
      if (!budget.spend(NODE_WORK)) return false;
      this.#nodeIds.delete(id);
      this.#resyncNode(id, read);
    }
    while (this.#tasksSeen < this.#firstTasks.length) {
      if (!budget.spend(TASK_WORK)) return false;
      const { id } = this.#firstTasks[this.#tasksSeen++]!;
      const task = read.get("task", id);
      if (task && !isOnNode(task)) this.state.seePast(task, nowMs);
      this.#resyncTask(id, task, read, nowMs);
    }
    for (const id of this.#taskIds) {
      if (!budget.spend(TASK_WORK)) return false;
      this.#taskIds.delete(id);
      this.#resyncTask(id, read.get("task", id), read, nowMs);
    }
    this.#firstNodes = [];
    this.#firstTasks = [];
    this.#nodesSeen = 0;
    this.#tasksSeen = 0;
    if (this.#hasNewCapacity) this.pending.retryGroups();
    this.#hasNewCapacity = false;
    return true;
  }

  /** Returns whether the event only confirms what the state contains already. */
  #isAsDecided(task: Task): boolean {
    if (!isOnNode(task) || !isWanted(task)) return false;
    const reservation = this.state.place(task.id);
    if (!reservation?.isDecision || reservation.entry.id !== task.nodeId) return false;
    reservation.isDecision = false;
    return true;
  }

  #resyncNode(id: string, read: StoreReader): void {
    const node = read.get("node", id);
    if (!node) this.state.removeNode(id);
    else if (!this.state.setNode(node, this.#proxies?.runOn(read, node))) return;
    this.#hasNewCapacity = true;
    this.pending.retryNode(id);
    for (const taskId of this.pending.release(({ nodeId }) => nodeId === id)) this.#taskIds.add(taskId);
  }

  #resyncTask(id: string, task: Task | undefined, read: StoreReader, nowMs: number): void {
    const before = this.state.place(id);
    if (before?.isDecision) return;
    this.#resourcesReleased(task ? this.state.see(task, nowMs) : this.state.forget(id));
    const nodeId = task?.nodeId ?? before?.entry.id ?? "";
    if (task && isSchedulable(task)) this.pending.add(task, this.#companions?.concerns(read, task));
    else this.pending.delete(id, nodeId);
  }

  #resourcesReleased(entry: NodeEntry | undefined): void {
    if (!entry) return;
    this.#hasNewCapacity = true;
    this.pending.retryNode(entry.id);
  }
}

/** The only demands of a task that can change while it waits. */
function labelDemands({ serviceAnnotations }: Task): string {
  return `${allowLabelOf(serviceAnnotations)} ${serviceAnnotations?.labels[PIN_LABEL]}`;
}

/** Whether a change of a task matters to the scheduler. The steps from ASSIGNED to RUNNING do not, nor does a task that has no addresses yet. */
function matters(task: Task, previous: Task | undefined): boolean {
  if (!previous || previous === task) return isOnNode(task) || isSchedulable(task);
  if (isSchedulable(task) !== isSchedulable(previous)) return true;
  if (!isOnNode(task)) return isOnNode(previous);
  return (
    !isOnNode(previous) ||
    task.nodeId !== previous.nodeId ||
    isStaying(task) !== isStaying(previous) ||
    task.assignedGenericResources !== previous.assignedGenericResources
  );
}
