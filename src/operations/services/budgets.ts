/** Overrides a budget for one operation, and finds the budget members that a drain has yet to stop. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { BudgetsService, type OverrideBudgetRequest } from "../../api/generated/tswarm/v1/budgets.js";
import { hasBudget } from "../../model/budgets/budget-labels.js";
import { budgetWait, type MemberView } from "../../model/budgets/member-budget.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import type { Connection } from "../connection.js";
import type { ClusterSnapshot } from "../snapshot/cluster-snapshot.js";

type Members = Pick<ClusterSnapshot, "nodes" | "services" | "tasks" | "tasksByService" | "tasksByNode">;

export interface LeavingMember {
  readonly task: Task;
  /** Why it must not stop yet; undefined when nothing keeps it. */
  readonly wait: string | undefined;
}

/** @throws ClientError */
export async function overrideBudget(
  connection: Connection,
  operation: NonNullable<OverrideBudgetRequest["operation"]>,
): Promise<void> {
  await connection.call(BudgetsService.override, { operation });
}

/** Lists the tasks with a budget that still run on a node. */
export function membersOn(nodeId: string, snapshot: Members): readonly LeavingMember[] {
  const view = memberView(snapshot);
  return (snapshot.tasksByNode.get(nodeId) ?? [])
    .filter((task) => stateOf(task) === TaskState.RUNNING && hasBudget(view.service(task.serviceId)?.spec))
    .map((task) => ({ task, wait: isWanted(task) ? budgetWait([task], view) : undefined }));
}

export function memberView(snapshot: Members): MemberView {
  return {
    services: () => snapshot.services.values(),
    service: (id) => snapshot.services.get(id),
    tasksOf: (id) => snapshot.tasksByService.get(id) ?? [],
    task: (id) => snapshot.tasks.get(id),
    node: (id) => snapshot.nodes.get(id),
  };
}
