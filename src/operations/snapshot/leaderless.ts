/** Without a leader the stored states of nodes and tasks are out of date. This module replaces them by what one manager's node sees. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { LocalView, LocalViewsService } from "../../api/generated/tswarm/v1/local_view.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";
import { listNodes, listTasks } from "../objects.js";

/** The view is empty where the manager has not given one in time. */
export interface Leaderless extends LocalView {
  /** For how long the manager has known no leader. It counts from its own start at most. */
  readonly forMs: number;
}

const TIMEOUT_MS = 4000;

/** @returns undefined when the manager had a leader at its last answer */
export async function askIfLeaderless(connection: Connection): Promise<Leaderless | undefined> {
  const forMs = connection.staleMs;
  if (forMs === 0) return undefined;
  const view = await unlessFailed(connection.call(LocalViewsService.get, {}, TIMEOUT_MS));
  return { ...(view ?? LocalView.fromPartial({})), forMs };
}

/** Returns a node with the state in which it is seen, and the evidence as its message. */
export function nodeAsSeen(node: Node, view: LocalView): Node {
  const [state, message] = evidenceOf(node.id, view);
  const silent = view.nodeId === "" ? Reachability.UNKNOWN : Reachability.UNREACHABLE;
  const reachability = view.managerIds.includes(node.id) ? Reachability.REACHABLE : silent;
  return {
    ...node,
    status: { addr: node.status?.addr ?? "", state, message },
    managerStatus: node.managerStatus && { ...node.managerStatus, leader: false, reachability },
  };
}

/** Gossip tests a node's agent, unless its port is closed. Probes through a tunnel test its kernel. */
function evidenceOf(id: string, { nodeId, managerIds, agent }: LocalView): readonly [NodeState, string] {
  if (id === nodeId) return agent ? [NodeState.READY, ""] : [NodeState.UNKNOWN, "its agent does not answer"];
  const member = agent?.members.find((one) => one.nodeId === id);
  const paths = agent?.paths.filter((path) => path.nodeId === id && path.state !== "unknown") ?? [];
  const hasTunnel = paths.some(({ state }) => state !== "unreachable");
  if (member?.state === "alive") {
    return hasTunnel || paths.length === 0
      ? [NodeState.READY, ""]
      : [NodeState.UNKNOWN, "the node answers gossip heartbeats, but cannot be reached through the overlay tunnel"];
  }
  if (hasTunnel || managerIds.includes(id))
    return [NodeState.UNKNOWN, "its host answers, but its agent answers no gossip heartbeats"];
  if (paths.length > 0)
    return [NodeState.DOWN, "the node answers no gossip heartbeats, and cannot be reached through the overlay tunnel"];
  return member ? [NodeState.DOWN, "no answer to gossip heartbeats"] : [NodeState.UNKNOWN, "not known by gossip"];
}

export type SeenState = "running" | "not running" | "unreachable" | "unknown";

/** @param nodes as they are seen */
export function taskAsSeen(task: Task, nodes: ReadonlyMap<string, Node>, { nodeId, agent }: LocalView): SeenState {
  if (task.nodeId === "") return "not running";
  if (agent && task.nodeId === nodeId) return agent.runningTaskIds.includes(task.id) ? "running" : "not running";
  return nodes.get(task.nodeId)?.status?.state === NodeState.DOWN ? "unreachable" : "unknown";
}

/** Lists, by service, the tasks that ran and are not seen to be lost. @returns undefined while there is a leader */
export async function tasksNotLost(connection: Connection): Promise<ReadonlyMap<string, readonly Task[]> | undefined> {
  const view = await askIfLeaderless(connection);
  if (!view) return undefined;
  const nodes = new Map((await listNodes(connection)).map((node) => [node.id, nodeAsSeen(node, view)]));
  const ran = (await listTasks(connection)).filter((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING);
  return Map.groupBy(
    ran.filter((task) => ["running", "unknown"].includes(taskAsSeen(task, nodes, view))),
    ({ serviceId }) => serviceId,
  );
}
