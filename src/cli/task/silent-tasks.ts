/** Tells lists that count tasks which of those are on silent nodes. */
import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isWithNode, silenceText, silentSinceMs } from "../../diagnosis/nodes/silent-nodes.js";
import { isWanted } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import { nameList } from "../../operations/name-list.js";
import { listTasks, nodeName } from "../../operations/objects.js";

/** Lists the wanted tasks of some services on silent nodes. It sends no request while all nodes are ready. */
export async function silentTasks(
  connection: Connection,
  nodes: readonly Node[],
  serviceIds: readonly string[],
): Promise<readonly Task[]> {
  const nodeIds = nodes.filter((node) => silentSinceMs(node) !== undefined).map(({ id }) => id);
  if (nodeIds.length === 0 || serviceIds.length === 0) return [];
  const services = new Set(serviceIds);
  return (await listTasks(connection, { nodeIds })).filter(
    (task) => isWanted(task) && isWithNode(task) && services.has(task.serviceId) && nodeIds.includes(task.nodeId),
  );
}

/** Returns a remark for each node of these tasks. */
export function silenceRemarks(nodes: readonly Node[], tasks: readonly Task[], nowMs: number): readonly string[] {
  const byNode = Map.groupBy(tasks, ({ nodeId }) => nodeId);
  return nodes.flatMap((node) => {
    const names = new Set(byNode.get(node.id)?.map((task) => task.serviceAnnotations?.name || task.serviceId));
    if (names.size === 0) return [];
    return `${nodeName(node)} has been ${silenceText(node, nowMs)}; the state of ${nameList([...names])} on that node is unknown`;
  });
}
