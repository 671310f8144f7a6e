/** Reads the cluster's nodes as an upgrade judges them. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { BackupRun_Phase as BackupPhase } from "../../api/generated/tswarm/v1/backups.js";
import type { ProxyStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { NodeMembersService } from "../../api/generated/tswarm/v1/members.js";
import { VolumeMove_Phase as MovePhase } from "../../api/generated/tswarm/v1/volume_pins.js";
import { isDockerNode, VERSION_LABEL } from "../../model/labels/node-labels.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import { knownBackups } from "../../operations/backups/calls.js";
import { type Connection, hasStatus } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { getIngress } from "../../operations/ingress/status.js";
import { byName, listNodes, nodeName } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import { listPins } from "../../operations/volumes/pins.js";
import { engineOf } from "../node/containers.js";

export interface NodeFacts {
  readonly id: string;
  readonly name: string;
  /** What its agent ran when it last registered. */
  readonly version: string;
  readonly isDocker: boolean;
  readonly isReady: boolean;
  readonly manager: "leader" | "reachable" | "unreachable" | undefined;
  readonly engineProblem: string;
  /** Undefined where the HTTPS proxy is not to run. */
  readonly proxy: Pick<ProxyStatus, "isCurrent" | "problem"> | undefined;
}

/** @throws ClientError, also while the managers have no leader */
export async function readNodes(connection: Connection): Promise<NodeFacts[]> {
  const nodes = await listNodes(connection);
  if (connection.staleMs > 0)
    throw new ClientError('the managers have no leader; for their state, run "tsctl debug raft"');
  const proxies = (await getIngress(connection))?.proxies ?? [];
  return nodes
    .map((node) => ({
      id: node.id,
      name: nodeName(node) || node.id,
      version: node.description?.engine?.labels[VERSION_LABEL] ?? node.description?.engine?.engineVersion ?? "",
      isDocker: isDockerNode(node.description),
      isReady: node.status?.state === NodeState.READY,
      manager: managerOf(node),
      engineProblem: engineOf(node).engineProblem,
      proxy: proxies.find(({ nodeId }) => nodeId === node.id),
    }))
    .sort((a, b) => byName(a.name, b.name));
}

function managerOf({ managerStatus: status }: Node): NodeFacts["manager"] {
  if (!status) return undefined;
  return status.leader ? "leader" : status.reachability === Reachability.REACHABLE ? "reachable" : "unreachable";
}

const NODE_TIMEOUT_MS = 3000;
const NODES_AT_ONCE = 32;

/** Returns those of the nodes whose agents have no link to the leader. A node stays ready while its agent restarts. */
export async function unlinkedNodes(connection: Connection, nodes: readonly NodeFacts[]): Promise<NodeFacts[]> {
  const unlinked: NodeFacts[] = [];
  const ask = async (node: NodeFacts) => {
    try {
      await connection.call(NodeMembersService.view, { nodeId: node.id, problemOnly: true }, NODE_TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (!hasStatus(error, Status.UNIMPLEMENTED) && !refusalOf(error, "docker-leader")) unlinked.push(node);
    }
  };
  for (let at = 0; at < nodes.length; at += NODES_AT_ONCE)
    await Promise.all(nodes.slice(at, at + NODES_AT_ONCE).map(ask));
  return nodes.filter((node) => unlinked.includes(node));
}

/** Names the moves, backups and restores that a restart of the node's daemon would make fail. @throws ClientError */
export async function operationsOn(connection: Connection, nodeId: string): Promise<string[]> {
  try {
    const [{ moves, pins }, backups] = await Promise.all([listPins(connection), knownBackups(connection)]);
    return [
      ...moves
        .filter((move) => move.phase <= MovePhase.FINISHING && [move.fromNodeId, move.toNodeId].includes(nodeId))
        .map(({ volumes }) => `the move of volume ${volumes[0]?.name}`),
      ...(backups?.statuses ?? [])
        .filter(({ run }) => run?.nodeId === nodeId && run.phase < BackupPhase.DONE)
        .map(({ volume }) => `the backup of ${volume === "" ? "the cluster's state" : `volume ${volume}`}`),
      // A pin does not name the node to which its volume is restored.
      ...pins.filter(({ operation }) => operation === "restore").map(({ name }) => `the restore of volume ${name}`),
    ];
  } catch (error) {
    if (refusalOf(error, "docker-leader")) return [];
    throw error;
  }
}
