/** Plans which tasks are replaced so that a node gets its share back after a drain, and decides each step on the way. This module is pure. */
import type { Service, Task } from "../api/generated/docker/swarmkit/v1/objects.js";
import {
  type Mount,
  Mount_Type as MountType,
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
} from "../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../async/get-or-add.js";
import { FEATURES } from "../manager/features.js";
import { ClusterState } from "../manager/scheduler/cluster-state.js";
import { rulesOf } from "../manager/scheduler/pending-group.js";
import { plannedTask } from "../manager/scheduler/plan-placement.js";
import { Ranking } from "../manager/scheduler/ranking.js";
import { type Move, planRebalance } from "../manager/scheduler/rebalance.js";
import { whyNotRebalanced } from "../manager/scheduler/rebalance-steps.js";
import { requirementsOf } from "../manager/scheduler/requirements.js";
import { clusterStrategy, strategyOf } from "../manager/scheduler/strategy.js";
import { WorkBudget } from "../manager/scheduler/work-budget.js";
import { hasEnded, isOnNode, isWanted, stateOf } from "../manager/task-rules/task-life.js";
import { isSocketMount } from "../model/docker/docker-socket.js";
import { hasFailed } from "../model/task-states.js";
import { atMostOneSetting, PER_NODE, VOLUME_SCOPE_LABEL, volumeKind, volumeUses } from "../model/volumes/volume-use.js";
import { readWorkload } from "../model/workload.js";
import type { Survey } from "./survey.js";

/** A service that has fewer tasks on the node than its share. */
export interface Spread {
  readonly service: Service;
  readonly nodeId: string;
  /** The service's tasks when the plan was made. */
  readonly before: readonly Task[];
  /** The moves in their order. Some go to other nodes, if those are emptier: the scheduler chooses them first. */
  readonly moves: readonly Move[];
  /** How many tasks the node has after all moves. */
  readonly share: number;
  /** Why the tasks stay where they are all the same. */
  readonly obstacle: string | undefined;
}

/** Lists the services that would give tasks to a node. It uses the scheduler's own rules, so constraints, reservations and preferences hold. */
export function planSpread(
  survey: Pick<Survey, "cluster" | "nodes" | "services" | "tasks">,
  nodeId: string,
): readonly Spread[] {
  const state = new ClusterState();
  const byService = new Map<string, Task[]>();
  for (const node of survey.nodes) state.setNode(node);
  for (const task of survey.tasks) {
    state.see(task, 0);
    getOrAdd(byService, task.serviceId, () => []).push(task);
  }
  const strategy = clusterStrategy(survey.cluster);
  return survey.services.flatMap((service) => {
    if (replicasOf(service) < 2 || strategyOf(service.spec?.annotations, strategy) !== "spread") return [];
    const before = byService.get(service.id) ?? [];
    const placed = before.filter((task) => isWanted(task) && isOnNode(task));
    const sample = { ...plannedTask(service), networks: placed[0]?.networks ?? [] };
    const rules = rulesOf(sample);
    const ranking = new Ranking(state, requirementsOf(sample, strategy, FEATURES), rules);
    ranking.advance(WorkBudget.unlimited());
    const all = planRebalance(state, ranking, rules, placed, { moves: placed.length });
    const moves = all.slice(0, all.findLastIndex(({ to }) => to === nodeId) + 1);
    if (moves.length === 0) return [];
    const share = countOn(placed, nodeId) + moves.filter(({ to }) => to === nodeId).length;
    const obstacle = whyNotRebalanced(service, strategy) ?? whyTasksStay(service, sample);
    return [{ service, nodeId, before, moves, share, obstacle }];
  });
}

function whyTasksStay({ spec }: Service, sample: Task): string | undefined {
  if (spec?.task?.restart?.condition === RestartCondition.NONE) return 'its restart condition is "none"';
  if (atMostOneSetting(spec)) return "the old and the new task of a replica must never run at the same time";
  if (volumeUses(sample).some(({ isPerSlot }) => isPerSlot)) return "each replica has a volume of its own";
  const isPerNode = spec?.annotations?.labels[VOLUME_SCOPE_LABEL] === PER_NODE;
  const mount = readWorkload(spec?.task).settings.mounts.find((one) => holdsData(one, isPerNode));
  return mount && `its tasks keep data on their nodes in ${mount.target}`;
}

/** Whether a task on another node might miss what is in the mount, or be unable to mount it while this task stops. */
function holdsData(mount: Mount, isPerNode: boolean): boolean {
  if (mount.type === MountType.BIND) return !mount.readonly && !isSocketMount(mount);
  if (mount.type !== MountType.VOLUME) return mount.type === MountType.CLUSTER;
  const { name: driver = "", options = {} } = mount.volumeOptions?.driverConfig ?? {};
  if (driver !== "" && driver !== "local") return true;
  return !isPerNode && volumeKind({ driver, options, labels: mount.volumeOptions?.labels ?? {} }) === "local";
}

export type SpreadStep =
  | { readonly kind: "done" }
  | { readonly kind: "wait" }
  | { readonly kind: "stop"; readonly reason: string }
  | {
      readonly kind: "move";
      readonly task: Task;
      /** Whether an earlier move has been made. */
      readonly isLater: boolean;
      /** The ended tasks to remove first. Docker leaves a slot empty if its newest task has used up the restart attempts. */
      readonly history: readonly Task[];
    };

/**
 * Decides what to do next for a service. A task moves only while all replicas run, and no more tasks are replaced than were planned.
 * @param service the service as it is now; undefined when it is gone
 * @param tasks its tasks as they are now
 */
export function nextStep(spread: Spread, service: Service | undefined, tasks: readonly Task[]): SpreadStep {
  if (!service) return { kind: "done" };
  if (service.specVersion?.index !== spread.service.specVersion?.index) return stop("it was changed meanwhile");
  const known = new Set(spread.before.map(({ id }) => id));
  const added = tasks.filter(({ id }) => !known.has(id));
  const failed = added.find(hasFailed);
  if (failed) return stop(`a new task failed: ${failed.status?.err || failed.status?.message}`);
  const wanted = tasks.filter(isWanted);
  if (wanted.length !== replicasOf(service) || !wanted.every(runs)) return { kind: "wait" };
  if (countOn(wanted, spread.nodeId) >= spread.share) return { kind: "done" };
  const [task] = spread.moves.flatMap(({ taskId }) => wanted.find(({ id }) => id === taskId) ?? []);
  const replaced = added.filter(isWanted);
  const hasReturned = replaced.some(({ nodeId }) => isSource(spread, nodeId));
  if (!task || hasReturned || replaced.length >= spread.moves.length) return stop("the scheduler prefers other nodes");
  const isLimited = (service.spec?.task?.restart?.maxAttempts ?? 0) > 0;
  const history = isLimited ? tasks.filter((one) => one.slot === task.slot && hasEnded(one)) : [];
  return { kind: "move", task, isLater: replaced.length > 0, history };
}

function isSource({ moves }: Spread, nodeId: string): boolean {
  return moves.some(({ from }) => from === nodeId);
}

function stop(reason: string): SpreadStep {
  return { kind: "stop", reason };
}

function runs(task: Task): boolean {
  return task.desiredState === TaskState.RUNNING && stateOf(task) === TaskState.RUNNING;
}

function countOn(tasks: readonly Task[], nodeId: string): number {
  return tasks.filter((task) => task.nodeId === nodeId).length;
}

function replicasOf({ spec }: Service): number {
  return spec?.mode?.$case === "replicated" ? spec.mode.value.replicas : 0;
}
