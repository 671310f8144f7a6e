/**
 * Enforces budgets: how many budget members, such as a database's replicas, may be down at once. Whatever stops a
 * healthy task by choice must ask here, in the transaction that stops it, so that two operations cannot spend one
 * budget. Nothing is stored, so a new leader counts the same.
 */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { hasBudget } from "../../model/budgets/budget-labels.js";
import { budgetServices, budgetWait, isServing, type MemberView } from "../../model/budgets/member-budget.js";
import { OVERRIDE_LABEL } from "../../model/labels/task-label.js";
import type { StoreReader } from "../../store/tables.js";
import { sidecarsOf, sidecarTasks, tasksBeside } from "./shared-sandboxes.js";
import { isWanted, stateOf } from "./task-life.js";

/**
 * A host that has rebooted is ready before it reports that its tasks have ended. The time of its return is not stored, so its members are not relied on
 * for this long after any change of the node.
 */
const NODE_SETTLE_MS = 5000;
/** How long a move or a backup waits for the budget. */
export const BUDGET_WAIT_LIMIT_MS = 3_600_000;
/** How often a waiting move or backup asks again, which reads only memory. */
export const BUDGET_POLL_MS = 500;

export function waitedTooLong(reason: string): string {
  return `after an hour of waiting, its tasks still could not be stopped, because ${reason}`;
}

/** Returns the id under which an override lets the orchestrator ignore the budget, until the service changes again. */
export function orchestrationOf(service: Service | undefined): string {
  return `version ${service?.specVersion?.index ?? 0}`;
}

/** Whether the service has a budget, or a sidecar with one. */
export function obeysBudget(read: StoreReader, service: Service | undefined): boolean {
  return service !== undefined && withSidecars(read, service).some(({ spec }) => hasBudget(spec));
}

/** Whether the task's slot has sidecars that are members, and all of them are away. */
export function areSidecarsAway(read: StoreReader, owner: Task): boolean {
  const members = sidecarsOf(read, owner.serviceAnnotations)
    .filter(({ spec }) => hasBudget(spec))
    .flatMap(({ id }) => tasksBeside(read, owner, id).filter(isWanted));
  return members.length > 0 && !members.some((task) => isServing(task, memberView(read)));
}

/**
 * Says why the tasks, with their sidecars, must not be stopped now; undefined when they may be.
 * @param nowMs left out by a caller that asks again only when something changes, and so cannot wait for nodes to settle
 * @param operations the ids of the operations that would stop them
 */
export function whyBudgetWaits(
  read: StoreReader,
  tasks: readonly Task[],
  nowMs = Number.POSITIVE_INFINITY,
  operations: readonly string[] = [],
): string | undefined {
  const guarded = tasks.filter(({ annotations }) => !operations.includes(annotations?.labels[OVERRIDE_LABEL] ?? ""));
  const isJustBack = ({ meta }: Node) => nowMs < Math.floor(timestampMs(meta?.updatedAt)) + NODE_SETTLE_MS;
  const stopped = guarded.flatMap((task) => [task, ...sidecarTasks(read, task)]);
  return budgetWait(stopped, { ...memberView(read), isJustBack });
}

/** Returns when a member that shares the service's budget last came up or stopped, in ms since 1970; 0 without a budget. */
export function lastMemberChangeMs(read: StoreReader, service: Service): number {
  return withSidecars(read, service)
    .flatMap((one) => budgetServices(one, memberView(read)))
    .flatMap(({ id }) => read.find("task", "service", id))
    .filter((task) => stateOf(task) === TaskState.RUNNING || stateOf(task) === TaskState.SHUTDOWN)
    .reduce((lastMs, { meta }) => Math.max(lastMs, Math.floor(timestampMs(meta?.updatedAt))), 0);
}

function withSidecars(read: StoreReader, service: Service): readonly Service[] {
  return [service, ...sidecarsOf(read, service.spec?.annotations)];
}

function memberView(read: StoreReader): MemberView {
  return {
    services: () => read.all("service"),
    service: (id) => read.get("service", id),
    tasksOf: (id) => read.find("task", "service", id),
    task: (id) => read.get("task", id),
    node: (id) => read.get("node", id),
  };
}
