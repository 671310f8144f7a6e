/**
 * The node's tasks: tasks that managers assign are run, and tasks that they withdraw are removed.
 *
 * The worker does not depend on managers being reachable: an agent that starts continues with the tasks on its disk, and no task
 * is ended until a manager says so.
 */

import type { AssignmentsMessage } from "../../api/generated/docker/swarmkit/v1/dispatcher.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, type TaskStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Clock, systemClock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { isOneOff, taskLabel } from "../../model/labels/task-label.js";
import { SENT_WHILE_HELD_LABEL } from "../../model/service-digest.js";
import { expandPayload, type PayloadSpecs } from "../../model/template/payload-template.js";
import { TemplateError } from "../../model/template/syntax.js";
import { expandTask, type TemplateNode } from "../../model/template/task-template.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { runtimeName } from "../../model/workload.js";
import { Semaphore } from "../concurrency.js";
import { backOffMs } from "../retry-backoff.js";
import { type Executor, type Payloads, type TaskController, TaskError } from "../runtime/contract.js";
import { AssignmentSet, type Assignments, type TaskChanges } from "./assignment-set.js";
import { OneOffController } from "./one-off-controller.js";
import type { TaskNetwork } from "./sandbox-lifecycle.js";
import { taskSteps } from "./steps/task-steps.js";
import { type TaskDependencies, TaskManager } from "./task-manager.js";
import { type TaskRecords, TaskStore } from "./task-store.js";

export interface WorkerOptions {
  readonly stateDir: string;
  /** Where the tasks are recorded; by default in files in the state folder. */
  readonly records?: TaskRecords;
  readonly executors: readonly Executor[];
  /** The node's policy, which gets tasks with their templates expanded. See {@link TaskDependencies.refusal}. */
  readonly refusal?: TaskDependencies["refusal"];
  /** Chooses the tasks to which that policy applies; by default all. */
  readonly isChecked?: (task: Task) => boolean;
  readonly network: TaskNetwork;
  readonly freezes?: TaskDependencies["freezes"];
  /** Called when a task's status changed, so that managers hear of it. */
  readonly report: (taskId: string, status: TaskStatus) => void;
  /** Is told of the same changes, and may delay the removal of a task while it reads its log. */
  readonly failures?: { note(task: Task): void; saving(taskId: string): Promise<void> | undefined };
  readonly log: Log;
  readonly clock?: Clock;
  readonly random?: () => number;
  /** The node's data for the templates of tasks; empty by default. */
  readonly node?: TemplateNode;
  /** How many tasks are started at once; 16 by default, so that a large assignment does not overload the host. */
  readonly startsAtOnce?: number;
  /** How long the sandbox of an ended task lingers, in milliseconds; 3,000 by default. See {@link TaskDependencies.lingerMs}. */
  readonly lingerMs?: number;
}

/** The limit on attempts to remove an orphaned task. With the backoff they span about a minute or more, enough for an engine to restart. */
const PURGE_ATTEMPTS = 20;
/** Task ids become file names. */
const TASK_ID = /^\w[\w.-]*$/;

export class Worker {
  readonly #options: WorkerOptions;
  readonly #deps: TaskDependencies;
  readonly #store: TaskRecords;
  readonly #managers = new Map<string, TaskManager>();
  /** Managers of tasks that were withdrawn, until the resources of those tasks are removed. */
  readonly #removing = new Map<string, { readonly manager: TaskManager; readonly gone: Promise<void> }>();
  /** Ids of orphaned tasks whose resources are being removed. */
  readonly #purging = new Set<string>();
  /** Ids of the tasks that the node runs for itself. */
  readonly #own = new Set<string>();
  /** Ids of the services that are held after a recovery. Their tasks stay as they are, whatever is assigned. */
  #kept: ReadonlySet<string> = new Set();
  /** Ids of the tasks that the node had at a recovery. The managers may not know them, so none waits for their end. */
  readonly #inherited = new Set<string>();
  #assigned = new AssignmentSet();
  readonly #payloadSpecs: PayloadSpecs = {
    secret: (id) => this.#assigned.current.secrets.get(id)?.spec,
    config: (id) => this.#assigned.current.configs.get(id)?.spec,
  };
  readonly #uncheckedDeps: TaskDependencies;
  readonly #node: TemplateNode;
  #stopped = false;

  constructor(options: WorkerOptions) {
    const { refusal } = options;
    this.#options = options;
    this.#node = options.node ?? { id: "", hostname: "", architecture: "", os: "" };
    this.#store = options.records ?? new TaskStore(options.stateDir, options.log);
    this.#deps = {
      controllerFor: (task) => this.#controllerFor(task),
      purge: (task) => this.#executorOf(task).purge(task.id),
      refusal: refusal && ((task) => refusal(expandTask(task, this.#node))),
      network: options.network,
      freezes: options.freezes,
      shared: new Map(),
      starts: new Semaphore(options.startsAtOnce ?? 16),
      clock: options.clock ?? systemClock,
      random: options.random ?? Math.random,
      lingerMs: options.lingerMs ?? 3000,
      changed: (task, statusChanged) => this.#changed(task, statusChanged),
      log: options.log,
    };
    this.#uncheckedDeps = { ...this.#deps, refusal: undefined };
  }

  /** Continues with the tasks of the last run. Resources of orphaned tasks are removed in the background. */
  async start(): Promise<void> {
    const tasks = await this.#store.load();
    this.#assigned = new AssignmentSet(tasks);
    const known = new Set(tasks.map((task) => task.id));
    for (const executor of this.#options.executors) void this.#purgeOrphans(executor, known);
    for (const task of tasks) this.#manage(task);
    for (const executor of this.#options.executors) {
      executor.onTraces?.((ids) => this.#purgeUnknown(executor, ids));
    }
  }

  /**
   * Removes what an executor still has of unknown tasks. An engine may take long to answer, so tasks that became known meanwhile
   * are not orphans.
   */
  async #purgeOrphans(executor: Executor, known: ReadonlySet<string>): Promise<void> {
    try {
      const ids = await executor.list();
      this.#purgeUnknown(
        executor,
        ids.filter((id) => !known.has(id)),
      );
    } catch (error) {
      // Without an engine, the request waits until the agent stops.
      if (this.#stopped) return;
      this.#deps.log(`cannot list orphaned tasks of runtime ${executor.runtime}: ${(error as Error).message}`);
    }
  }

  #purgeUnknown(executor: Executor, ids: readonly string[]): void {
    for (const id of ids) {
      const isKnown = this.#managers.has(id) || this.#removing.has(id) || this.#purging.has(id);
      if (!isKnown && !this.#own.has(id) && !this.#stopped) void this.#purge(executor, id);
    }
  }

  /** Stops managing all tasks; they keep running. */
  async stop(): Promise<void> {
    this.#stopped = true;
    for (const manager of this.#managers.values()) manager.detach();
    for (const { manager } of this.#removing.values()) manager.detach();
    await this.#store.flush();
  }

  /** Must be called when a stream of assignments begins. */
  streamOpened(): void {
    this.#assigned.streamOpened();
  }

  /** Applies a message of the assignments stream. @returns "resync" when a message was lost: a new stream must be opened */
  apply(message: AssignmentsMessage): "applied" | "resync" {
    const result = this.#assigned.apply(message);
    if (result.kind === "applied") this.#applyChanges(result.changes);
    return result.kind;
  }

  /** Keeps the tasks of these services, and lets the assignments apply to all others. */
  keep(serviceIds: ReadonlySet<string>): void {
    const isReleased = ({ serviceId }: Task): boolean => before.has(serviceId) && !serviceIds.has(serviceId);
    const before = this.#kept;
    this.#kept = serviceIds;
    if (before.size === 0) for (const id of this.#managers.keys()) this.#inherited.add(id);
    // Otherwise the first complete set of assignments is yet to come, and brings these changes.
    if (!this.#assigned.isComplete) return;
    const { tasks } = this.#assigned.current;
    this.#applyChanges({
      removedIds: this.tasks().flatMap((task) => (isReleased(task) && !tasks.has(task.id) ? task.id : [])),
      updated: [...tasks.values()].filter(
        (task) => isReleased(task) && task.serviceAnnotations?.labels[SENT_WHILE_HELD_LABEL] === undefined,
      ),
    });
  }

  /** The tasks, secrets, configs and volumes that are assigned to this node. Secrets and configs are kept in memory only. */
  get assignments(): Assignments {
    return this.#assigned.current;
  }

  /** Returns the assigned tasks, each with the status that this node gives it. */
  tasks(): readonly Task[] {
    return [...this.#managers.values()].map((manager) => manager.task);
  }

  /** Returns the controller of a task; undefined when there is no such task, or nothing on this node can run it. */
  controller(taskId: string): TaskController | undefined {
    return this.#managers.get(taskId)?.controller;
  }

  /**
   * Lends the controller of a task that no manager has assigned. The task is on no record, so whatever is left of it afterwards, or after a restart of the
   * agent, is removed as an orphan.
   * @throws TaskError when nothing on this node can or may run the task
   */
  async withOwnTask<T>(task: Task, specs: PayloadSpecs, use: (controller: TaskController) => Promise<T>): Promise<T> {
    const refusal = await this.#deps.refusal?.(task);
    if (refusal !== undefined) throw new TaskError(`${taskLabel(task)}: ${refusal}`, true);
    const controller = this.#controllerFor(task, specs);
    this.#own.add(task.id);
    try {
      return await use(controller);
    } finally {
      this.#own.delete(task.id);
    }
  }

  /** Returns the last status of every task, for a manager that is new to this node. */
  statuses(): ReadonlyMap<string, TaskStatus> {
    const result = new Map<string, TaskStatus>();
    for (const { id, status } of this.tasks()) if (status) result.set(id, status);
    return result;
  }

  #applyChanges({ updated, removedIds }: TaskChanges): void {
    const { debug } = this.#deps.log;
    for (const id of removedIds) {
      if (this.#kept.has(this.#managers.get(id)?.task.serviceId ?? "")) continue;
      debug?.(`assignment removed: task ${id}`);
      this.#remove(id);
    }
    for (const task of updated) {
      if (this.#kept.has(task.serviceId)) continue;
      debug?.(`assignment received: task ${task.id} (${taskLabel(task)}), desired ${TaskState[task.desiredState]}`);
      const manager = this.#managers.get(task.id);
      if (manager) this.#update(manager, task);
      else if (TASK_ID.test(task.id)) this.#accept(task);
      else this.#deps.log(`ignoring task with invalid ID ${JSON.stringify(task.id)}`, "warning");
    }
  }

  #update(manager: TaskManager, task: Task): void {
    manager.update(task);
    // A recovered cluster may assign a task that runs here already, and has refused its reports until now.
    const { status } = manager.task;
    const isAhead = status !== undefined && status.state > (task.status?.state ?? TaskState.NEW);
    if (isAhead && this.#inherited.has(task.id)) this.#options.report(task.id, status);
  }

  #accept(task: Task): void {
    const removing = this.#removing.get(task.id);
    if (removing) {
      // The task was withdrawn and assigned again: the new one begins when the resources of the old one are removed.
      void removing.gone.then(() => {
        const wanted = this.#assigned.current.tasks.get(task.id);
        if (wanted && !this.#managers.has(task.id) && !this.#stopped) this.#accept(wanted);
      });
      return;
    }
    // It is accepted when that task is gone.
    if (this.#hasInheritedRival(task)) return;
    this.#store.save(task);
    // The next agent would take a process that is not on record for an orphan.
    this.#manage(task, this.#store.flush());
  }

  /** Whether an inherited task that is not assigned may still use the name or the volumes of a task. */
  #hasInheritedRival(task: Task): boolean {
    // A task that is to end starts nothing, and a deployment may wait for its end.
    if (this.#inherited.size === 0 || task.desiredState > TaskState.RUNNING) return false;
    const volumes = volumeUses(task).map(({ name }) => name);
    return [...this.#inherited].some((id) => {
      const stopping = this.#removing.get(id)?.manager.task;
      const other = stopping ?? this.#managers.get(id)?.task;
      if (!other || this.#assigned.current.tasks.has(id)) return false;
      if (other.serviceAnnotations?.name === task.serviceAnnotations?.name) return true;
      return stopping !== undefined && volumeUses(other).some(({ name }) => volumes.includes(name));
    });
  }

  #manage(task: Task, recorded?: Promise<void>): void {
    const isChecked = this.#options.isChecked?.(task) ?? true;
    const manager = new TaskManager(task, isChecked ? this.#deps : this.#uncheckedDeps, taskSteps);
    this.#managers.set(task.id, manager);
    manager.start(recorded);
  }

  #remove(id: string): void {
    const manager = this.#managers.get(id);
    if (!manager) return;
    this.#managers.delete(id);
    const saving = this.#options.failures?.saving(id);
    const gone = (saving ? saving.then(() => manager.remove()) : manager.remove()).then(() => {
      this.#removing.delete(id);
      if (this.#stopped) return;
      this.#store.delete(id);
      if (!this.#inherited.delete(id)) return;
      const waiting = [...this.#assigned.current.tasks.values()].filter((task) => !this.#managers.has(task.id));
      this.#applyChanges({ removedIds: [], updated: waiting });
    });
    this.#removing.set(id, { manager, gone });
  }

  #changed(task: Task, statusChanged: boolean): void {
    if (this.#stopped) return;
    this.#store.save(task);
    if (!statusChanged || !task.status || this.#removing.has(task.id)) return;
    this.#options.failures?.note(task);
    this.#options.report(task.id, task.status);
  }

  #controllerFor(task: Task, specs = this.#payloadSpecs): TaskController {
    const executor = this.#executorOf(task);
    const expanded = withTemplates(task, () => expandTask(task, this.#node));
    const controllerOf = (one: Task) => executor.controller(one, this.#payloadsOf(expanded, specs));
    return isOneOff(task) ? new OneOffController(expanded, controllerOf) : controllerOf(expanded);
  }

  #executorOf(task: Task): Executor {
    const runtime = runtimeName(task.spec) || "none";
    const executor = this.#options.executors.find((candidate) => candidate.runtime === runtime);
    if (executor) return executor;
    const names = this.#options.executors.map((candidate) => candidate.runtime).join(", ") || "none";
    throw new TaskError(
      `${taskLabel(task)}: this node cannot run tasks of runtime ${runtime} (available: ${names}); use a placement constraint to run the service on another node`,
      true,
    );
  }

  #payloadsOf(task: Task, specs: PayloadSpecs): Payloads {
    const read = (kind: "secret" | "config") => (id: string) => {
      const payload = specs[kind](id);
      return payload && withTemplates(task, () => expandPayload(payload, task, this.#node, specs));
    };
    return { secret: read("secret"), config: read("config"), isComplete: () => this.#assigned.isComplete };
  }

  async #purge(executor: Executor, id: string): Promise<void> {
    const { clock, random, log } = this.#deps;
    this.#purging.add(id);
    // A power cut may have cost the task's record. In doubt it stays, and the executor reports it again.
    if (!this.#assigned.isComplete && executor.mayBeContinued) {
      const mayStay = await executor.mayBeContinued(id).catch(() => true);
      if (mayStay || this.#managers.has(id)) return void this.#purging.delete(id);
    }
    log(`removing orphaned task ${id}`, "warning");
    for (let attempt = 0; attempt < PURGE_ATTEMPTS && !this.#stopped; attempt++) {
      try {
        await executor.purge(id);
        break;
      } catch (error) {
        log(`cannot remove orphaned task ${id}, will retry: ${(error as Error).message}`, "warning");
        await clock.pause(backOffMs(attempt, random()));
      }
    }
    this.#purging.delete(id);
  }
}

/** Expands a template. One that fails would fail again, so the error is fatal. @throws TaskError */
function withTemplates<T>(task: Task, expand: () => T): T {
  try {
    return expand();
  } catch (error) {
    if (!(error instanceof TemplateError)) throw error;
    throw new TaskError(`${taskLabel(task)}: ${error.message}`, true);
  }
}
