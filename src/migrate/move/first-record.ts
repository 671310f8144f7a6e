/** Notes what a node is like before it moves. Pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ClientError } from "../../operations/failure.js";
import { nodeName } from "../../operations/objects.js";
import { displacedServices, isOnlyManager, standInFor } from "../stand-in.js";
import type { Side, Survey } from "../survey.js";
import { movedBy } from "../temporary-manager.js";
import type { MigrationRecord } from "./move-folder.js";
import { runningCounts } from "./returning-services.js";

/** @throws ClientError when the cluster could not be managed while the node moves */
export function firstRecord(survey: Survey, nodeId: string, goal: Side, rootPem: string): MigrationRecord {
  const nodes = survey.nodes.filter((node) => movedBy(node) === undefined);
  const node = nodes.find(({ id }) => id === nodeId);
  if (!node) throw new ClientError(`this host's node ${nodeId} was removed from the cluster`);
  const others = nodes.filter((other) => other !== node);
  const wasManager = node.spec?.desiredRole === NodeRole.MANAGER;
  const needsStandIn = wasManager && others.length > 0 && isOnlyManager(survey, node);
  const standIn = needsStandIn ? requireStandIn(survey, node, goal) : undefined;
  const displaced = standIn && runningCounts({ ...survey, services: displacedServices(survey, standIn) }, standIn.id);
  return {
    goal,
    nodeId,
    isOnlyHost: others.length === 0,
    wasManager,
    availability: node.spec?.availability ?? Availability.ACTIVE,
    ...(standIn && { standIn: { id: standIn.id, name: nodeName(standIn) } }),
    managers: managerAddresses(nodes, nodeId),
    rootPem,
    dataPathPort: survey.cluster.VXLANUDPPort,
    running: { ...runningCounts(survey, nodeId), ...displaced },
  };
}

/** Lists the managers' addresses: the leader first, and the moving node last, since it is about to be demoted. */
export function managerAddresses(nodes: readonly Node[], movingId: string): readonly string[] {
  const rank = ({ id, managerStatus }: Node) => (id === movingId ? 2 : managerStatus?.leader ? 0 : 1);
  return nodes.toSorted((a, b) => rank(a) - rank(b)).flatMap(({ managerStatus }) => managerStatus?.addr || []);
}

/** Returns the node with the role that it gets back at the end of its move, during which a manager is a worker. */
export function withFinalRole(node: Node, { wasManager }: Pick<MigrationRecord, "wasManager">): Node {
  return wasManager && node.spec ? { ...node, spec: { ...node.spec, desiredRole: NodeRole.MANAGER } } : node;
}

function requireStandIn(survey: Survey, manager: Node, goal: Side): Node {
  const chosen = standInFor(survey, manager, goal);
  if (chosen) return chosen;
  throw new ClientError(
    `${nodeName(manager)} is the only manager, and no other node is ready to be the manager during its move; start another node, or remove all other nodes with "docker node rm"`,
  );
}
