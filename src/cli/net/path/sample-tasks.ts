import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskSample, TaskTrafficService } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { orMissing } from "../../../diagnosis/missing-evidence.js";
import type { Connection } from "../../../operations/connection.js";
import { askEachNode } from "../../../operations/nodes/ask-each-node.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";

const CALL_TIMEOUT_MS = 20_000;
/** The limit of one call, as in task_traffic.proto. */
const MAX_TASKS = 256;

/**
 * Reads the sockets of tasks. Where a node cannot be asked, that is the error of its tasks' samples.
 * @returns them by task id
 */
export async function sampleTasks(
  connection: Connection,
  { nodes }: Pick<ClusterSnapshot, "nodes">,
  tasks: readonly Task[],
  { listenMs = 0, timeoutMs = CALL_TIMEOUT_MS }: { readonly listenMs?: number; readonly timeoutMs?: number } = {},
): Promise<ReadonlyMap<string, TaskSample>> {
  const byNode = Map.groupBy(tasks, ({ nodeId }) => nodeId);
  const idsOn = (nodeId: string) =>
    byNode
      .get(nodeId)!
      .map(({ id }) => id)
      .slice(0, MAX_TASKS);
  const replies = await askEachNode(
    [...byNode.keys()].flatMap((id) => nodes.get(id) ?? []),
    ({ id: nodeId }) =>
      orMissing(connection.call(TaskTrafficService.sample, { nodeId, taskIds: idsOn(nodeId), listenMs }, timeoutMs)),
  );
  const samples = replies.flatMap((reply) => {
    const answer = "answer" in reply ? reply.answer : { missing: reply.problem };
    if ("tasks" in answer) return answer.tasks;
    return idsOn(reply.location.nodeId).map((taskId) => TaskSample.create({ taskId, error: answer.missing }));
  });
  return new Map(samples.map((one) => [one.taskId, one]));
}
