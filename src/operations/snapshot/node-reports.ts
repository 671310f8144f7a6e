/** Asks the nodes what they have noticed on their hosts. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type HealthReport, NodeReportsService } from "../../api/generated/tswarm/v1/node_reports.js";
import { isDockerNode, isTswarmAgent } from "../../model/labels/node-labels.js";
import { type Connection, TimeoutError } from "../connection.js";
import { askEachNode } from "../nodes/ask-each-node.js";

/** A node's report with the caller's times before and after the call, or why there is none. */
export type ReportReply =
  | { readonly report: HealthReport; readonly askedMs: number; readonly answeredMs: number }
  | { readonly problem: string };

/** The replies by the ids of their nodes. */
export type NodeReports = ReadonlyMap<string, ReportReply>;

const TIMEOUT_MS = 3000;
const LATE = { problem: "no answer in time" };

/** Calls a node within a time limit. */
type NodeCall<Answer> = (nodeId: string, timeoutMs: number) => Promise<Answer>;

export function askForReports(connection: Connection, nodes: Iterable<Node>, timeoutMs?: number): Promise<NodeReports> {
  const call: NodeCall<ReportReply> = async (nodeId, limitMs) => {
    const askedMs = Date.now();
    const report = await connection.call(NodeReportsService.get, { nodeId }, limitMs);
    return { report, askedMs, answeredMs: Date.now() };
  };
  return askReportingNodes(connection, nodes, call, timeoutMs);
}

/** Asks each node that is not down. @param timeoutMs for each node; nodes whose turn comes after three times as long are not asked */
export async function askReportingNodes<Answer>(
  connection: Connection,
  nodes: Iterable<Node>,
  call: NodeCall<Answer>,
  timeoutMs: number = TIMEOUT_MS,
): Promise<ReadonlyMap<string, Answer | { readonly problem: string }>> {
  const lastTurnMs = performance.now() + 3 * timeoutMs;
  const replies = await askEachNode([...nodes], async (node) =>
    performance.now() > lastTurnMs ? LATE : askNode(connection, node, call, timeoutMs),
  );
  return new Map(replies.flatMap((reply) => ("answer" in reply ? [[reply.location.nodeId, reply.answer]] : [])));
}

async function askNode<Answer>(
  connection: Connection,
  { id, description, status }: Node,
  call: NodeCall<Answer>,
  timeoutMs: number,
): Promise<Answer | { readonly problem: string }> {
  if (connection.staleMs > 0) return { problem: "nodes cannot be asked without a leader" };
  if (status?.state !== NodeState.READY) return { problem: "not connected to the managers" };
  if (isDockerNode(description))
    return { problem: "the node runs Docker's swarm mode, which sends no report about the host" };
  if (!isTswarmAgent(description)) return { problem: "the node has not reported what it runs" };
  try {
    return await call(id, timeoutMs);
  } catch (error) {
    return error instanceof TimeoutError ? LATE : { problem: (error as Error).message };
  }
}
