/** Finds the tasks that were told to stop and still run. Their replacements start regardless, and an update completes. This module is pure. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { timestampMs } from "../../api/time.js";
import { hasFault } from "../../model/status/task-facts.js";
import { stateOf } from "../../model/task-states.js";
import { runsUnwanted, stopLimitMs } from "../../operations/convergence/stop-wait.js";
import { slotKey } from "../../operations/convergence/view.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { engineProblem, notedMs, taskError, wantedTasksOf } from "../facts.js";
import type { Problem } from "../problem.js";
import { hostOf, nodeSubject, onHost, serviceSubject, shownTaskName } from "../wording.js";

export function unstoppedProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  const overdue = [...snapshot.tasks.values()].filter((task) => runsUnwanted(task) && isOverdue(snapshot, task, nowMs));
  return [...Map.groupBy(overdue, ({ serviceId }) => serviceId).values()].map((tasks) => problemOf(snapshot, tasks));
}

/** A node that is away or has no engine is a problem of its own, and one that has just returned has only now heard of the stop. */
function isOverdue({ nodes, services }: ClusterSnapshot, task: Task, nowMs: number): boolean {
  const node = nodes.get(task.nodeId);
  if (node?.status?.state !== NodeState.READY || engineProblem(node) || task.serviceId === "") return false;
  const toldMs = Math.max(notedMs(task), timestampMs(node.meta?.updatedAt));
  return nowMs - toldMs >= stopLimitMs(task, services.get(task.serviceId));
}

function problemOf(snapshot: ClusterSnapshot, tasks: readonly Task[]): Problem {
  const task = tasks.reduce((a, b) => (notedMs(b) < notedMs(a) ? b : a));
  const service = snapshot.services.get(task.serviceId);
  const node = snapshot.nodes.get(task.nodeId)!;
  const next = wantedTasksOf(snapshot, task.serviceId).find((one) => slotKey(one) === slotKey(task));
  const isReplaced = next !== undefined && stateOf(next) === TaskState.RUNNING;
  const isAwaited = next?.desiredState === TaskState.READY;
  const effect = isReplaced ? ", and runs beside its replacement" : isAwaited ? ", and its replacement waits" : "";
  const { text, output } = hasFault(task)
    ? taskError(snapshot, task)
    : {
        text: "it still runs after its stop grace period; the process may be frozen, or waiting for a disk",
        output: undefined,
      };
  const more = tasks.length > 1 ? ` (and ${tasks.length - 1} more)` : "";
  return {
    kind: "task-unstopped",
    key: `service/${task.serviceId}/unstopped`,
    severity: isAwaited ? "error" : "warning",
    subject: service
      ? serviceSubject(service)
      : { kind: "service", id: task.serviceId, name: task.serviceAnnotations?.name ?? task.serviceId },
    affected: [nodeSubject(node)],
    summary: `an old task does not stop${effect}`,
    cause: `${shownTaskName(snapshot, task)} on ${hostOf(snapshot, node.id)}${more}: ${text}`,
    output,
    command: commandFor(node, task),
    sinceMs: notedMs(task),
  };
}

function commandFor(node: Node, { status }: Task): string {
  const { containerId = "", pid = 0 } = status?.runtimeStatus?.value ?? {};
  // The node has chosen the id, and the remote shell reads the command once more.
  if (/^[0-9a-f]{12,}$/.test(containerId)) return onHost(node, `docker kill ${containerId.slice(0, 12)}`);
  return onHost(node, pid > 0 ? `ps -o pid,stat,wchan,args -p ${pid}` : "tsctl doctor");
}
