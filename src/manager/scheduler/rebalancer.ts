/**
 * Rebalances services that ask for it when nodes are added or return. It moves as many tasks at a time as the service's updates replace at once,
 * with the same pauses. It plans again after each move, and ends when no move would improve the balance by two.
 */

import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateConfig_UpdateOrder as UpdateOrder } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import { hasBudget } from "../../model/budgets/budget-labels.js";
import { OWN_VOLUMES_LABEL } from "../../model/labels/task-label.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { anonymousData } from "../../model/volumes/unpinned-data.js";
import type { StoreEvent } from "../../store/change.js";
import type { RandomBytes } from "../../store/object-id.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import type { Selector } from "../../store/watch-hub.js";
import type { Dependencies } from "../dependencies.js";
import type { Reconciler } from "../loop/control-loop.js";
import type { TaskHooks } from "../orchestrator/task-hooks.js";
import { whyBudgetWaits } from "../task-rules/budget.js";
import { isWanted, stateOf } from "../task-rules/task-life.js";
import { rulesOf } from "./pending-group.js";
import { plannedTask } from "./plan-placement.js";
import { type Move, planRebalance } from "./rebalance.js";
import {
  isAutomatic,
  rebalanceStatus,
  UPDATE_PAUSED,
  UPDATING,
  whyNotRebalanced,
  writeMove,
} from "./rebalance-steps.js";
import { requirementsOf } from "./requirements.js";
import type { Scheduler } from "./scheduler.js";
import { WorkBudget } from "./work-budget.js";

/** The maximum number of moves that are planned at once, which takes a few milliseconds. */
const MAX_MOVES = 1000;
/** How long a rebalancing waits before it begins, so that several nodes that are added together cause only one. */
const SETTLE_MS = 1000;
/** The budget for updating a ranking before yielding, which is the same as that of a scheduler's time slice. */
const SLICE_UNITS = 5000;

export interface RebalancerOptions extends Dependencies<"store" | "clock" | "random"> {
  readonly features: TaskHooks;
  /** The scheduler of the same loop, which knows which tasks run on which nodes. */
  readonly scheduler: Scheduler;
}

export interface RebalancePlan {
  /** The planned moves, at most {@link MAX_MOVES}. */
  readonly moves: readonly Move[];
  /** Why there are no moves, where some might be expected, or what they wait for. */
  readonly reason?: string;
}

export class Rebalancer implements Reconciler {
  readonly name = "rebalancer";
  readonly selectors: readonly Selector[] = [{ kind: "node" }, { kind: "service" }, { kind: "task" }];
  readonly #store: Store;
  readonly #features: TaskHooks;
  readonly #clock: Clock;
  readonly #random: RandomBytes;
  readonly #scheduler: Scheduler;
  readonly #automatic = new Set<string>();
  /** Services that are being rebalanced, and since when, in ms since 1970. */
  readonly #active = new Map<string, number>();
  /** Services whose rebalancing is to be continued now. */
  readonly #due = new Set<string>();
  /** Services whose moves may wait for their budget. Any change may end that, also one of another service. */
  readonly #budgeted = new Set<string>();
  readonly #wakeAtMs = new Map<string, number>();
  #turn: Promise<unknown> = Promise.resolve();

  constructor({ store, clock, random, scheduler, features }: RebalancerOptions) {
    this.#features = features;
    this.#store = store;
    this.#clock = clock;
    this.#random = random;
    this.#scheduler = scheduler;
  }

  /** Starts with all services that ask for it, because nodes may have been added while there was no leader. */
  begin(read: StoreReader): void {
    for (const service of read.all("service")) if (isAutomatic(service)) this.#automatic.add(service.id);
    this.#startAll();
  }

  noticed(events: readonly StoreEvent[]): boolean {
    for (const event of events) {
      if (event.kind === "node") this.#handleNode(event.action === "remove" ? undefined : event.object, event.previous);
      else if (event.kind === "service") this.#handleService(event.object, event.action === "remove");
      else if (event.kind === "task" && this.#active.has(event.object.serviceId) && matters(event)) {
        this.#due.add(event.object.serviceId);
      }
    }
    for (const id of this.#budgeted) this.#due.add(id);
    this.#budgeted.clear();
    return this.#due.size > 0;
  }

  /** Rebalances a service once, whether it asks for it or not. Its first moves have been made when this resolves. */
  async start(serviceId: string): Promise<void> {
    this.#active.set(serviceId, this.#clock.now() - SETTLE_MS);
    this.#due.add(serviceId);
    await this.#serve(serviceId);
  }

  /** Plans all moves that {@link start} would make. */
  async plan(serviceId: string): Promise<RebalancePlan> {
    const service = this.#store.view((read) => read.get("service", serviceId));
    if (!service) return { moves: [], reason: "service not found" };
    return this.#planMoves(service, this.#clock.now(), Number.POSITIVE_INFINITY);
  }

  async reconcile(): Promise<number | undefined> {
    const now = this.#clock.now();
    for (const [id, atMs] of this.#wakeAtMs) if (atMs <= now) this.#due.add(id);
    for (const id of this.#due) await this.#serve(id);
    return this.#wakeAtMs.size > 0 ? Math.min(...this.#wakeAtMs.values()) : undefined;
  }

  /** Continues the rebalancing of a service. The services are served one after the other, so that no more moves are under way than allowed. */
  async #serve(id: string): Promise<void> {
    const turn = this.#turn.then(async () => {
      if (this.#due.delete(id)) await this.#rebalance(id);
    });
    this.#turn = turn.catch(() => this.#due.add(id));
    await turn;
  }

  async #rebalance(id: string): Promise<void> {
    this.#wakeAtMs.delete(id);
    const sinceMs = this.#active.get(id);
    const service = this.#store.view((read) => read.get("service", id));
    if (sinceMs === undefined || !service) {
      this.#active.delete(id);
      return;
    }
    const now = this.#clock.now();
    if (now < sinceMs + SETTLE_MS) {
      this.#wakeAtMs.set(id, sinceMs + SETTLE_MS);
      return;
    }
    const tasks = this.#store.view((read) => read.find("task", "service", id));
    const { busy, parallelism, pauseEndsMs, failedTaskId, isHandingOver } = rebalanceStatus(
      service,
      tasks,
      sinceMs,
      now,
    );
    if (failedTaskId !== undefined) {
      this.#active.delete(id);
      return;
    }
    if (pauseEndsMs !== undefined) this.#wakeAtMs.set(id, pauseEndsMs);
    const free = parallelism - busy;
    // Every change of the service or of its tasks leads here again.
    if (free <= 0 || isHandingOver) return;
    const { moves, reason } = await this.#planMoves(service, sinceMs, free);
    if (moves.length > 0 && hasBudget(service.spec)) this.#budgeted.add(id);
    await this.#store.batch(moves, (tx, move) =>
      writeMove(tx, move, service, this.#random, this.#clock.now(), this.#features),
    );
    if (reason === BUSY) this.#wakeAtMs.set(id, now + SETTLE_MS);
    else if (moves.length === 0 && busy === 0 && !isTemporary(reason)) this.#active.delete(id);
  }

  async #planMoves(service: Service, sinceMs: number, limit: number): Promise<RebalancePlan> {
    const { strategy, state } = this.#scheduler;
    const reason = whyNotRebalanced(service, strategy);
    if (reason !== undefined) return { moves: [], reason };
    if (!this.#scheduler.isUpToDate) return { moves: [], reason: BUSY };
    const tasks = this.#store.view((read) => read.find("task", "service", service.id));
    // All tasks of a service are alike in whether a volume ties them to their nodes.
    const wantedTask = tasks.find(isWanted);
    const pinned = wantedTask && this.#store.view((read) => this.#features.binding?.volumeOf(read, wantedTask));
    if (pinned !== undefined) {
      return {
        moves: [],
        reason: `its tasks stay with their volumes; to move a volume with its task, run "tsctl volume move ${pinned} --to NODE"`,
      };
    }
    if (this.#store.view((read) => this.#features.companions?.includes(read, service))) {
      return {
        moves: [],
        reason:
          "its tasks share a network namespace with the tasks of another service, and must stay on the same nodes",
      };
    }
    const steady = rebalanceStatus(service, tasks, sinceMs, this.#clock.now()).movable;
    const movable = this.#store.view((read) =>
      steady.filter(
        (task) =>
          task.annotations?.labels[OWN_VOLUMES_LABEL] === undefined &&
          anonymousData(task, read.get("node", task.nodeId), service).length === 0,
      ),
    );
    const sample = { ...plannedTask(service), networks: movable[0]?.networks ?? [] };
    const rules = rulesOf(sample);
    const ranking = this.#scheduler.rankingOf(requirementsOf(sample, strategy, this.#scheduler.features), rules);
    while (!ranking.advance(new WorkBudget(SLICE_UNITS))) await this.#store.turns.next();
    const moves = planRebalance(state, ranking, rules, movable, { moves: Math.min(limit, MAX_MOVES) });
    const first = movable.find(({ id }) => id === moves[0]?.taskId);
    const stopsFirst = service.spec?.update?.order !== UpdateOrder.START_FIRST;
    const wait = first && stopsFirst ? this.#store.view((read) => whyBudgetWaits(read, [first])) : undefined;
    if (wait !== undefined) return { moves, reason: `the moves wait, because ${wait}` };
    if (moves.length > 0 || movable.length === steady.length) return { moves };
    const isUneven = planRebalance(state, ranking, rules, steady, { moves: 1 }).length > 0;
    return isUneven ? { moves, reason: HOLDS_FILES } : { moves };
  }

  #startAll(): void {
    for (const id of this.#automatic) {
      this.#active.set(id, this.#clock.now());
      this.#due.add(id);
    }
  }

  /** Starts rebalancing when a node begins to accept tasks. */
  #handleNode(node: Node | undefined, previous: Node | undefined): void {
    if (node && acceptsTasks(node) && !(previous && acceptsTasks(previous))) this.#startAll();
  }

  #handleService(service: Service, isGone: boolean): void {
    const { id } = service;
    if (isGone) {
      this.#automatic.delete(id);
      this.#active.delete(id);
    } else if (!isAutomatic(service)) {
      this.#automatic.delete(id);
    } else if (!this.#automatic.has(id)) {
      this.#automatic.add(id);
      this.#active.set(id, this.#clock.now());
    }
    if (this.#active.has(id)) this.#due.add(id);
  }
}

const HOLDS_FILES = "the tasks that would move have files in anonymous volumes, which a move would discard";
const BUSY = "the scheduler is still processing recent changes";

/** Whether the reason is temporary, so that the service is checked again when it no longer applies. */
function isTemporary(reason: string | undefined): boolean {
  return reason === UPDATING || reason === UPDATE_PAUSED;
}

/** Whether a change of a task matters: its slot may be free again, or something may be under way in it. */
function matters({ action, object: task, previous }: StoreEvent & { readonly kind: "task" }): boolean {
  if (action !== "update" || !previous || task.desiredState !== previous.desiredState) return true;
  const state = stateOf(task);
  return state !== stateOf(previous) && state >= TaskState.RUNNING;
}
