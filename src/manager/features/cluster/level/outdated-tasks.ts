/** Refuses an update that could not be completed, because an outdated node would keep its task of a global service. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { nodeMatches, parseConstraints } from "../../../../model/constraint.js";
import { isDown, isOutdated } from "../../../../model/nodes/node-state.js";
import { isStoppedByUser } from "../../../../model/stacks/user-stop.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, serviceName } from "../../../calls/names.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { DirtyCheck } from "../../../orchestrator/dirty.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";

/** A task that is out of date already refuses nothing, and neither does a rollback. @throws StatusError (FAILED_PRECONDITION) */
export function checkOutdatedTasks({ stored, spec, context }: ServiceWrite, read: StoreReader): void {
  if (!stored || spec.mode?.$case !== "global" || isStoppedByUser(spec)) return;
  const checkOf = (service: Service) => new DirtyCheck(service, context.features.replacesForRoutes(read, service));
  const constraints = parseConstraints(spec.task?.placement?.constraints ?? []);
  for (const task of read.find("task", "service", stored.id).filter((one) => isWanted(one) && isOnNode(one))) {
    const node = read.get("node", task.nodeId);
    if (!node || !isOutdated(node) || isDown(node) || !nodeMatches(constraints, node)) continue;
    const changed = { ...stored, spec, specVersion: undefined };
    if (checkOf(stored).isDirty(task, node) || !checkOf(changed).isDirty(task, node)) continue;
    const name = hostnameOf(node);
    throw failedPrecondition(
      `service ${serviceName(stored)} cannot be updated on node ${name}, which gets no new tasks until it is upgraded; to upgrade the node, run "tsctl upgrade"; to stop its tasks instead, run "tsctl node update --availability drain ${name}"`,
    );
  }
}
