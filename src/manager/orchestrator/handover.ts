/**
 * Decides how long a running task serves on while its successor gets ready, in an update, a drain, an eviction or a move. With stop-first the old
 * task stops when the new one is READY, which means that its node has its image; with start-first, when the new one runs. The functions are pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeStatus_State as NodeState,
  TaskState,
  UpdateConfig_UpdateOrder as UpdateOrder,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { taskRefusal } from "../../model/status/task-report.js";
import { LIMITS } from "../../model/verdict/limits.js";
import { namesVolumes } from "../../model/volumes/volume-use.js";
import { stateOf } from "../task-rules/task-life.js";
import { predecessorId } from "../task-rules/task-succession.js";
import { haveSameSpec } from "./dirty.js";
import { nodeCondition } from "./node-condition.js";
import { type ClusterContext, createdMs, isExclusive, isSerial, type Slot, wantedTasks } from "./slot.js";
import type { UpdateSettings } from "./update-settings.js";

/** How long a task that has to leave its node waits for a successor that has no node: long enough for tasks that are stopping to make room. */
export const PLACEMENT_TIMEOUT_MS = 30_000;

/** Whether the slot's old task stops before its new one starts. A slot that must never have two live tasks always stops first, and so does a restart in the same container. */
export function stopsFirst(slot: Slot, order: UpdateOrder, context: ClusterContext): boolean {
  if (order !== UpdateOrder.START_FIRST || isSerial(slot, context)) return true;
  return wantedTasks(slot).some((task) => context.awaitsRestart?.(task));
}

/** Whether the task runs, and may go on until its successor is ready. */
export function isServing(slot: Slot, task: Task, order: UpdateOrder, context: ClusterContext): boolean {
  if (stateOf(task) !== TaskState.RUNNING) return false;
  // A Docker manager that takes over starts a waiting successor at once, which would be a second writer.
  if (
    namesVolumes(task.spec, task.serviceAnnotations) &&
    stopsFirst(slot, order, context) &&
    context.hasDockerManager?.()
  )
    return false;
  const condition = nodeCondition(task, context);
  if (condition !== "draining") return condition === "suitable";
  // A global service has no successor on another node, and a job serves nobody.
  if (slot.number === 0 || task.jobIteration !== undefined) return false;
  if (context.node(task.nodeId)?.status?.state === NodeState.DOWN || isExclusive(slot, context)) return false;
  // Another node may be unable to mount a volume while this one has it.
  return !stopsFirst(slot, order, context) || !namesVolumes(task.spec, task.serviceAnnotations);
}

/** Whether a task needs nothing but the word to start. A node that has just fallen silent may never hear it. */
export function isPrepared(task: Task, context: ClusterContext): boolean {
  return stateOf(task) === TaskState.READY && context.node(task.nodeId)?.status?.state === NodeState.READY;
}

/** Whether a task cannot get ready before the old one has stopped, because it needs that one's address. */
export function needsAddressOf(old: Task, next: Task): boolean {
  if (stateOf(next) !== TaskState.NEW) return false;
  const { kind, network } = taskRefusal(next.status);
  return kind === "no-address" && old.networks.some((one) => one.network?.spec?.annotations?.name === network);
}

/**
 * When a drain, an eviction or a move stops waiting for the successor, in ms since 1970.
 * @param sinceMs when the wait began
 */
export function patienceEndsMs(old: Task, next: Task, sinceMs: number, settings: UpdateSettings): number {
  const limitMs = Number.isFinite(settings.deadlineMs) ? settings.deadlineMs : LIMITS.progressMs;
  if (stateOf(next) >= TaskState.ASSIGNED) return sinceMs + limitMs;
  // Stop-first makes no promise that the slot always runs, and the room that is lacking may be that of a task that waits in the same way.
  if (settings.order !== UpdateOrder.START_FIRST && next.status?.err && haveSameSpec(old, next)) return sinceMs;
  return Math.min(sinceMs + limitMs, Math.max(sinceMs, Math.floor(createdMs(next))) + PLACEMENT_TIMEOUT_MS);
}

/** Whether a task has yet to get its image, or has failed to. */
export function isUnprepared(task: Task): boolean {
  return stateOf(task) < TaskState.READY || stateOf(task) === TaskState.REJECTED;
}

/** Finds the predecessor of a task if that has stopped serving too early: it has ended by itself, or has lost or left its node. */
export function lostPredecessor(slot: Slot, next: Task, context: ClusterContext): Task | undefined {
  const id = predecessorId(next);
  const old = id === undefined ? undefined : slot.tasks.find((task) => task.id === id);
  if (!old || !isUnprepared(next) || old.desiredState === TaskState.REMOVE) return undefined;
  return stateOf(old) === TaskState.RUNNING && nodeCondition(old, context) === "suitable" ? undefined : old;
}
