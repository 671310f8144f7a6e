/** Reads the state of all services of a stack with a fixed number of calls, since a stack may have many. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { projectRunOf } from "../../model/labels/task-label.js";
import { serviceWithSafeError, taskWithSafeError } from "../../model/secrets/viewer-forms.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import { outdatedNames, type ServiceView } from "../../operations/convergence/view.js";
import { listNodes, listServices, listTasks } from "../../operations/objects.js";
import { STACK_LABEL } from "../stack.js";

/** The services of a stack at one moment, by their ids. */
export interface StackView {
  readonly services: ReadonlyMap<string, ServiceView>;
  /** The tasks of removed services of the stack that have not stopped yet. */
  readonly leftOver: readonly Task[];
}

export async function readStackView(connection: Connection, stack: string): Promise<StackView> {
  const filters = { labels: { [STACK_LABEL]: stack } };
  const [services, tasks, current, nodes] = await Promise.all([
    listServices(connection, filters),
    listTasks(connection, filters),
    listTasks(connection, { ...filters, upToDate: true }),
    listNodes(connection),
  ]);
  const upToDate = new Set(current.map(({ id }) => id));
  const inState = (state: NodeState) =>
    new Set(nodes.filter(({ status }) => status?.state === state).map(({ id }) => id));
  const readyNodes = inState(NodeState.READY);
  const downNodes = inState(NodeState.DOWN);
  const outdatedNodes = outdatedNames(nodes);
  const known = new Set(services.map(({ id }) => id));
  const isOrphan = (task: Task): boolean => !known.has(task.serviceId) && !isWantedRun(task);
  const byService = Map.groupBy(tasks.map(taskWithSafeError), ({ serviceId }) => serviceId);
  const view = (service: Service): ServiceView => ({
    service: serviceWithSafeError(service),
    tasks: byService.get(service.id) ?? [],
    upToDate,
    readyNodes,
    downNodes,
    outdatedNodes,
    rollbackWanted: false,
  });
  return {
    services: new Map(services.map((service) => [service.id, view(service)])),
    // A task on a node that is not ready cannot be seen to stop, so it is not awaited.
    leftOver: tasks.filter((task) => isOrphan(task) && readyNodes.has(task.nodeId) && !hasEnded(task)),
  };
}

/** Whether a command of `tsctl run` in a project goes on. Its task has no service, and is not left over. */
export function isWantedRun(task: Task): boolean {
  return projectRunOf(task) !== undefined && isWanted(task);
}

export function leftOverText(stack: string, count: number): string {
  return `${count === 1 ? "a task" : `${count} tasks`} of removed services of ${stack}`;
}
