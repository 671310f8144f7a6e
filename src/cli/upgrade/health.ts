/** Says whether a host is healthy after its upgrade, and otherwise what to do. Pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ManagerState, type ManagerStatusResponse } from "../../api/generated/tswarm/v1/manager.js";
import { timestampMs } from "../../api/time.js";
import { stateOf } from "../../model/task-states.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { taskName } from "../../operations/objects.js";
import { compareVersions } from "../../packages/version.js";
import type { NodeFacts } from "./cluster.js";

/** What is not true yet. */
export interface PendingCondition {
  /** Follows "waiting for". */
  readonly goal: string;
  /** What is wrong, and what to do, once the wait is over. */
  readonly problem: string;
}

export interface Workload {
  readonly services: readonly Service[];
  /** Those of one node. */
  readonly tasks: readonly Task[];
}

/** A service with a failure in this time may have another that has nothing to do with the upgrade. */
const RECENT_MS = 300_000;

export const AGENT_LOG = 'on the host, run "journalctl -u tswarmd"';
export const MANAGER_LOG = 'on the host, run "journalctl -u tswarm-manager"';

/** @param status the manager's own; undefined when it does not have the call */
export function pendingForManager(status: ManagerStatusResponse | undefined): PendingCondition | undefined {
  if (!status) return undefined;
  if (status.state === ManagerState.MANAGER_LOCKED) {
    return {
      goal: "its manager to be unlocked",
      problem: `the host's manager is locked; on the host, run "tsctl unlock"`,
    };
  }
  const isRecovering = status.peers.some(({ self, recovering }) => self && recovering);
  const isMember = status.state === ManagerState.MANAGER_RUNNING && !status.lostQuorum && !isRecovering;
  if (isMember && status.applied >= status.commit) return undefined;
  return {
    goal: "its manager to catch up",
    problem: `the host's manager has not caught up with the other managers; ${MANAGER_LOG}`,
  };
}

/** @param before the node before the upgrade */
export function pendingForNode(
  before: NodeFacts,
  node: NodeFacts | undefined,
  version: string,
): PendingCondition | undefined {
  if (!node?.isReady) return { goal: "the node to be ready", problem: `the node is not ready; ${AGENT_LOG}` };
  if (compareVersions(node.version, version) !== 0) {
    const restart = `systemctl try-restart tswarm-manager tswarmd`;
    return {
      goal: "the new agent",
      problem: `the node still reports version ${node.version}; ${AGENT_LOG}; if tswarmd has not restarted there, run "${restart}"`,
    };
  }
  if (node.manager === "unreachable") {
    return { goal: "its manager", problem: `the leader cannot connect to the host's manager; ${MANAGER_LOG}` };
  }
  if (node.engineProblem !== "" && before.engineProblem === "") {
    return { goal: "its engine", problem: `the node cannot run containers; ${node.engineProblem}` };
  }
  if (node.proxy && !node.proxy.isCurrent) {
    const problem = node.proxy.problem || 'see "tsctl ingress inspect"';
    return { goal: "its HTTPS proxy", problem: `the node's HTTPS proxy does not serve the current routes; ${problem}` };
  }
  return undefined;
}

/** Names a task that ran before, and has stopped for no other reason that is known: a job, a change of its service, or failures before. */
export function stoppedTask(before: Workload, after: Workload, nowMs: number): string | undefined {
  const serviceOf = ({ services }: Workload, task: Task) => services.find(({ id }) => id === task.serviceId);
  const runs = (task: Task) => task.desiredState === TaskState.RUNNING && stateOf(task) === TaskState.RUNNING;
  const hasFailed = (task: Task) =>
    [TaskState.FAILED, TaskState.COMPLETE].includes(stateOf(task)) &&
    nowMs - timestampMs(task.status?.timestamp) < RECENT_MS;
  const unsteady = new Set(before.tasks.filter(hasFailed).map(({ serviceId }) => serviceId));
  for (const task of before.tasks.filter(runs)) {
    const service = serviceOf(before, task);
    const isChanged = service?.meta?.version?.index !== serviceOf(after, task)?.meta?.version?.index;
    const now = after.tasks.find(({ id }) => id === task.id);
    if (!service || isChanged || isUpdating(service) || unsteady.has(task.serviceId) || (now && runs(now))) continue;
    return `task ${taskName(task)} has stopped; for the cause, run "tsctl why ${service.spec?.annotations?.name}"`;
  }
  return undefined;
}
