/** Finds what each task gets from the load balancers, and why one gets nothing. The module is pure. */
import type { Service, Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { working } from "../../../diagnosis/connections/calls.js";
import { isDown } from "../../../diagnosis/facts.js";
import { shownTaskName } from "../../../diagnosis/wording.js";
import { balancedAs, runsWithTraffic } from "../../../model/readiness/readiness.js";
import { hasEnded, isWanted, stateOf } from "../../../model/task-states.js";
import { formatEnum } from "../../../model/text/format.js";
import { byName, serviceName } from "../../../operations/objects.js";
import { type Destination, destinationsOf } from "./balancers.js";
import type { Evidence } from "./evidence.js";

export interface Backend {
  readonly service: string;
  readonly task: string;
  /** Whether it runs, and its checks let it have traffic. */
  readonly isServing: boolean;
  /** Empty for a task that has no node yet. */
  readonly nodeId: string;
  /** Its part of the new connections, if all load balancers get equally many. Undefined if the service has none. */
  readonly share: number | undefined;
  /** Those that are open or were closed lately. Undefined if nothing has counted them. */
  readonly connections: number | undefined;
  /** Why it gets no new connections, such as "unhealthy" or "draining". Undefined if it does. */
  readonly idle: string | undefined;
  /** The nodes that have taken it out of their load balancers, because their tunnels to it do not work. */
  readonly unreachableFrom: readonly string[];
}

export function backendsOf(evidence: Evidence, service: Service): readonly Backend[] {
  const { snapshot, survey } = evidence;
  const destinations = destinationsOf(evidence, service);
  const byTask = Map.groupBy(destinations, ({ taskId }) => taskId);
  const shares = sharesOf(evidence, destinations);
  const tasks = (snapshot.tasksByService.get(service.id) ?? []).filter(
    (task) => byTask.has(task.id) || (isWanted(task) && !hasEnded(task)),
  );
  const backends = tasks.map((task): Backend => {
    const own = byTask.get(task.id) ?? [];
    const share = destinations.length > 0 ? (shares.get(task.id) ?? 0) : undefined;
    const sample = survey.byService.get(service.id)?.find((one) => one.task.id === task.id)?.sample;
    const counts =
      own.length > 0
        ? own.map(({ connections }) => connections)
        : sample?.flows.filter(({ isIncoming }) => isIncoming).map(working);
    const node = snapshot.nodes.get(task.nodeId);
    const isOnDownNode = node !== undefined && isDown(node);
    return {
      service: serviceName(service),
      task: shownTaskName(snapshot, task),
      isServing: isWanted(task) && runsWithTraffic(task),
      nodeId: task.nodeId,
      share,
      connections: counts?.reduce((sum, count) => sum + count, 0),
      idle: share ? undefined : isOnDownNode ? "node is down" : whyIdle(task, own, share !== undefined),
      unreachableFrom: [...new Set(own.flatMap(({ found, nodeId }) => (found === "unreachable" ? nodeId : [])))],
    };
  });
  return backends.sort((a, b) => byName(a.task, b.task));
}

/** Each load balancer gives equal parts to the tasks that it has in rotation. */
function sharesOf({ snapshot }: Evidence, destinations: readonly Destination[]): ReadonlyMap<string, number> {
  // While no task gets traffic, each still reaches itself.
  const isSelfCall = ({ taskId, place, sandboxes }: Destination): boolean => {
    const task = snapshot.tasks.get(taskId);
    return task !== undefined && !runsWithTraffic(task) && sandboxes === 1 && place.endsWith(taskId);
  };
  const chosen = destinations.filter((one) => one.weight > 0 && !isSelfCall(one));
  const balancers = Map.groupBy(chosen, ({ nodeId, place, networkId }) => `${nodeId} ${place} ${networkId}`);
  const shares = new Map<string, number>();
  const total = [...balancers.values()].reduce((sum, some) => sum + some[0]!.sandboxes, 0);
  for (const some of balancers.values()) {
    const taskIds = new Set(some.map(({ taskId }) => taskId));
    for (const id of taskIds) shares.set(id, (shares.get(id) ?? 0) + some[0]!.sandboxes / taskIds.size / total);
  }
  return shares;
}

function whyIdle(task: Task, own: readonly Destination[], isBalanced: boolean): string | undefined {
  if (isWanted(task) && stateOf(task) !== TaskState.RUNNING) return formatEnum(TaskState, stateOf(task));
  if (isWanted(task) && !runsWithTraffic(task)) return balancedAs(task);
  const reason = own.find(({ found, weight }) => weight === 0 && found !== "")?.found;
  return reason ?? (!isWanted(task) ? "draining" : isBalanced ? "in no load balancer" : undefined);
}
