/** Pure functions for global services, which run one task on every node that fits. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { acceptsTasks } from "../../model/nodes/node-state.js";
import { isStoppedByUser } from "../../model/stacks/user-stop.js";
import { hasEndedByItself } from "../../model/task-states.js";
import { isDrained, isOver, isWanted } from "../task-rules/task-life.js";
import { NOTHING, type Outcome } from "./action.js";
import { reconcileSlot, replacement, replacementOf, stopSlot } from "./reconcile-slot.js";
import type { ServiceRules } from "./service-rules.js";
import { type ClusterContext, isOpen, newestTask, type Slot } from "./slot.js";

/** Whether the node should run a task of the service and can run one now; if so, its slot takes part in updates. */
export function isEligibleNode(node: Node | undefined, rules: ServiceRules): node is Node {
  return node !== undefined && acceptsTasks(node) && rules.fits(node);
}

/**
 * Reconciles a global service on one node.
 * @param slot the node's tasks of the service, if it has any
 */
export function reconcileGlobalNode(
  nodeId: string,
  slot: Slot | undefined,
  rules: ServiceRules,
  context: ClusterContext,
): Outcome {
  const node = context.node(nodeId);
  // The node was removed, and what ran there with it.
  if (!node) return slot ? deleteTasks(slot) : NOTHING;
  if (slot && mustLeave(node, rules)) return stopSlot(slot);
  // A paused node keeps its tasks. What runs on a silent node is unknown, and no other node can take its place.
  if (!isEligibleNode(node, rules)) return NOTHING;
  if (!slot || !isOpen(slot)) return create(nodeId, slot, rules);
  const newest = newestTask(slot)!;
  const wasStopped = !slot.tasks.some(isWanted) && isOver(newest) && !hasEndedByItself(newest);
  // A task that was stopped because of its node is created again when the node returns, whatever the restart policy says.
  if (wasStopped) return { steps: [[replacementOf(slot, newest, rules.goal, rules, context)]] };
  return reconcileSlot(slot, rules, context);
}

/** Whether the service's tasks must leave the node. A paused node keeps them, unless the service is stopped. */
export function mustLeave(node: Node, rules: ServiceRules): boolean {
  if (isStoppedByUser(rules.service.spec)) return true;
  return isDrained(node) || (node.spec?.availability === Availability.ACTIVE && !rules.fits(node));
}

/** Creates a task on the node. While an abandoned task still runs there, the new one waits in READY. */
export function create(nodeId: string, slot: Slot | undefined, rules: ServiceRules): Outcome {
  const isFree = !slot || slot.tasks.every(isOver);
  return { steps: [[replacement({ number: 0, nodeId }, isFree ? rules.goal : TaskState.READY)]] };
}

export function deleteTasks({ tasks }: Slot): Outcome {
  return tasks.length > 0 ? { steps: [tasks.map(({ id }) => ({ kind: "delete", taskId: id }))] } : NOTHING;
}
