/** Finds a migration that a newer deployment must not cut short. */

import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { DeploymentBlocker, DeploymentPlan } from "../../api/generated/tswarm/v1/deployments.js";
import { stateOf } from "../../model/task-states.js";
import { nameKey, type StoreReader } from "../../store/tables.js";
import { serviceName } from "../names.js";
import { stepJobOf } from "../pre-start/step-job.js";

/**
 * Returns the service whose pre-start step, or whose one run, is under way. A task that has no node or no image yet
 * does not count, since it may wait for ever.
 */
export function runningMigration(
  read: StoreReader,
  { services }: DeploymentPlan,
): Pick<DeploymentBlocker, "service" | "job"> | undefined {
  const isUnderWay = (task: Task): boolean =>
    (task.desiredState === TaskState.RUNNING || task.desiredState === TaskState.COMPLETE) &&
    stateOf(task) >= TaskState.READY &&
    stateOf(task) <= TaskState.RUNNING &&
    read.get("node", task.nodeId)?.status?.state !== NodeState.DOWN;
  const runs = (service: Service | undefined): boolean =>
    !!service && read.find("task", "service", service.id).some(isUnderWay);
  for (const { name, runsOnce } of services) {
    const [service] = read.find("service", "name", nameKey(name));
    const job = service && [stepJobOf(read, service), runsOnce ? service : undefined].find(runs);
    if (job) return { service: name, job: serviceName(job) };
  }
  return undefined;
}
