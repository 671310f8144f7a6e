/**
 * Assigns nodes to tasks that have their addresses, in slices of some milliseconds. While the decisions of one slice are being written to the
 * Raft log, the next slice is computed. A decision counts from the moment when it is made, and is checked again in the transaction that writes
 * it: a node that has changed meanwhile gets no task, and the task is decided on anew.
 */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import type { Clock } from "../../async/clock.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { ownerName } from "../../model/sidecars.js";
import { refusedFields } from "../../model/status/task-report.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import type { Selector } from "../../store/watch-hub.js";
import type { Reconciler } from "../loop/control-loop.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { isProjectReplica } from "../task-rules/own-container.js";
import { isAttachment, isSchedulable, statusAt } from "../task-rules/task-life.js";
import type { ClusterState } from "./cluster-state.js";
import { type BackSince, ColdStart } from "./cold-start.js";
import { FORMER_NODE_WAIT_MS, formerEntry, isComingBack } from "./former-node.js";
import { type NodeEntry, sameFacts } from "./node-entry.js";
import { Observer } from "./observer.js";
import { type PendingGroup, rulesOf } from "./pending-group.js";
import { type Decision, GroupPlacement, placeOnItsNode, refused } from "./placement.js";
import type { Ranking, RankingRules } from "./ranking.js";
import { Rankings } from "./rankings.js";
import { type Requirements, requirementsOf } from "./requirements.js";
import { clusterStrategy, type Strategy } from "./strategy.js";
import type { VolumeBinding } from "./volume-binding.js";
import { WorkBudget } from "./work-budget.js";

/** The budget of a slice, which takes a millisecond or less, and somewhat more before the code is compiled. */
const SLICE_UNITS = 5000;
/**
 * How many decisions are collected, from several slices, before they are written together. More would delay the first tasks; fewer would wait for the
 * log more often.
 */
const COMMIT_AT = 1000;
/** The estimated cost of finding a node for a task, in the units of {@link WorkBudget}. */
const TASK_WORK = 15;
/** The estimated cost of recording why a task has no node, which is lower because it needs no search. */
const REASON_WORK = 5;
/** The estimated cost of reading a group's requirements, which is higher because constraints are parsed. */
const GROUP_WORK = 60;

const SELECTORS: readonly Selector[] = [{ kind: "task" }, { kind: "node" }, { kind: "cluster" }, { kind: "service" }];

export interface SchedulerOptions {
  readonly features: TaskHooks;
  /** Decides the order of nodes that are otherwise equal. */
  readonly seed?: number;
  /** Whether a task waits until the nodes have been asked about its volumes, which a PinReconciler does. Otherwise a volume without a pin is new. */
  readonly awaitsSurveys?: boolean;
  /** Given when the term may follow a cold start, because this manager has known no leader since it started. */
  readonly backSince?: BackSince | undefined;
}

export class Scheduler implements Reconciler {
  readonly name = "scheduler";
  readonly selectors: readonly Selector[];
  readonly features: TaskHooks;
  readonly #binding: VolumeBinding | undefined;
  readonly #companions: TaskHooks["companions"];
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #observer: Observer;
  readonly #rankings: Rankings;
  readonly #awaitsSurveys: boolean;
  readonly #coldStart: ColdStart | undefined;
  readonly #beganMs: number;
  #strategy: Strategy = "spread";

  constructor(store: Store, clock: Clock, { features, seed = 0, awaitsSurveys = false, backSince }: SchedulerOptions) {
    const kinds = [features.binding?.kinds, features.proxies?.kind].flatMap((one) => one ?? []);
    this.selectors = [...SELECTORS, ...kinds.map((key): Selector => ({ kind: "resource", index: "kind", key }))];
    this.features = features;
    this.#binding = features.binding;
    this.#companions = features.companions;
    this.#awaitsSurveys = awaitsSurveys;
    this.#store = store;
    this.#clock = clock;
    this.#beganMs = clock.now();
    this.#observer = new Observer(seed, features);
    this.#rankings = new Rankings(this.#observer.state);
    this.#coldStart = backSince && new ColdStart(this.#observer.state, backSince, clock.now());
  }

  begin(read: StoreReader): void {
    this.#strategy = clusterStrategy(read.all("cluster")[0]);
    this.#observer.begin(read);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    for (const event of events) {
      if (event.kind === "cluster") this.#setStrategy(clusterStrategy(event.object));
      else this.#observer.notice(event);
    }
    return this.#hasWork;
  }

  async reconcile(): Promise<number | undefined> {
    let inFlight: Promise<unknown> = Promise.resolve();
    let waiting: Decision[] = [];
    this.#observer.pending.retell(this.#clock.now());
    this.#observer.releaseHeld(this.#clock.now());
    if (this.#coldStart?.takeRetry(this.#clock.now())) this.#observer.pending.retryGroups();
    for (;;) {
      const decisions = this.slice();
      waiting.push(...decisions);
      const isIdle = decisions.length === 0 && !this.#hasWork;
      if (isIdle || waiting.length >= COMMIT_AT) {
        const failure = await inFlight;
        if (failure !== undefined) {
          this.#resyncDecisions(waiting);
          throw failure;
        }
        // The changes that were written may have caused more work.
        if (isIdle && waiting.length === 0 && !this.#hasWork) break;
        inFlight = this.#commit(waiting);
        waiting = [];
      }
      await this.#store.turns.next();
    }
    const { pending } = this.#observer;
    const timesMs = [pending.retell(this.#clock.now()), pending.heldUntilMs, this.#coldStart?.retryAtMs];
    const dueMs = timesMs.filter((atMs) => atMs !== undefined);
    return dueMs.length > 0 ? Math.min(...dueMs) : undefined;
  }

  /**
   * Catches up with the store and decides on as many tasks as a slice of about a millisecond allows. They count as decided until they are
   * settled.
   * @returns the decisions; none while there are more changes to take in
   */
  slice(): readonly Decision[] {
    const budget = new WorkBudget(SLICE_UNITS);
    const nowMs = this.#clock.now();
    const isUpToDate = this.#store.view((read) => this.#observer.catchUp(read, nowMs, budget));
    if (!isUpToDate) return [];
    this.#observer.state.expireFailures(nowMs);
    const decisions: Decision[] = [];
    this.#placePreassigned(decisions, budget);
    if (this.#observer.pending.withVolumes.hasDue) {
      this.#store.view((read) => this.#placeWithVolumes(read, decisions, budget));
    }
    for (const group of this.#observer.pending.dueGroups) {
      if (!budget.spend(GROUP_WORK)) break;
      const place = () => this.#placeGroup(group, decisions, budget, nowMs);
      if (!this.#observer.state.withoutPredecessor(group.first()!.task, place)) break;
    }
    return decisions;
  }

  /** What the scheduler knows of the cluster now. Plans use it, and leave it as it was. */
  get state(): ClusterState {
    return this.#observer.state;
  }

  /** Whether {@link state} contains all changes so far. */
  get isUpToDate(): boolean {
    return !this.#observer.isBehind;
  }

  /** The service's own ranking. The caller must advance it before using it. */
  rankingOf(wanted: Requirements, rules: RankingRules): Ranking {
    return this.#rankings.own(wanted, rules);
  }

  get strategy(): Strategy {
    return this.#strategy;
  }

  get #hasWork(): boolean {
    return this.#observer.isBehind || this.#observer.pending.hasDue;
  }

  #setStrategy(strategy: Strategy): void {
    if (strategy === this.#strategy) return;
    this.#strategy = strategy;
    this.#observer.pending.forgetRequirements();
  }

  #placePreassigned(decisions: Decision[], budget: WorkBudget): void {
    const { pending, state } = this.#observer;
    for (const task of pending.dueTasks) {
      if (!budget.spend(GROUP_WORK)) return;
      pending.restTask(task.id);
      const binding = this.#binding;
      const waits = binding?.concerns(task) ? this.#store.view((read) => binding.whyWaiting(read, task)) : undefined;
      if (waits !== undefined) {
        if (waits !== "") decisions.push(refused(task.id, { kind: "hold", hold: waits }));
        continue;
      }
      const wanted = requirementsOf(task, this.#strategy, this.features);
      const decision = state.withoutPredecessor(task, () => placeOnItsNode(task, state, wanted, rulesOf(task)));
      if (decision.entry) pending.delete(task.id, task.nodeId);
      decisions.push(decision);
    }
  }

  #placeWithVolumes(read: StoreReader, decisions: Decision[], budget: WorkBudget): void {
    const { pending, state } = this.#observer;
    const byVolumes = this.#binding!.placer(read, this, this.#awaitsSurveys);
    const place = (task: Task) =>
      this.#companions?.concerns(read, task)
        ? this.#companions.place(read, this, task, this.#awaitsSurveys)
        : byVolumes(task);
    for (const task of pending.withVolumes.due) {
      if (!budget.spend(TASK_WORK)) return;
      // A task with sidecars joins no group, and the sidecars follow it.
      const isOwner = this.#companions?.concerns(read, task) && ownerName(task.spec) === undefined;
      const former = isOwner && formerEntry(read, this, task);
      if (former && this.#holdFor(former, task, requirementsOf(task, this.#strategy, this.features), decisions))
        continue;
      const outcome = state.withoutPredecessor(task, () => place(task));
      if (outcome.kind === "waits") {
        pending.withVolumes.rest(task, outcome.keys);
        if (outcome.refusal) decisions.push(refused(task.id, outcome.refusal));
        continue;
      }
      pending.withVolumes.delete(task.id);
      if (outcome.kind === "placed") decisions.push(outcome.decision);
      else pending.addToGroup(task);
    }
  }

  /**
   * Places as many tasks of a group as the budget allows.
   * @returns whether the group has been processed; false when the budget is spent
   */
  #placeGroup(group: PendingGroup, decisions: Decision[], budget: WorkBudget, nowMs: number): boolean {
    const { pending, state } = this.#observer;
    this.#returnToContainers(group, decisions, nowMs);
    if (group.size === 0) return true;
    let allowance = this.#beginColdStart(group, decisions, nowMs);
    if (group.size === 0) return true;
    const { ranking, isOwn } = this.#rankings.choose(group.requirements(this.#strategy), group.rules, group.size);
    if (!ranking.advance(budget)) return false;
    const run = new GroupPlacement(state, ranking, group.rules, isOwn);
    let stop: ReturnType<typeof refused> | undefined;
    for (let waiting = group.first(); waiting && budget.spend(TASK_WORK); waiting = group.first()) {
      if (allowance-- <= 0) {
        stop = refused(waiting.task.id, { kind: "cold-start" });
        this.#coldStart?.held(nowMs);
        break;
      }
      const decision = run.place(waiting.task);
      if (!decision.entry) {
        stop = decision;
        break;
      }
      decisions.push(decision);
      pending.deleteWaiting(waiting);
      this.#coldStart?.placedOne(waiting.task, decision.entry.id, nowMs);
    }
    run.end();
    if (stop) {
      for (const taskId of group.refuse(stop.reason, nowMs)) {
        decisions.push({ ...stop, taskId });
        if (!budget.spend(REASON_WORK)) break;
      }
      if (group.isTold) pending.rest(group);
    }
    if (!budget.isSpent) return true;
    pending.postpone(group);
    return false;
  }

  /** Places the replicas of a project on the nodes that have their containers, where those take them now or soon. */
  #returnToContainers(group: PendingGroup, decisions: Decision[], nowMs: number): void {
    if (!isProjectReplica(group.first()!.task)) return;
    const { pending, state } = this.#observer;
    const wanted = group.requirements(this.#strategy);
    for (const waiting of group.all()) {
      const { task } = waiting;
      const entry = this.#store.view((read) => formerEntry(read, this, task));
      if (!entry || this.#holdFor(entry, task, wanted, decisions)) continue;
      const decision = placeOnItsNode(task, state, wanted, group.rules, entry.id);
      if (!decision.entry) continue;
      decisions.push(decision);
      pending.deleteWaiting(waiting);
      this.#coldStart?.placedOne(task, entry.id, nowMs);
    }
  }

  /** Sets a task aside while its former node comes back. @returns whether the task waits */
  #holdFor(former: NodeEntry, task: Task, wanted: Requirements, decisions: Decision[]): boolean {
    // The time without a leader does not count, because the leader's own host may be the one that has rebooted.
    const untilMs = Math.max(Math.floor(timestampMs(task.meta?.createdAt)), this.#beganMs) + FORMER_NODE_WAIT_MS;
    if (this.#clock.now() >= untilMs || !isComingBack(former, wanted)) return false;
    this.#observer.pending.hold(task, former.id, untilMs);
    const node = former.node?.description?.hostname || former.id;
    decisions.push(refused(task.id, { kind: "hold", hold: { kind: "container", node } }));
    return true;
  }

  /** Places the service's first replica where a cold start asks for that. @returns how many more tasks of the group may be placed now */
  #beginColdStart(group: PendingGroup, decisions: Decision[], nowMs: number): number {
    const coldStart = this.#coldStart;
    if (!coldStart) return Number.POSITIVE_INFINITY;
    const waiting = group.first()!;
    const wanted = group.requirements(this.#strategy);
    return this.#store.view((read) => {
      const decision = coldStart.placeFirst(read, waiting.task, wanted, nowMs);
      if (decision) {
        decisions.push(decision);
        this.#observer.pending.deleteWaiting(waiting);
      }
      return coldStart.allowance(read, waiting.task, wanted, nowMs);
    });
  }

  /**
   * Writes decisions to the store.
   * @returns the error when the decisions could not be written, or undefined
   */
  async #commit(decisions: readonly Decision[]): Promise<unknown> {
    if (decisions.length === 0) return undefined;
    try {
      await this.#store.batch(decisions, (tx, decision) => this.#write(tx, decision));
      for (const { entry, taskId } of decisions) if (entry) this.#observer.settle(taskId);
      return undefined;
    } catch (error) {
      this.#resyncDecisions(decisions);
      return error;
    }
  }

  /** Handles decisions that may or may not be in the store, by reading the store again. */
  #resyncDecisions(decisions: readonly Decision[]): void {
    for (const { entry, taskId } of decisions) {
      if (entry) this.#observer.settle(taskId);
      else this.#observer.pending.retryTask(taskId);
    }
  }

  #write(tx: Transaction, decision: Decision): void {
    const task = tx.get("task", decision.taskId);
    if (!task || !isSchedulable(task)) return;
    if (decision.entry === undefined) {
      if (task.status?.err === decision.reason) return;
      const change = { state: TaskState.PENDING, ...refusedFields("waits for a node", decision.refusal) };
      tx.update("task", { ...task, status: statusAt(task.status, change, this.#clock.now()) });
      return;
    }
    const { entry, node, generic } = decision;
    const current = tx.get("node", entry.id);
    if (!current || !(acceptsTasks(current) || isAttachment(task)) || !sameFacts(current, node)) return;
    if (task.nodeId !== "" && task.nodeId !== entry.id) return;
    const annotations = this.#claim(tx, task, entry.id);
    if (annotations === "refused") return;
    const named = this.features.claimHostname?.(tx, task, this.features);
    const checked = this.features.firstCheckResults?.(tx, task, current);
    const awaited = this.features.awaitedPorts?.(tx, task);
    const container = this.features.containers?.claim(tx, task, entry.id);
    tx.update("task", {
      ...task,
      annotations:
        annotations && (named || checked || awaited || container)
          ? { ...annotations, labels: { ...annotations.labels, ...named, ...checked, ...awaited, ...container } }
          : annotations,
      nodeId: entry.id,
      assignedGenericResources: generic,
      status: statusAt(task.status, { state: TaskState.ASSIGNED, message: messageFor(task) }, this.#clock.now()),
    });
  }

  /**
   * Pins the task's new volumes to its node, in the transaction that assigns it.
   * @returns the task's annotations from now on; "refused" when its volumes or companions no longer allow this node
   */
  #claim(tx: Transaction, task: Task, nodeId: string): Task["annotations"] | "refused" {
    const { annotations } = task;
    const hasCompanions = this.#companions?.concerns(tx, task);
    const hasVolumes = this.#binding?.concerns(task);
    if (!hasCompanions && !hasVolumes) return annotations;
    const beside = hasCompanions ? this.#companions!.claim(tx, task, nodeId) : {};
    const labels = beside && (hasVolumes ? this.#binding!.claim(tx, task, nodeId, this.#awaitsSurveys) : {});
    if (!labels) return "refused";
    return annotations && { ...annotations, labels: { ...annotations.labels, ...beside, ...labels } };
  }
}

function messageFor(task: Task): string {
  return task.nodeId === ""
    ? "scheduler assigned task to node"
    : "scheduler confirmed task can run on preassigned node";
}
