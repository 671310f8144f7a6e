/**
 * Reconciles one service. It knows the service's slots, which of them have changed, and how far its update or job is. This state is loaded from
 * the store and kept up to date by events, so that the cost of a change depends on what it affects. The reconciler only decides what is to be
 * done; its caller does it.
 */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { silentRoutedPorts } from "../../model/ingress/silent-routes.js";
import { CHECK_RESULTS_LABEL, taskLabel } from "../../model/labels/task-label.js";
import { drainTimeoutMs } from "../../model/network/service-traffic.js";
import { silentAwaitedPorts } from "../../model/ports/awaited-ports.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { awaitedChecks } from "../../model/updates/awaited-checks.js";
import { awaitedSibling } from "../../model/volumes/surplus-replicas.js";
import { atMostOneSetting } from "../../model/volumes/volume-use.js";
import type { StoreEvent } from "../../store/change.js";
import { evictionReason } from "../task-rules/eviction.js";
import { hasEnded, stateOf } from "../task-rules/task-life.js";
import { leavingSinceMs, predecessorId } from "../task-rules/task-succession.js";
import type { Action, ActionGroup, Outcome } from "./action.js";
import { sameTasks } from "./dirty.js";
import { isEligibleNode, reconcileGlobalNode } from "./global.js";
import { takeOverHostPort } from "./host-port-takeover.js";
import { jobPhase, reconcileJobNode, reconcileJobSlot } from "./job.js";
import { JobTally } from "./job-tally.js";
import { reapableTasks } from "./reaper.js";
import { reconcileSlot, removeSlot } from "./reconcile-slot.js";
import { type ScalePlan, scaleJob, scaleReplicas } from "./replicated.js";
import { ServiceRules } from "./service-rules.js";
import type { ServiceStoreView } from "./service-store-view.js";
import { isOpen, type Slot } from "./slot.js";
import { isSpare, progressOf } from "./slot-progress.js";
import { type SlotKey, SlotTable } from "./slot-table.js";
import { lastUpdate, updateInProgress } from "./task-marks.js";
import { UpdateTally } from "./update-tally.js";
import { decideUpdate, replaceSlot, type UpdateBudget } from "./updater.js";

export interface ServiceTimer {
  /** The slot that the timer belongs to; undefined for the service as a whole. */
  readonly key: SlotKey | undefined;
  readonly atMs: number;
}

export interface Pass {
  readonly steps: readonly ActionGroup[];
  readonly timers: readonly ServiceTimer[];
}

/** How many slots are examined before a pass yields: few enough to keep to a time slice, without reading the clock for each slot. */
const STRIDE = 50;
/** The maximum number of steps, each of which is one transaction, in one pass, so that a large service does not starve the others. */
const MAX_STEPS = 2000;
/** How often an update that waits for a routed port asks whether a proxy still serves the route. No event reports that. */
const PROXY_CHECK_MS = 5000;
const NO_CONSTRAINTS: readonly string[] = [];

export class ServiceReconciler {
  readonly id: string;
  readonly #table: SlotTable;
  readonly #update = new UpdateTally();
  readonly #job = new JobTally();
  readonly #dirty = new Set<SlotKey>();
  #service: Service | undefined;
  #rules: ServiceRules | undefined;
  #silentPorts: ServiceStoreView["silentPorts"];
  #isLoaded = false;
  #needsResync = true;
  /** Whether something that concerns the service as a whole is to be decided. */
  #isDue = true;

  /**
   * Creates a reconciler, which loads the service's tasks in its first pass.
   * @param service undefined for a service that was removed and has left tasks behind
   */
  constructor(id: string, service: Service | undefined) {
    this.id = id;
    this.#service = service;
    const mode = service?.spec?.mode?.$case;
    this.#table = new SlotTable(mode === "global" || mode === "globalJob");
  }

  /** Whether there is anything to reconcile. */
  get isDirty(): boolean {
    return this.#isDue || this.#needsResync || this.#dirty.size > 0;
  }

  /** Whether the service and all of its tasks have been removed. */
  get isOver(): boolean {
    return this.#service === undefined && this.#isLoaded && this.#table.size === 0;
  }

  get isGlobal(): boolean {
    const mode = this.#service?.spec?.mode?.$case;
    return mode === "global" || mode === "globalJob";
  }

  /**
   * Handles a change of the service.
   * @param service the service as it is now; undefined when it was removed
   */
  handleService(service: Service | undefined): void {
    const before = this.#service;
    this.#service = service;
    this.#isDue = true;
    if (!service || !before || !sameTasks(before, service)) this.#needsResync = true;
    else if (atMostOneSetting(service.spec) !== atMostOneSetting(before.spec)) this.#needsResync = true;
    else if (service.jobStatus !== before.jobStatus) this.#needsResync = true;
    // A pre-start step is cancelled by lowering its job's completions, which begins no new iteration.
    else if (completionsOf(service) !== completionsOf(before)) this.#needsResync = true;
    // Each update decides anew which slots take part in it, and when one is over, the history that it needed may be deleted.
    else if (lastUpdate(service) !== lastUpdate(before)) this.#needsResync = true;
    else if (updateInProgress(service) !== updateInProgress(before)) this.#needsResync = true;
    // An update may go on with other settings.
    else if (service.spec !== before.spec && updateInProgress(service) !== undefined) this.#needsResync = true;
  }

  /**
   * Handles a change of one of the service's tasks.
   * @returns whether there is anything to reconcile
   */
  handleTask(event: StoreEvent & { readonly kind: "task" }): boolean {
    const { action, object: task, previous } = event;
    const wasSilent = previous !== undefined && hasEnded(task) && Boolean(this.#silentPorts?.(previous).length);
    const key = action === "remove" ? this.#forget(task) : this.#table.put(task, previous, wasSilent);
    if (action === "remove" || this.#matters(task, previous, key)) this.#dirty.add(key);
    return this.isDirty;
  }

  #forget(task: Task): SlotKey {
    const slot = this.#table.get(this.#table.keyOf(task));
    const key = this.#table.remove(task);
    if (slot && this.#table.get(key) !== slot) {
      this.#update.forget(slot);
      this.#job.forget(slot);
      this.#isDue = true;
    }
    return key;
  }

  /**
   * Handles a change of a node.
   * @param task a task on the node; undefined to check whether the node should have one
   */
  handleNode(nodeId: string, task: Task | undefined): void {
    this.#dirty.add(task ? this.#table.keyOf(task) : nodeId);
  }

  /** Handles a timer that has expired. */
  ring(key: SlotKey | undefined): void {
    if (key === undefined) this.#isDue = true;
    else this.#dirty.add(key);
  }

  resyncAll(): void {
    this.#needsResync = true;
  }

  /** Decides what is to be done now. It yields now and then; what changes meanwhile, or exceeds the limit, is left to the next pass. */
  *pass(cluster: ServiceStoreView): Generator<undefined, Pass> {
    if (!this.#isLoaded) yield* this.#load(cluster);
    if (this.#needsResync) yield* this.#markAllDirty(cluster);
    this.#isDue = false;
    const keys = [...this.#dirty];
    this.#dirty.clear();
    const service = this.#service;
    if (!service) return { steps: yield* this.#endSlots(keys), timers: [] };
    const isHeldBack = cluster.isHeldBack?.(service) ?? false;
    if (isHeldBack && this.#table.size === 0) return { steps: [], timers: [] };
    const constraints = service.spec?.task?.placement?.constraints ?? NO_CONSTRAINTS;
    const forRoutes = cluster.replacesForRoutes?.(service);
    const nodeOf = (id: string) => cluster.node(id);
    const rules = new ServiceRules(service, nodeOf, this.#rules, cluster.network, forRoutes, cluster.planFacts);
    this.#rules = rules;
    this.#silentPorts = silentPortsIn(rules, cluster);
    const view = {
      ...cluster,
      silentPorts: this.#silentPorts,
      constraints,
      drainTimeoutMs: drainTimeoutMs(service.spec),
      volumes: cluster.volumesOf?.(service),
    };
    const timers: ServiceTimer[] = [];
    yield* this.#updateTallies(keys, rules, view, timers);
    const handled = new Set<Slot>();
    const count = yield* this.#scale(rules, view);
    if (count.isPartial) this.#isDue = true;
    for (const slot of [...count.removed, ...(count.reopened ?? [])]) handled.add(slot);
    const steps: ActionGroup[] = [...count.steps, ...(isHeldBack ? [] : this.#replace(rules, view, handled, timers))];
    yield* this.#reconcileSlots(keys, rules, view, handled, steps, timers);
    return { steps, timers: soonest(timers) };
  }

  *#load(view: ServiceStoreView): Generator<undefined, void> {
    let loaded = 0;
    for (const { id } of view.tasksOf(this.id)) {
      // The task may have changed since the list was made.
      const task = view.task(id);
      if (task && !this.#table.has(task)) this.#table.put(task);
      if (++loaded % STRIDE === 0) yield;
    }
    this.#isLoaded = true;
  }

  *#markAllDirty(view: ServiceStoreView): Generator<undefined, void> {
    this.#needsResync = false;
    this.#update.clear();
    this.#job.clear();
    let noted = 0;
    for (const key of this.#table.keys()) {
      this.#dirty.add(key);
      if (++noted % (STRIDE * 10) === 0) yield;
    }
    if (this.isGlobal) for (const { id } of view.nodes()) this.#dirty.add(id);
  }

  /** Updates the tallies of the service's update or job. */
  *#updateTallies(
    keys: readonly SlotKey[],
    rules: ServiceRules,
    view: ServiceStoreView,
    timers: ServiceTimer[],
  ): Generator<undefined, void> {
    let examined = 0;
    for (const key of keys) {
      const slot = this.#table.get(key);
      if (slot) this.#tallySlot(key, slot, rules, view, timers);
      if (++examined % STRIDE === 0) yield;
    }
  }

  #tallySlot(key: SlotKey, slot: Slot, rules: ServiceRules, view: ServiceStoreView, timers: ServiceTimer[]): void {
    if (rules.iteration !== undefined) {
      this.#job.see(slot, jobPhase(slot, rules));
      return;
    }
    // Nodes that cannot run a task now take no part in the update.
    if (!isOpen(slot) || (rules.isGlobal && !isEligibleNode(view.node(slot.nodeId), rules))) {
      this.#update.forget(slot);
      return;
    }
    const progress = progressOf(slot, rules, view);
    // The other slots wait for this one's sidecars, which may need the new owner to come back.
    const isIdle = progress.phase === "old" && progress.isRunning && view.areSidecarsAway?.(slot.tasks[0]!);
    const seen = isIdle ? { ...progress, isRunning: false, isPrimary: false } : progress;
    this.#update.see(slot, seen, isSpare(slot, progress, view.historyLimit));
    const { busyUntilMs, awaited } = progress;
    if (rules.update !== undefined && awaited && stateOf(awaited) === TaskState.RUNNING) {
      timers.push({ key, atMs: view.nowMs + PROXY_CHECK_MS });
    }
    if (busyUntilMs !== undefined && busyUntilMs > view.nowMs) timers.push({ key, atMs: busyUntilMs });
  }

  *#scale(rules: ServiceRules, view: ServiceStoreView): Generator<undefined, ScalePlan> {
    switch (rules.service.spec?.mode?.$case) {
      case "replicated":
        return yield* scaleReplicas(rules, this.#table, view, MAX_STEPS);
      case "replicatedJob":
        return scaleJob(rules, this.#table, this.#job, MAX_STEPS);
      default:
        return { steps: [], removed: [], isPartial: false };
    }
  }

  #replace(rules: ServiceRules, view: ServiceStoreView, handled: Set<Slot>, timers: ServiceTimer[]): ActionGroup[] {
    if (rules.iteration !== undefined) return [];
    for (const slot of handled) this.#update.forget(slot);
    const decision = decideUpdate(rules.service, rules.settings, this.#update, view.nowMs, this.#budget(rules, view));
    if (decision.wakeAtMs !== undefined) timers.push({ key: undefined, atMs: decision.wakeAtMs });
    const { update } = rules;
    // Slots without a running task wait for the update to begin. A restart would give them the new version unwatched.
    if (decision.change && update === undefined) {
      for (const slot of this.#update.next(this.#update.idle, () => false)) handled.add(slot);
    }
    if (decision.change) return [[decision.change]];
    if (update === undefined) return [];
    if (decision.start === 0) return this.#unblock(rules, view, handled, timers);
    if (decision.start > MAX_STEPS) this.#isDue = true;
    const next = this.#update.next(Math.min(decision.start, MAX_STEPS), (slot) => handled.has(slot));
    return next.map((slot) => {
      handled.add(slot);
      return replaceSlot(slot, rules.settings.order, update, view);
    });
  }

  /** Helps only the slot that has waited longest, so that one at a time is interrupted, whatever the parallelism. */
  #unblock(rules: ServiceRules, view: ServiceStoreView, handled: Set<Slot>, timers: ServiceTimer[]): ActionGroup[] {
    const { awaited } = this.#update;
    const slot = awaited && this.#table.get(this.#table.keyOf(awaited));
    if (!slot) return [];
    const { steps, wakeAtMs } = takeOverHostPort(slot, this.#table.slots(), rules, view);
    if (wakeAtMs !== undefined) timers.push({ key: undefined, atMs: wakeAtMs });
    if (steps.length > 0) handled.add(slot);
    return [...steps];
  }

  /** Returns what the service's budget means for its update; undefined without either. */
  #budget({ service, update }: ServiceRules, view: ServiceStoreView): UpdateBudget | undefined {
    if (update === undefined || !view.obeysBudget?.(service)) return undefined;
    const task = this.#update.dueToStop();
    const reason = task && view.budgetWait?.(service, task);
    return {
      wait: reason ? { kind: "budget", member: taskLabel(task), text: reason } : undefined,
      changedMs: view.lastMemberChangeMs?.(service) ?? 0,
    };
  }

  *#reconcileSlots(
    keys: readonly SlotKey[],
    rules: ServiceRules,
    view: ServiceStoreView,
    handled: ReadonlySet<Slot>,
    steps: ActionGroup[],
    timers: ServiceTimer[],
  ): Generator<undefined, void> {
    let examined = 0;
    for (const key of keys) {
      if (steps.length >= MAX_STEPS) {
        this.#dirty.add(key);
        continue;
      }
      const slot = this.#table.get(key);
      if (slot && handled.has(slot)) continue;
      const { steps: own, wakeAtMs } = this.#reconcileByMode(key, slot, rules, view);
      // What follows a stop that has to wait for the budget must wait too.
      steps.push(...(own.length > 1 && view.obeysBudget?.(rules.service) ? [own.flat()] : own));
      if (wakeAtMs !== undefined) timers.push({ key, atMs: wakeAtMs });
      // The tasks of a stopped service stay for their logs and their containers.
      const keepsTasks = isStoppedByUser(rules.service.spec);
      if (slot && !keepsTasks) steps.push(...deletions(reapableTasks(slot, view.historyLimit, rules.update)));
      if (++examined % STRIDE === 0) yield;
    }
  }

  #reconcileByMode(key: SlotKey, slot: Slot | undefined, rules: ServiceRules, view: ServiceStoreView): Outcome {
    switch (rules.service.spec?.mode?.$case) {
      case "global":
        return reconcileGlobalNode(String(key), slot, rules, view);
      case "globalJob":
        return reconcileJobNode(String(key), slot, rules, view);
      case "replicatedJob":
        return slot ? reconcileJobSlot(slot, rules, view) : { steps: [] };
      default:
        return slot && isOpen(slot) ? reconcileSlot(slot, rules, view) : { steps: [] };
    }
  }

  /** Stops and deletes the tasks of a service that was removed. */
  *#endSlots(keys: readonly SlotKey[]): Generator<undefined, readonly ActionGroup[]> {
    const steps: ActionGroup[] = [];
    let examined = 0;
    for (const key of keys) {
      const slot = this.#table.get(key);
      if (!slot) continue;
      if (steps.length >= MAX_STEPS) {
        this.#dirty.add(key);
        continue;
      }
      const { steps: own } = removeSlot(slot);
      steps.push(...own, ...deletions(reapableTasks(slot, 0, undefined)));
      if (++examined % STRIDE === 0) yield;
    }
    return steps;
  }

  /**
   * Whether a change of a task matters to the service. Changes on the way to RUNNING do not; a new desired state, the end of the task, and its
   * start, the note on its ports and its route checks during an update do.
   */
  #matters(task: Task, previous: Task | undefined, key: SlotKey): boolean {
    if (!this.#isLoaded) return false;
    const isCounted =
      this.#rules === undefined || this.#rules.update !== undefined || this.#rules.iteration !== undefined;
    const hasOthers = (this.#table.get(key)?.tasks.length ?? 0) > 1;
    // The orchestrator has created the task as it was wanted. One in READY has a time at which it starts, though, and other tasks of the slot
    // may be surplus now.
    if (!previous) return task.desiredState === TaskState.READY || isCounted || hasOthers;
    if (task.desiredState !== previous.desiredState) return true;
    if (evictionReason(task) !== evictionReason(previous)) return true;
    // Its successor may be ready already, so that nothing else would change.
    if (leavingSinceMs(task) !== leavingSinceMs(previous)) return true;
    const state = stateOf(task);
    // A task that is to leave its node waits less long for a successor that has no node.
    if (hasOthers && state <= TaskState.ASSIGNED && predecessorId(task) !== undefined) return true;
    // Whether an update waits for a slot depends on whether it finds a node.
    const isVerdict = previous.nodeId === "" && (task.nodeId !== "" || !task.status?.err !== !previous.status?.err);
    if (this.#rules?.update !== undefined && (isVerdict || awaitedSibling(task) !== awaitedSibling(previous)))
      return true;
    const isNewResult =
      task.annotations?.labels[CHECK_RESULTS_LABEL] !== previous.annotations?.labels[CHECK_RESULTS_LABEL];
    const isNewNote = state === TaskState.RUNNING && (isNewResult || task.status?.message !== previous.status?.message);
    if (state === stateOf(previous) && !isNewNote) return false;
    if (hasEnded(task)) return true;
    if (state === TaskState.RUNNING) return isCounted || hasOthers;
    return state === TaskState.READY && task.desiredState === TaskState.READY;
  }
}

/** Returns {@link ServiceStoreView.silentPorts} for one pass, which asks about the proxies at most once. */
function silentPortsIn(rules: ServiceRules, cluster: ServiceStoreView): (task: Task) => readonly number[] {
  const { service } = rules;
  const wanted = serviceRouting(service.spec)?.target;
  let isProxied: boolean | undefined;
  return (task) => {
    const unpassed = awaitedChecks(task, wanted !== undefined && rules.isOnTrial(task));
    const silent = silentRoutedPorts(task, wanted);
    const ports = unpassed.length > 0 ? [...new Set([...silent, ...unpassed.map(({ port }) => port)])] : silent;
    const published = silentAwaitedPorts(task);
    if (ports.length === 0) return published;
    isProxied ??= cluster.isProxied?.(service.id) ?? false;
    return isProxied ? [...new Set([...ports, ...published])] : published;
  };
}

function completionsOf({ spec }: Service): number | undefined {
  return spec?.mode?.$case === "replicatedJob" ? spec.mode.value.totalCompletions : undefined;
}

/** Keeps only the soonest timer for each key. */
function soonest(timers: readonly ServiceTimer[]): readonly ServiceTimer[] {
  const byKey = new Map<ServiceTimer["key"], ServiceTimer>();
  for (const timer of timers) {
    const known = byKey.get(timer.key);
    if (!known || timer.atMs < known.atMs) byKey.set(timer.key, timer);
  }
  return [...byKey.values()];
}

function deletions(ids: readonly string[]): readonly ActionGroup[] {
  return ids.map((taskId): readonly Action[] => [{ kind: "delete", taskId }]);
}
