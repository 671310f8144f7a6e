/** Says in sentences what an action does to tasks. This module is pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  NodeStatus_State as NodeState,
  UpdateConfig_UpdateOrder as Order,
  TaskState,
  type UpdateConfig,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { PlanUpdateResponse } from "../../api/generated/tswarm/v1/planner.js";
import { durationMs, humanDuration } from "../../api/time.js";
import { isOpen } from "../../diagnosis/facts.js";
import { hasBudget } from "../../model/budgets/budget-labels.js";
import { DEFAULT_UPDATE } from "../../model/policy-defaults.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isJob } from "../../model/service-spec.js";
import { counted } from "../../model/text/format.js";
import { byName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { heldBy } from "../../operations/volumes/volume-states.js";

export interface Effects {
  readonly effects: readonly string[];
  readonly warnings: readonly string[];
}

/** How many names a sentence lists. */
const MAX_NAMES = 5;

const ON_FAILURE: Readonly<Record<number, string>> = {
  [FailureAction.PAUSE]: "pauses",
  [FailureAction.CONTINUE]: "continues",
  [FailureAction.ROLLBACK]: "is rolled back",
};

export interface PlannedUpdate {
  readonly spec: ServiceSpec;
  readonly isRollback: boolean;
  readonly plan: PlanUpdateResponse;
  nodeName(id: string): string;
}

export function updateEffects({ spec, isRollback, plan, nodeName }: PlannedUpdate): Effects {
  const { replaced, kept, removed, nodes, unplaced, reason } = plan;
  const policy = (isRollback ? spec.rollback : spec.update) ?? DEFAULT_UPDATE;
  const isRolling = replaced > 0 && !isJob(spec);
  const stopsFirst = policy.order !== Order.START_FIRST;
  const places = nodes.map(({ nodeId, tasks }) => (tasks > 1 ? `${nodeName(nodeId)} (${tasks})` : nodeName(nodeId)));
  const placed = nodes.reduce((sum, { tasks }) => sum + tasks, 0);
  const effects = [
    isJob(spec) && (hasSchedule(spec) ? "The change applies from the next run." : "The job runs again."),
    isRolling && `${tasks(replaced, "is", "are")} replaced${replaced > 1 ? `, ${paceOf(policy)}` : ""}.`,
    isRolling &&
      (stopsFirst
        ? "An old task stops before its replacement starts."
        : "An old task stops once its replacement runs."),
    isRolling && `If new tasks fail, the ${isRollback ? "rollback" : "update"} ${ON_FAILURE[policy.failureAction]}.`,
    placed > 0 && `${tasks(placed, "starts", "start")} on ${listed(places.sort(byName))}.`,
    removed > 0 && `${tasks(removed, "is", "are")} stopped and removed.`,
    kept > 0 && `${tasks(kept, "stays as it is", "stay as they are")}.`,
  ].filter((line) => line !== false);
  const isAllAtOnce = policy.parallelism === 0 || policy.parallelism >= replaced;
  const warnings = [
    unplaced > 0 && `${tasks(unplaced, "cannot", "cannot")} be scheduled: ${reason}`,
    isRolling && stopsFirst && isAllAtOnce && kept === 0 && "the service is down until a new task has started",
    removed > 0 && kept + replaced === 0 && "no task is left, so the service stops serving",
  ].filter((line) => line !== false);
  return { effects: effects.length > 0 ? effects : ["No task is started or stopped."], warnings };
}

function paceOf({ parallelism, delay }: UpdateConfig): string {
  if (parallelism === 0) return "all at once";
  const delayMs = durationMs(delay, 0);
  return `${parallelism} at a time${delayMs > 0 ? `, ${humanDuration(delayMs)} apart` : ""}`;
}

/** @param cluster needs only the tasks of the services that have one on the node */
export function drainEffects(node: Node, cluster: ClusterSnapshot): Effects {
  const here = (cluster.tasksByNode.get(node.id) ?? []).filter(isWanted);
  const pinned = new Set(cluster.pins && heldBy(node.id, cluster.pins).flatMap(({ services }) => services));
  const services = [...new Set(here.map(({ serviceId }) => serviceId))].flatMap((id) => cluster.services.get(id) ?? []);
  const isGlobal = ({ spec }: Service) => spec?.mode?.$case === "global" || spec?.mode?.$case === "globalJob";
  const global = services.filter(isGlobal);
  const waiting = services.filter((one) => !isGlobal(one) && pinned.has(serviceName(one)));
  const moving = services.filter((one) => !isGlobal(one) && !waiting.includes(one));
  const budgeted = services.filter(({ spec }) => hasBudget(spec));
  const sentence = (group: readonly Service[], one: string, many: string) => {
    const count = here.filter(({ serviceId }) => group.some(({ id }) => id === serviceId)).length;
    return count > 0 && `${counted(count, "task")} of ${namesOf(group)} ${count === 1 ? one : many}.`;
  };
  const effects = [
    sentence(moving, "moves to another node", "move to other nodes"),
    sentence(
      waiting,
      "stops and waits for this node, which has its volume",
      "stop and wait for this node, which has their volumes",
    ),
    sentence(
      global,
      "stops and is not replaced, because its service is global",
      "stop and are not replaced, because their services are global",
    ),
    budgeted.length > 0 &&
      `Tasks of ${namesOf(budgeted)} stop only when their disruption budget allows it. Shut the host down after they have stopped.`,
    "The node gets no new tasks.",
  ].filter((line) => line !== false);
  const runsElsewhere = ({ id }: Service) =>
    cluster.tasksByService
      .get(id)
      ?.some((task) => task.nodeId !== node.id && isWanted(task) && task.status?.state === TaskState.RUNNING);
  const interrupted = moving.filter(
    (one) => !isJob(one.spec) && one.spec?.update?.order !== Order.START_FIRST && !runsElsewhere(one),
  );
  const hasRoom = [...cluster.nodes.values()].some((other) => other.id !== node.id && isOpen(other));
  if (moving.length > 0 && !hasRoom) {
    return {
      effects,
      warnings: [`no other node is ready and active, so ${namesOf(moving)} will stop and wait for a node`],
    };
  }
  const warning = `no other node runs a task of ${namesOf(interrupted)}, so requests fail until the new tasks have started`;
  return { effects, warnings: interrupted.length > 0 ? [warning] : [] };
}

export function activationEffects(node: Node): Effects {
  return {
    effects: [
      "The node gets tasks again: those of global services, and those that wait for a node.",
      'Running tasks are not moved to the node. To move them, run "tsctl service rebalance SERVICE".',
    ],
    warnings:
      node.status?.state === NodeState.READY
        ? []
        : ["the node is not ready, so it gets no tasks until it is ready again"],
  };
}

function isWanted({ desiredState, status }: Task): boolean {
  return desiredState <= TaskState.COMPLETE && (status?.state ?? TaskState.NEW) <= TaskState.RUNNING;
}

function tasks(count: number, one: string, many: string): string {
  return count === 1 ? `1 task ${one}` : `${count} tasks ${many}`;
}

function namesOf(services: readonly Service[]): string {
  return listed(services.map(serviceName).sort(byName));
}

function listed(names: readonly string[]): string {
  const shown =
    names.length > MAX_NAMES ? [...names.slice(0, MAX_NAMES - 1), `${names.length - MAX_NAMES + 1} more`] : names;
  return shown.length > 1 ? `${shown.slice(0, -1).join(", ")} and ${shown.at(-1)}` : shown.join("");
}
