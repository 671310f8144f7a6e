/** Finds nodes for tasks of one service and one specification. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { GenericResource } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Refusal, writeRefusal } from "../../model/status/refusal.js";
import { isAttachment } from "../task-rules/task-life.js";
import { findAdvice } from "./advice.js";
import { type Candidates, OwnCandidates, SharedCandidates } from "./candidates.js";
import type { ClusterState } from "./cluster-state.js";
import { ACCEPTED, FilterSet, noSuitableNode } from "./filters.js";
import type { NodeEntry } from "./node-entry.js";
import type { Ranking, RankingRules } from "./ranking.js";
import type { Requirements } from "./requirements.js";
import { WaterFilling } from "./water-filling.js";
import { WorkBudget } from "./work-budget.js";

/** The scheduler's decision on a task: a node, or the reason why there is none. */
export type Decision =
  | {
      readonly taskId: string;
      readonly entry: NodeEntry;
      /** The node as it was when the decision was made. */
      readonly node: Node;
      /** The generic resources of the node that the task gets. */
      readonly generic: readonly GenericResource[];
    }
  | { readonly taskId: string; readonly entry?: undefined; readonly refusal: Refusal; readonly reason: string };

/** Returns the decision that no node takes a task. Its `reason` is the refusal in words. */
export function refused(taskId: string, refusal: Refusal): Decision & { readonly entry?: undefined } {
  return { taskId, refusal, reason: writeRefusal(refusal) };
}

/** Places tasks of a group in one run. The ranking must be up to date when the run begins, and nothing else may use it before {@link end}. */
export class GroupPlacement {
  readonly #state: ClusterState;
  readonly #wanted: Requirements;
  readonly #candidates: Candidates;
  /** Chooses among the leaves; undefined when there is only one. */
  #leafChooser: WaterFilling | undefined;
  /** Makes the chooser that takes over when only nodes with full disks are left. */
  #lastResort: (() => WaterFilling) | undefined;
  #refusal: Refusal | undefined;

  /**
   * Starts a placement run.
   * @param isOwn whether the ranking is the service's own
   */
  constructor(state: ClusterState, ranking: Ranking, rules: RankingRules, isOwn: boolean) {
    this.#state = state;
    this.#wanted = ranking.requirements;
    const candidates = isOwn ? new OwnCandidates(state, ranking) : new SharedCandidates(state, ranking, rules);
    this.#candidates = candidates;
    if (ranking.tree.leafCount > 1) {
      const tasksIn = (leaf: number) => candidates.tasksIn(leaf);
      this.#leafChooser = new WaterFilling(ranking.tree, tasksIn, (leaf) => candidates.best(leaf)?.isDiskFull ?? true);
      this.#lastResort = () => new WaterFilling(ranking.tree, tasksIn, (leaf) => candidates.best(leaf) === undefined);
    }
  }

  /** Decides on a task, and counts it on the node that it is given. */
  place(task: Task): Decision {
    const taskId = task.id;
    if (this.#refusal) return refused(taskId, this.#refusal);
    const leaf = this.#nextLeaf();
    const entry = leaf === undefined ? undefined : this.#candidates.best(leaf);
    const reservation = entry && this.#state.decide(task, entry, this.#wanted.generic);
    if (!reservation) {
      const refusals = this.#candidates.refusals();
      this.#refusal = noSuitableNode(refusals, findAdvice(refusals, this.#wanted, this.#state));
      return refused(taskId, this.#refusal);
    }
    this.#candidates.taken(entry, leaf!);
    this.#leafChooser?.filled();
    return { taskId, entry, node: entry.node!, generic: reservation.generic };
  }

  end(): void {
    this.#candidates.end();
  }

  #nextLeaf(): number | undefined {
    const leaf = this.#leafChooser ? this.#leafChooser.next() : 0;
    if (leaf !== undefined || !this.#lastResort) return leaf;
    this.#leafChooser = this.#lastResort();
    this.#lastResort = undefined;
    return this.#leafChooser.next();
  }
}

/** Decides on a single task by its service's own ranking, which is first brought up to date. */
export function placeOne(task: Task, state: ClusterState, ranking: Ranking, rules: RankingRules): Decision {
  ranking.advance(WorkBudget.unlimited());
  const run = new GroupPlacement(state, ranking, rules, true);
  const decision = run.place(task);
  run.end();
  return decision;
}

/** Decides on a task whose node is chosen already. Only whether the task fits there is checked. */
export function placeOnItsNode(
  task: Task,
  state: ClusterState,
  wanted: Requirements,
  { serviceId, maxReplicas }: RankingRules,
  nodeId = task.nodeId,
): Decision {
  const entry = state.entry(nodeId);
  if (!entry?.node) return refused(task.id, { kind: "no-node", objections: [{ kind: "removed" }] });
  const tasks = state.replicasOn(serviceId, entry.index);
  // The container of an attachment is on its node already, also on one that is to run no tasks.
  const verdict = isAttachment(task) ? ACCEPTED : new FilterSet(wanted).verdict(entry, tasks, maxReplicas);
  const reservation = verdict === ACCEPTED ? state.decide(task, entry, wanted.generic) : undefined;
  if (reservation) return { taskId: task.id, entry, node: entry.node, generic: reservation.generic };
  const refusals: number[] = [];
  refusals[verdict] = 1;
  return refused(task.id, noSuitableNode(refusals, findAdvice(refusals, wanted, state)));
}
