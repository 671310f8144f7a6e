/** Keeps tswarm's own constraints from preventing the restore of a lost node's volume. It only reads the store. */
import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { nodeConstraint } from "../../../../model/constraint.js";
import { isDown } from "../../../../model/nodes/node-state.js";
import { retireCommand, tiedNode } from "../../../../model/nodes/node-ties.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, serviceName } from "../../../calls/names.js";
import type { SlotUses } from "../volumes/volume-users.js";

/** Returns the id of the node to which a service is tied, if that is down or removed. */
function lostTie(service: Service | undefined, read: StoreReader): string | undefined {
  const nodeId = tiedNode(service?.spec);
  const node = read.get("node", nodeId ?? "");
  return !node || isDown(node) ? nodeId : undefined;
}

/** Returns a planned task as it will be once its tie is lifted. */
export function withoutLostTie(task: Task, read: StoreReader): Task {
  const nodeId = lostTie(read.get("service", task.serviceId), read);
  const placement = task.spec?.placement;
  if (!nodeId || !placement) return task;
  const constraints = placement.constraints.filter((one) => one !== nodeConstraint(nodeId));
  return { ...task, spec: { ...task.spec!, placement: { ...placement, constraints } } };
}

/** A restore lifts no tie, since the service may need more of that node than this volume. */
export function tieWarnings(slots: readonly SlotUses[], read: StoreReader): readonly string[] {
  return [...new Set(slots.map(({ service }) => service))].flatMap((service) => {
    const nodeId = lostTie(service, read);
    if (!nodeId) return [];
    const [name, node] = [serviceName(service), read.get("node", nodeId)];
    return node
      ? `service ${name} cannot start, because a constraint ties it to node ${hostnameOf(node)}; ` +
          `if that node is lost for good, and you want to restore its volumes elsewhere, run "${retireCommand(hostnameOf(node))}"`
      : `service ${name} cannot start, because a constraint ties it to a removed node; ` +
          `to remove the constraint, run "tsctl service update --constraint-rm ${nodeConstraint(nodeId)} ${name}"`;
  });
}
