/** Notes what a node is like before it moves, and finds the worker that stands in for an only manager. Pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ClientError } from "../../client/failure.js";
import { nodeName } from "../../client/objects.js";
import { type Side, type Survey, sideOf } from "../survey.js";
import { movedBy } from "../temporary-manager.js";
import type { MoveRecord } from "./move-folder.js";
import { runningCounts } from "./returning-services.js";

/** @throws ClientError when the cluster could not be managed while the node moves */
export function firstRecord(survey: Survey, nodeId: string, goal: Side, rootPem: string): MoveRecord {
  const nodes = survey.nodes.filter((node) => movedBy(node) === undefined);
  const node = nodes.find(({ id }) => id === nodeId);
  if (!node) throw new ClientError(`the cluster has no node ${nodeId}: this host was removed from it`);
  const others = nodes.filter((other) => other !== node);
  const wasManager = node.spec?.desiredRole === NodeRole.MANAGER;
  const needsStandIn = wasManager && others.length > 0 && !others.some((other) => other.managerStatus);
  return {
    goal,
    nodeId,
    isOnlyHost: others.length === 0,
    wasManager,
    availability: node.spec?.availability ?? Availability.ACTIVE,
    ...(needsStandIn && { standIn: standInFor(node, others, goal) }),
    managers: managerAddresses(nodes, nodeId),
    rootPem,
    dataPathPort: survey.cluster.VXLANUDPPort,
    running: runningCounts(survey, nodeId),
  };
}

/** Lists the managers' addresses: the leader first, and the moving node last, since it is about to be demoted. */
export function managerAddresses(nodes: readonly Node[], movingId: string): readonly string[] {
  const rank = ({ id, managerStatus }: Node) => (id === movingId ? 2 : managerStatus?.leader ? 0 : 1);
  return nodes.toSorted((a, b) => rank(a) - rank(b)).flatMap(({ managerStatus }) => managerStatus?.addr || []);
}

/** Prefers a worker of the goal's side, so that the cluster changes its kind of leader only once. */
function standInFor(manager: Node, others: readonly Node[], goal: Side): NonNullable<MoveRecord["standIn"]> {
  const ready = others.filter(({ status }) => status?.state === NodeState.READY);
  const chosen = ready.find((node) => sideOf(node) === goal) ?? ready[0];
  if (chosen) return { id: chosen.id, name: nodeName(chosen) };
  throw new ClientError(
    `${nodeName(manager)} is the only manager, and no other node is ready to manage the cluster while it moves: start one, or remove them all with "docker node rm"`,
  );
}
