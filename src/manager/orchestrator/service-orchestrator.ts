/** Runs the reconcilers of the services that have changed, and writes what they decide to the store. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Clock } from "../../async/clock.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { TimerQueue } from "../../async/timer-queue.js";
import { hasBudget } from "../../model/budgets/budget-labels.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Selector } from "../../store/watch-hub.js";
import type { Dependencies } from "../dependencies.js";
import type { Reconciler } from "../loop/control-loop.js";
import type { ActionGroup } from "./action.js";
import { ActionApplier } from "./action-applier.js";
import { isOrphaned } from "./reaper.js";
import { ServiceReconciler, type ServiceTimer } from "./service-reconciler.js";
import { historyLimitOf, serviceStoreView } from "./service-store-view.js";
import type { TaskHooks } from "./task-hooks.js";

export interface OrchestratorOptions extends Dependencies<"store" | "clock" | "random"> {
  readonly features: TaskHooks;
}

/** The maximum number of steps in one call, so that the allocator and the scheduler can start on the first tasks of a large service. */
const MAX_STEPS_PER_TURN = 2000;
/** A pass yields to the event loop after this time, so that a large service does not delay heartbeats. */
const SLICE_MS = 2;
/** No event tells that a node has been back for long enough for its members to count. */
const BUDGET_RETRY_MS = 1000;

export class ServiceOrchestrator implements Reconciler {
  readonly name = "orchestrator";
  readonly selectors: readonly Selector[] = [
    { kind: "service" },
    { kind: "task" },
    { kind: "node" },
    { kind: "cluster" },
  ];
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #actor: ActionApplier;
  readonly #features: TaskHooks;
  /** Reconcilers by service id, including those of removed services that still have tasks. */
  readonly #reconcilers = new Map<string, ServiceReconciler>();
  /** Reconcilers with something to do, in the order in which it came up. */
  readonly #dirty = new Set<ServiceReconciler>();
  readonly #timers = new TimerQueue<string, { readonly serviceId: string; readonly key: ServiceTimer["key"] }>();
  readonly #orphans = new Set<string>();
  /** Reconcilers with a step that waits for their budget. They decide anew when a member or a node has changed, and every second. */
  readonly #waiting = new Set<ServiceReconciler>();
  #retryAtMs = 0;

  constructor({ store, clock, random, features }: OrchestratorOptions) {
    this.#store = store;
    this.#clock = clock;
    this.#actor = new ActionApplier(clock, random, features);
    this.#features = features;
  }

  begin(read: StoreReader): void {
    for (const service of read.all("service")) this.#dirty.add(this.#open(service.id, read));
    for (const task of read.all("task")) {
      if (task.serviceId === "") this.#noticeOrphan(task);
      else if (!this.#reconcilers.has(task.serviceId)) this.#dirty.add(this.#open(task.serviceId, read));
    }
  }

  noticed(events: readonly StoreEvent[]): boolean {
    for (const event of events) {
      switch (event.kind) {
        case "service":
          this.#handleService(event);
          break;
        case "task":
          this.#handleTask(event);
          break;
        case "node":
          this.#handleNode(event.object, event.action === "update" ? event.previous : undefined);
          break;
        case "cluster":
          if (event.previous && historyLimitOf(event.object) !== historyLimitOf(event.previous))
            this.#resync(this.#reconcilers.values());
          break;
        default:
      }
    }
    if (this.#waiting.size > 0 && events.some((event) => this.#mayFreeBudget(event))) this.#retryWaiting();
    return this.#dirty.size > 0 || this.#orphans.size > 0;
  }

  async reconcile(): Promise<number | undefined> {
    for (const { serviceId, key } of this.#timers.take(this.#clock.now())) {
      const reconciler = this.#reconcilers.get(serviceId);
      if (!reconciler) continue;
      reconciler.ring(key);
      this.#dirty.add(reconciler);
    }
    if (this.#clock.now() >= this.#retryAtMs) this.#retryWaiting();
    await this.#removeOrphans();
    for (let done = 0; this.#dirty.size > 0 && done < MAX_STEPS_PER_TURN;) {
      const [reconciler] = this.#dirty;
      this.#dirty.delete(reconciler!);
      // A service that a feature gives back gets a new reconciler with that change.
      if (this.#store.view((read) => this.#features.ownsTasks(read, reconciler!.id))) this.#close(reconciler!);
      else done += await this.#serve(reconciler!);
    }
    if (this.#dirty.size > 0) return this.#clock.now();
    return this.#waiting.size > 0
      ? Math.min(this.#retryAtMs, this.#timers.nextMs ?? this.#retryAtMs)
      : this.#timers.nextMs;
  }

  /**
   * Runs one pass of a reconciler and applies its steps.
   * @returns the number of steps that were applied
   */
  async #serve(reconciler: ServiceReconciler): Promise<number> {
    try {
      const { steps, timers } = await this.#inTimeSlices(
        reconciler.pass(serviceStoreView(this.#store, this.#clock.now(), this.#features)),
      );
      for (const { key, atMs } of timers) {
        this.#timers.set(`${reconciler.id}/${key ?? ""}`, atMs, { serviceId: reconciler.id, key });
      }
      await this.#store.batch(steps, (tx, step: ActionGroup) => {
        if (!this.#actor.perform(tx, reconciler.id, step)) this.#waiting.add(reconciler);
      });
      // What changed during the pass, or exceeded its limit, is left to the next one; other services come first.
      if (reconciler.isDirty) this.#dirty.add(reconciler);
      if (reconciler.isOver) this.#close(reconciler);
      return steps.length;
    } catch (error) {
      reconciler.resyncAll();
      this.#dirty.add(reconciler);
      throw error;
    } finally {
      await this.#store.turns.next();
    }
  }

  /** Runs a generator in short time slices, so that it does not hold up other work. The result does not depend on the pacing. */
  async #inTimeSlices<T>(work: Generator<undefined, T>): Promise<T> {
    let endMs = performance.now() + SLICE_MS;
    for (;;) {
      const step = work.next();
      if (step.done) return step.value;
      if (performance.now() < endMs) continue;
      await this.#store.turns.next();
      endMs = performance.now() + SLICE_MS;
    }
  }

  async #removeOrphans(): Promise<void> {
    const ids = [...this.#orphans];
    await this.#store.batch(ids, (tx, id) => {
      const task = tx.get("task", id);
      if (task && isOrphaned(task)) tx.remove("task", id);
    });
    for (const id of ids) this.#orphans.delete(id);
  }

  #open(serviceId: string, read: Pick<StoreReader, "get">): ServiceReconciler {
    return getOrAdd(
      this.#reconcilers,
      serviceId,
      () => new ServiceReconciler(serviceId, read.get("service", serviceId)),
    );
  }

  #close(reconciler: ServiceReconciler): void {
    this.#dirty.delete(reconciler);
    this.#waiting.delete(reconciler);
    this.#reconcilers.delete(reconciler.id);
  }

  #handleService({ action, object: service }: StoreEvent & { readonly kind: "service" }): void {
    const known = this.#reconcilers.get(service.id);
    const reconciler = known ?? this.#store.view((read) => this.#open(service.id, read));
    reconciler.handleService(action === "remove" ? undefined : service);
    if (reconciler.isDirty) this.#dirty.add(reconciler);
  }

  #handleTask(event: StoreEvent & { readonly kind: "task" }): void {
    const { serviceId } = event.object;
    if (serviceId === "") {
      if (event.action !== "remove") this.#noticeOrphan(event.object);
      return;
    }
    const reconciler = this.#reconcilers.get(serviceId) ?? this.#store.view((read) => this.#open(serviceId, read));
    if (reconciler.handleTask(event)) this.#dirty.add(reconciler);
  }

  #noticeOrphan(task: Task): void {
    if (isOrphaned(task)) this.#orphans.add(task.id);
  }

  #handleNode(node: Node, previous: Node | undefined): void {
    if (previous && placementFacts(node) === placementFacts(previous)) return;
    for (const reconciler of this.#reconcilers.values()) {
      if (!reconciler.isGlobal) continue;
      reconciler.handleNode(node.id, undefined);
      this.#dirty.add(reconciler);
    }
    const tasks = this.#store.view((read) => read.find("task", "node", node.id));
    for (const task of tasks) {
      const reconciler = this.#reconcilers.get(task.serviceId);
      if (!reconciler) continue;
      reconciler.handleNode(node.id, task);
      this.#dirty.add(reconciler);
    }
  }

  #retryWaiting(): void {
    this.#resync(this.#waiting);
    this.#waiting.clear();
    this.#retryAtMs = this.#clock.now() + BUDGET_RETRY_MS;
  }

  #mayFreeBudget(event: StoreEvent): boolean {
    if (event.kind !== "task") return true;
    return hasBudget(this.#store.view((read) => read.get("service", event.object.serviceId))?.spec);
  }

  #resync(reconcilers: Iterable<ServiceReconciler>): void {
    for (const reconciler of reconcilers) {
      reconciler.resyncAll();
      this.#dirty.add(reconciler);
    }
  }
}

/** The properties of a node that decide which tasks may run on it. */
export function placementFacts({ spec, status, description, role }: Node): string {
  return JSON.stringify([
    spec?.availability,
    status?.state,
    status?.addr,
    role,
    spec?.annotations?.labels,
    description?.hostname,
    description?.platform,
    description?.engine?.labels,
  ]);
}
