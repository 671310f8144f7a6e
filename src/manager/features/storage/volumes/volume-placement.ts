/** Chooses the node of a task with volumes or bind mounts: that of its pins, or else that of the slot's last task. */

import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { type Hold, type Objection, writeObjection } from "../../../../model/status/refusal.js";
import { isRemoteOrPerNode, JOINED_LABEL, type JoinedVolumes } from "../../../../model/volumes/joined-volumes.js";
import { keepsVolumes } from "../../../../model/volumes/replica-volumes.js";
import { bindsData } from "../../../../model/volumes/unpinned-data.js";
import { namesVolumes, volumeUses } from "../../../../model/volumes/volume-use.js";
import { type StoreReader, taskSlotKey } from "../../../../store/tables.js";
import type { ClusterState } from "../../../scheduler/cluster-state.js";
import { ACCEPTED, FILTERS, FilterSet } from "../../../scheduler/filters.js";
import type { NodeEntry } from "../../../scheduler/node-entry.js";
import { rulesOf } from "../../../scheduler/pending-group.js";
import { groupKey } from "../../../scheduler/pending-tasks.js";
import { placeOne } from "../../../scheduler/placement.js";
import { placementView } from "../../../scheduler/plan-placement.js";
import type { NodeNeeds } from "../../../scheduler/plugins.js";
import { Ranking, type RankingRules } from "../../../scheduler/ranking.js";
import { MOVED_FROM } from "../../../scheduler/rebalance-steps.js";
import { failureRank } from "../../../scheduler/recent-failures.js";
import { type Requirements, readConstraints, requirementsOf } from "../../../scheduler/requirements.js";
import type { Strategy } from "../../../scheduler/strategy.js";
import type { PlacementView, VolumeDecision } from "../../../scheduler/volume-binding.js";
import { ANY_NODE } from "../../../scheduler/volume-tasks.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { PROXY_NODES } from "../../ingress/proxy-nodes.js";
import { TARGETS } from "../backups/records.js";
import { DIRECTORIES } from "./directory-ties.js";
import { ExpectedVolumes, expectedTasks } from "./expected-volumes.js";
import { lastPlacedTask, type RivalServer } from "./one-writer.js";
import { withOwnVolumes } from "./own-volumes.js";
import { PINS } from "./records.js";
import { groupServices } from "./sibling-nodes.js";
import { allowsNode, type VolumeDemand } from "./task-demand.js";
import { emptyStartReason, remoteReason, rivalReason, strandedReason, tieReason } from "./wait-reasons.js";

const ANYWHERE: VolumeDecision = { kind: "anywhere" };

type NodePreference = (entry: NodeEntry) => boolean;

interface GroupFacts {
  readonly wanted: Requirements;
  readonly filters: FilterSet;
  readonly rules: RankingRules;
}

/** Places tasks in one run, during which the store and the strategy do not change. */
export class VolumePlacement {
  readonly #state: ClusterState;
  readonly #strategy: Strategy;
  readonly #features: NodeNeeds;
  readonly #read: StoreReader;
  readonly #groups = new Map<string, GroupFacts>();
  #expected: ExpectedVolumes | undefined;

  constructor(read: StoreReader, { state, strategy, features }: PlacementView) {
    this.#state = state;
    this.#strategy = strategy;
    this.#features = features;
    this.#read = read;
  }

  /** Decides on a task, and counts it on the node that it is given. */
  place(stored: Task, demand: VolumeDemand): VolumeDecision {
    const task = withOwnVolumes(this.#read, stored);
    const { waits, blocker, only, startingEmpty, rivals = [] } = demand;
    if (waits !== undefined) return this.#waits(task, waits, blocker ? [blocker.nodeId] : rivals.flatMap(keysOf));
    if (demand.awaitsAnswer && !only) {
      const beside = allowsNode(demand, lastPlacedTask(this.#read, task)?.nodeId ?? "") && this.#besideLastTask(task);
      return beside || this.#waits(task, "", [ANY_NODE]);
    }
    const obstacle = rivals.find(({ nodeId }) => (only?.nodeIds.includes(nodeId) ?? true) && this.#takes(task, nodeId));
    const joined = only ? undefined : this.#withLabelledVolumes(task, demand);
    if (joined) return joined;
    if (!only && !startingEmpty && !obstacle) {
      const mayHaveData = namesVolumes(task.spec, task.serviceAnnotations) || bindsData(task.spec);
      const beside = mayHaveData || keepsVolumes(task) ? this.#besideLastTask(task) : undefined;
      return beside ?? ((mayHaveData && this.#apartFromGroup(task)) || ANYWHERE);
    }
    const nodeIds = only?.nodeIds ?? [...this.#state.entries()].map(({ id }) => id);
    const entries = nodeIds.flatMap((id) => (allowsNode(demand, id) && this.#state.entry(id)) || []);
    const placed = this.#onBest(task, entries);
    if (placed) return placed;
    const keys = only?.nodeIds ?? [ANY_NODE];
    if (entries.some((entry) => this.#isFreedSoon(task, entry))) return this.#waits(task, "", keys);
    const reason = obstacle ? rivalReason(this.#read, task, obstacle) : this.#refusal(task, { ...demand, rivals: [] });
    return this.#waits(task, reason, [...keys, ...rivals.flatMap(keysOf)]);
  }

  /** Puts new volumes beside those that {@link JOINED_LABEL} names. The first of them gets its node at once, for the others to follow. */
  #withLabelledVolumes(task: Task, demand: VolumeDemand): VolumeDecision | undefined {
    const names = task.serviceAnnotations?.labels[JOINED_LABEL]?.split(",") ?? [];
    if (!demand.volumes.some(({ pin }) => names.includes(pin.name))) return this.#withJoinedVolumes(task, demand);
    const holders = this.#holdersAmong(names, this.#read.find("task", "state", "PENDING"));
    const entries = [...this.#state.entries()].filter((entry) => allowsNode(demand, entry.id));
    const holding = entries.filter(({ id }) => holders.includes(id));
    return this.#onBest(task, holding) ?? this.#withJoinedVolumes(task, demand) ?? this.#onBest(task, entries);
  }

  /** Chooses the node of new volumes that other services need too, or need beside theirs. */
  #withJoinedVolumes(task: Task, demand: VolumeDemand): VolumeDecision | undefined {
    if (demand.volumes.length === 0) return undefined;
    this.#expected ??= new ExpectedVolumes(this.#read);
    const set = this.#expected.joinedWith(demand.volumes[0]!.pin.name);
    if (!set) return undefined;
    let entries = [...this.#state.entries()].filter(
      (entry) => allowsNode(demand, entry.id) && (this.#takes(task, entry.id) || this.#isFreedSoon(task, entry)),
    );
    if (entries.length === 0) return undefined;
    for (const isPreferred of this.#preferences(task, demand, set, this.#expected.apartFrom(set))) {
      const better = entries.length > 1 ? entries.filter(isPreferred) : entries;
      if (better.length > 0) entries = better;
    }
    const placed = entries.length > 1 ? this.#ranked(task, entries) : this.on(task, entries[0]!);
    return placed ?? this.#waits(task, "", [ANY_NODE]);
  }

  /** Lists the criteria for the node of joined volumes, the most important first. */
  #preferences(
    task: Task,
    { volumes }: VolumeDemand,
    set: JoinedVolumes,
    apart: readonly JoinedVolumes[],
  ): readonly NodePreference[] {
    const holders = new Set(this.#holdersOf(set));
    const siblings = new Set(apart.flatMap((other) => this.#holdersOf(other)));
    const before = lastPlacedTask(this.#read, task)?.nodeId;
    const hasOtherData = bindsData(task.spec) || volumeUses(task).length > volumes.length;
    const isMember = set.slots.some(({ service, memberOf }) => service.id === task.serviceId && memberOf);
    let tasks: readonly Task[] | undefined;
    const all = () => (tasks ??= expectedTasks(set, this.#read));
    return [
      ({ id }) => hasOtherData && id === before,
      ({ id }) => isMember && !siblings.has(id),
      ({ id }) => holders.has(id),
      (entry) => all().every((one) => this.#factsOf(one).filters.factsVerdict(entry) === ACCEPTED),
      ({ id }) => !siblings.has(id),
      (entry) => this.#takesAll(all(), entry),
      ({ id }) => id === before,
    ];
  }

  /** Lists the nodes that have one of the volumes, or get one by a decision that is not yet in the store. */
  #holdersOf({ names, slots }: JoinedVolumes): readonly string[] {
    const tasks = slots.flatMap(({ service }) => this.#read.find("task", "service", service.id));
    return this.#holdersAmong(names, tasks);
  }

  #holdersAmong(names: readonly string[], tasks: readonly Task[]): readonly string[] {
    const decided = tasks.filter(
      (task) => task.nodeId === "" && volumeUses(task).some(({ name }) => names.includes(name)),
    );
    return [
      ...names.flatMap((name) => PINS.get(this.#read, name)?.nodeId || []),
      ...decided.flatMap(({ id }) => this.#state.place(id)?.entry.id ?? []),
    ];
  }

  #takesAll(tasks: readonly Task[], entry: NodeEntry): boolean {
    const fits = tasks.every((task) => this.on(task, entry));
    for (const { id } of tasks) this.#state.forget(id);
    return fits;
  }

  /** Chooses among some nodes by the service's strategy and preferences. */
  #ranked(task: Task, entries: readonly NodeEntry[]): VolumeDecision | undefined {
    const { wanted, rules } = this.#factsOf(task);
    const allowed = new Set(entries);
    const others = [...this.#state.entries()].filter((entry) => entry.node && !allowed.has(entry));
    const constraints = readConstraints(others.map(({ id }) => `node.id!=${id}`));
    const ranking = new Ranking(this.#state, { ...wanted, constraints }, rules);
    const decision = placeOne(task, this.#state, ranking, rules);
    return decision.entry && { kind: "placed", decision };
  }

  #takes(task: Task, nodeId: string): boolean {
    const entry = this.#state.entry(nodeId);
    return entry?.node !== undefined && this.refusalOn(task, entry) === undefined;
  }

  /** Returns why a node does not take a task; undefined when it does. */
  refusalOn(task: Task, entry: NodeEntry): Objection | undefined {
    const { filters, rules } = this.#factsOf(task);
    const tasks = this.#state.replicasOn(rules.serviceId, entry.index);
    const verdict = filters.verdict(entry, tasks, rules.maxReplicas);
    return verdict === ACCEPTED ? undefined : { kind: FILTERS[verdict]!.name };
  }

  /** As {@link refusalOn}, in words. */
  refusalText(task: Task, entry: NodeEntry): string | undefined {
    const refusal = this.refusalOn(task, entry);
    return refusal && writeObjection(refusal);
  }

  /** Places a task on a node, if that takes it. */
  on(task: Task, entry: NodeEntry): VolumeDecision | undefined {
    if (!entry.node || this.refusalOn(task, entry) !== undefined) return undefined;
    const reservation = this.#state.decide(task, entry, this.#factsOf(task).wanted.generic);
    if (!reservation) return undefined;
    return { kind: "placed", decision: { taskId: task.id, entry, node: entry.node, generic: reservation.generic } };
  }

  #onBest(task: Task, entries: NodeEntry[]): VolumeDecision | undefined {
    if (entries.length > 1) {
      const before = lastPlacedTask(this.#read, task)?.nodeId;
      const replicas = ({ index }: NodeEntry) => this.#state.replicasOn(task.serviceId, index);
      entries.sort(
        (a, b) =>
          Number(b.id === before) - Number(a.id === before) ||
          a.diskRank - b.diskRank ||
          replicas(a) - replicas(b) ||
          a.tasks - b.tasks ||
          a.rank - b.rank,
      );
    }
    for (const entry of entries) {
      const placed = this.on(task, entry);
      if (placed) return placed;
    }
    return undefined;
  }

  /** Prefers the node whose copy the slot has used so far, unless the task was moved away from it or keeps failing there. */
  #besideLastTask(task: Task): VolumeDecision | undefined {
    if (task.annotations?.labels[MOVED_FROM] !== undefined) return undefined;
    const entry = this.#state.entry(lastPlacedTask(this.#read, task)?.nodeId ?? "");
    if (!entry?.node || failureRank(entry, this.#factsOf(task).rules.version) > 0) return undefined;
    return this.on(task, entry) ?? (this.#isFreedSoon(task, entry) ? this.#waits(task, "", [entry.id]) : undefined);
  }

  /** Prefers a node without a budget member of the service's group, unless the service has placement preferences. */
  #apartFromGroup(task: Task): VolumeDecision | undefined {
    const group = groupServices(this.#read.get("service", task.serviceId), this.#read);
    if (group.length < 2 || task.spec?.placement?.preferences.length) return undefined;
    const { version } = this.#factsOf(task).rules;
    const isFree = (entry: NodeEntry) =>
      failureRank(entry, version) === 0 && group.every(({ id }) => this.#state.replicasOn(id, entry.index) === 0);
    return this.#onBest(task, [...this.#state.entries()].filter(isFree));
  }

  /** Whether the node is only too full for the task, and a task of the same slot is stopping there. */
  #isFreedSoon(task: Task, entry: NodeEntry): boolean {
    if (!entry.node || this.#factsOf(task).filters.factsVerdict(entry) !== ACCEPTED) return false;
    return this.#slot(task).some((other) => other.nodeId === entry.id && isOnNode(other) && !isWanted(other));
  }

  #refusal(task: Task, demand: VolumeDemand): Hold {
    const { only, startingEmpty } = demand;
    if (!only?.nodeIds.some((nodeId) => allowsNode(demand, nodeId))) return emptyStartReason(startingEmpty![0]!);
    const { pin, nodeIds } = only;
    if (isRemoteOrPerNode(pin) && !demand.tie) return remoteReason(pin);
    const nodeId = nodeIds[0]!;
    const entry = this.#state.entry(nodeId);
    const nodeName = pin.nodeName || (pin.copies.find((copy) => copy.nodeId === nodeId)?.nodeName ?? nodeId);
    const refusal = entry?.node && this.refusalOn(task, entry);
    if (demand.tie)
      return tieReason(this.#read, demand.tie, `cannot run the task (${refusal ? writeObjection(refusal) : ""})`);
    return strandedReason(pin.name, nodeName, entry?.node, refusal, TARGETS.all(this.#read).length > 0, task);
  }

  #waits(task: Task, hold: Hold | "", nodeIds: readonly string[]): VolumeDecision {
    const pinIds = volumeUses(task).map(({ name }) => PINS.idOf(name));
    const keys = [...nodeIds, ...pinIds, task.serviceId, DIRECTORIES.idOf(task.serviceAnnotations?.name ?? "")];
    return { kind: "waits", refusal: hold ? { kind: "hold", hold } : undefined, keys };
  }

  #slot(task: Task): readonly Task[] {
    return this.#read.find("task", "slot", taskSlotKey(task));
  }

  #factsOf(task: Task): GroupFacts {
    return getOrAdd(this.#groups, groupKey(task), () => {
      const wanted = requirementsOf(task, this.#strategy, this.#features);
      return { wanted, filters: new FilterSet(wanted), rules: rulesOf(task) };
    });
  }
}

/** A wait for a rival ends with a change of its node, its service or, by the service's name, one of its tasks. */
function keysOf({ task, nodeId }: RivalServer): readonly string[] {
  return [nodeId, task.serviceId, task.serviceAnnotations?.name ?? ""];
}

/** Prepares to try out placements on the cluster as it is stored. */
export function trialPlacement(
  read: StoreReader,
  nowMs: number,
  { neededBy }: NodeNeeds,
): { state: ClusterState; placement: VolumePlacement } {
  const view = placementView(read, nowMs, { proxies: PROXY_NODES, neededBy });
  return { state: view.state, placement: new VolumePlacement(read, view) };
}
