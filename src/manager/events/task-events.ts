/** Derives the events of tasks from a transaction's changes: their states, and why the cluster has stopped or replaced one. The module is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  RestartPolicy_RestartCondition as RestartCondition,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { nodeMatches, parseConstraints } from "../../model/constraint.js";
import { taskAction, taskAttributes } from "../../model/history/event-attributes.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { isDown } from "../../model/nodes/node-state.js";
import { withPlainEnds } from "../../model/status/failure-reasons.js";
import { whyNotRestarted } from "../../model/status/task-facts.js";
import type { NewEvent } from "../../store/cause.js";
import { type StoreReader, taskSlotKey } from "../../store/tables.js";
import { evictionReason } from "../task-rules/eviction.js";
import { hasEnded, isDrained, isWanted, stateOf } from "../task-rules/task-life.js";
import { runningBeside, slotRemark } from "./slot-context.js";
import { hostOf, scrubbed } from "./wording.js";

export interface TaskChange {
  readonly object: Task;
  readonly previous: Task | undefined;
}

/** When a transaction has more like events for one service, the first stands for all. */
const MAX_UNFOLDED = 5;

const PHRASES: Readonly<Record<string, string>> = {
  running: "is running",
  complete: "completed",
  shutdown: "was shut down",
  failed: "failed",
  rejected: "was rejected",
  orphaned: "was orphaned",
  replace: "is replaced",
  stop: "is stopped",
  abandon: "is not restarted",
};
const WARNINGS: ReadonlySet<string> = new Set(["failed", "rejected", "orphaned", "abandon"]);

interface Update {
  readonly task: Task;
  readonly previous: Task;
}

interface TaskAction {
  readonly action: string;
  /** The cluster's reason, where it is the cluster that acts. */
  readonly reason?: string;
}

/** @param changes the created and updated tasks */
export function taskEvents(changes: readonly TaskChange[], read: StoreReader): readonly NewEvent[] {
  const groups = new Map<string, TaskAction & { readonly tasks: Update[] }>();
  const add = (task: Task, previous: Task, taskAction: TaskAction) => {
    const key = `${task.serviceId} ${taskAction.action} ${taskAction.reason ?? task.status?.err}`;
    getOrAdd(groups, key, () => ({ ...taskAction, tasks: [] })).tasks.push({ task, previous });
  };
  let refilled: ReadonlySet<string> | undefined;
  for (const { object: task, previous } of changes) {
    if (!previous || task.serviceId === "") continue;
    const action = taskAction(task, previous);
    if (action) add(task, previous, { action });
    if (!isWanted(previous) || task.desiredState !== TaskState.SHUTDOWN) continue;
    refilled ??= new Set(changes.flatMap((one) => (one.previous ? [] : taskSlotKey(one.object))));
    const decision = decisionOn(task, refilled.has(taskSlotKey(task)), read);
    if (decision) add(task, previous, decision);
  }
  return [...groups.values()].flatMap(({ tasks, ...taskAction }) =>
    tasks.length > MAX_UNFOLDED
      ? { ...taskEvent(tasks[0]!, taskAction, read), count: tasks.length }
      : tasks.map((update) => taskEvent(update, taskAction, read)),
  );
}

/**
 * Tells why a task is no longer wanted, from the state on which the orchestrator has decided that.
 * @param isRefilled whether the transaction creates a task in its slot
 */
function decisionOn(task: Task, isRefilled: boolean, read: StoreReader): TaskAction | undefined {
  const givenUp = whyNotRestarted(task);
  if (givenUp !== undefined) return { action: "abandon", reason: givenUp };
  if (hasEnded(task)) return isRefilled ? { action: "replace", reason: endText(task, read) } : undefined;
  const leaving = evictionReason(task) ?? nodeProblem(task, read);
  if (leaving !== undefined) {
    // The task of a global service has no other node to go to.
    const isReplaced = isRefilled || (task.slot > 0 && task.spec?.restart?.condition !== RestartCondition.NONE);
    return { action: isReplaced ? "replace" : "stop", reason: leaving };
  }
  const service = read.get("service", task.serviceId);
  if (service && (service.specVersion?.index ?? 0) !== (task.specVersion?.index ?? 0)) {
    const state = service.updateStatus?.state;
    if (state === UpdateState.UPDATING) return { action: "replace", reason: "the service is being updated" };
    if (state === UpdateState.ROLLBACK_STARTED)
      return { action: "replace", reason: "the service is being rolled back" };
  }
  if (runningBeside(task, read).replacement) return { action: "replace", reason: "its replacement already runs" };
  return { action: "stop", reason: "it is no longer needed" };
}

function endText(task: Task, read: StoreReader): string {
  const error = taskError(task, read);
  return `it ${PHRASES[TaskState[stateOf(task)]!.toLowerCase()] ?? "ended"}${error && ` (${error})`}`;
}

function nodeProblem({ nodeId, spec }: Task, read: StoreReader): string | undefined {
  if (nodeId === "") return undefined;
  const node = read.get("node", nodeId);
  if (!node) return "its node was removed";
  if (isDrained(node)) return "its node is drained";
  if (isDown(node)) return "its node is down";
  const constraints = parseConstraints(spec?.placement?.constraints ?? []);
  return nodeMatches(constraints, node) ? undefined : "its node no longer meets the constraints";
}

function taskEvent({ task, previous }: Update, { action, reason }: TaskAction, read: StoreReader): NewEvent {
  const { id, serviceId, nodeId } = task;
  const error = reason === undefined ? taskError(task, read) : "";
  const why = reason ?? (error || (action === "orphaned" ? task.status?.message : ""));
  const isSpare = (action === "stop" || action === "shutdown") && runningBeside(task, read).original;
  const neverStarted = stateOf(task) < TaskState.ASSIGNED || previous.desiredState === TaskState.READY;
  const phrase = action === "stop" && neverStarted ? "is cancelled before its start" : PHRASES[action];
  const remark = slotRemark(task, previous, action, read);
  return {
    type: "task",
    id,
    action,
    serviceId,
    nodeId,
    warning: WARNINGS.has(action),
    attributes: { ...taskAttributes(task, taskLabel(task), error), ...(reason && { reason }) },
    message: `${isSpare ? "replacement " : ""}task ${taskText(task, read)} ${phrase}${why ? `: ${withPlainEnds(why)}` : ""}${remark}`,
  };
}

export function taskError({ status, spec, serviceAnnotations }: Task, read: StoreReader): string {
  return scrubbed(status?.err ?? "", spec, serviceAnnotations?.name ?? "", read);
}

/** Returns "web.1 on h2", or "agent on h2" for a global service. */
export function taskText(task: Task, read: StoreReader): string {
  const name = task.slot > 0 ? taskLabel(task) : task.serviceAnnotations?.name || task.id;
  return task.nodeId === "" ? name : `${name} on ${hostOf(read, task.nodeId)}`;
}

/** Describes the removal of a task on request, which its change does not tell from a clean-up. */
export function taskRemoval(task: Task, read: StoreReader): NewEvent {
  const { id, serviceId, nodeId } = task;
  const attributes = taskAttributes(task, taskLabel(task), "");
  const message = `task ${taskText(task, read)} removed`;
  return { type: "task", id, action: "remove", serviceId, nodeId, attributes, message };
}
