/** Waits until the members of replicated applications have left a drained node, because the operator shuts its host down next. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasBudget } from "../../model/budgets/budget-labels.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { stopDelay } from "../../operations/nodes/drain-plan.js";
import { listNodes, listServices, listTasks, nodeName } from "../../operations/objects.js";
import { pollOrFail } from "../../operations/poll.js";
import { type LeavingMember, membersOn } from "../../operations/services/budgets.js";
import { snapshotOf } from "../../operations/snapshot/cluster-snapshot.js";
import { applyBudgetFlag } from "../budget-flag.js";
import type { Invocation } from "../invocation.js";
import { followOperation, tell } from "../volume/follow-operation.js";

/** @throws CommandError when the waiting ends while a member still runs there */
export async function waitForMembers(invocation: Invocation, manager: Connection, node: Node): Promise<void> {
  await applyBudgetFlag(invocation, manager, { $case: "nodeId", value: node.id });
  const name = nodeName(node) || node.id;
  const told = new Set<string>();
  let left: readonly string[] = [];
  const outcome = () =>
    `do not shut node ${name} down while it still runs ${left.length > 0 ? `${left.length === 1 ? "task" : "tasks"} ${nameList(left)}` : "tasks of services with the label tswarm.max-unavailable"}; to see the tasks of the node, run "tsctl node ps ${name}"`;
  await followOperation(invocation, manager, outcome, (connection, options) => {
    const attempt = async () => {
      const members = await readMembers(connection, node.id);
      const nameOf = ({ task }: LeavingMember) => `${task.serviceAnnotations?.name}.${task.slot || name}`;
      left = members.map(nameOf);
      for (const member of members) {
        const isExplained = member.wait !== undefined && invocation.flags.ignoreBudget !== true;
        const line = isExplained
          ? `${nameOf(member)} cannot stop yet: ${member.wait}`
          : `waiting for ${nameOf(member)} to stop${member.delay}`;
        if (!told.has(line)) tell(invocation, line);
        told.add(line);
      }
      return members.length === 0 ? true : undefined;
    };
    return pollOrFail(
      options,
      attempt,
      (time) => `stopped waiting after ${time} (--timeout); the drain of node ${name} continues`,
    );
  });
}

/** @throws ClientError when the node is no longer drained */
async function readMembers(
  connection: Connection,
  nodeId: string,
): Promise<readonly (LeavingMember & { readonly delay: string })[]> {
  const services = (await listServices(connection)).filter(({ spec }) => hasBudget(spec));
  if (services.length === 0) return [];
  const serviceIds = services.map(({ id }) => id);
  const [tasks, nodes] = await Promise.all([listTasks(connection, { serviceIds }), listNodes(connection)]);
  const node = nodes.find(({ id }) => id === nodeId);
  // A node that is down never reports that its tasks have stopped.
  if (!node || node.status?.state === NodeState.DOWN) return [];
  const members = membersOn(nodeId, snapshotOf({ services, tasks, nodes })).map((member) => ({
    ...member,
    delay: stopDelay(member.task, tasks),
  }));
  if (members.length === 0 || node.spec?.availability === Availability.DRAIN) return members;
  throw new ClientError(`node ${nodeName(node)} is no longer drained`);
}
