/** Reads the cluster for setup, and waits for its nodes. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { encryptionDefaultOf } from "../../model/encryption/default-encryption.js";
import { canEncrypt } from "../../model/encryption/node-encryption.js";
import { dataPathAddress, isDockerNode } from "../../model/labels/node-labels.js";
import { driverChoiceOf } from "../../model/network/load-balancing.js";
import type { Connection } from "../../operations/connection.js";
import { getIngress } from "../../operations/ingress/status.js";
import { currentCluster, listNodes, nodeName } from "../../operations/objects.js";
import { engineOf } from "../node/containers.js";
import type { ClusterFacts } from "./plan.js";

/** @param askedId the node whose manager answers */
export async function readCluster(connection: Connection, askedId: string): Promise<ClusterFacts> {
  const [all, cluster, ingress] = await Promise.all([
    listNodes(connection),
    currentCluster(connection),
    getIngress(connection),
  ]);
  const nodes = all.map((node) => ({
    id: node.id,
    hostname: nodeName(node),
    address: dataPathAddress(node),
    isManager: node.spec?.desiredRole === NodeRole.MANAGER,
    isReady: node.status?.state === NodeState.READY,
    hasWireguard: canEncrypt(node, ["wireguard"]),
    release: node.description?.engine?.engineVersion ?? "",
    isDocker: isDockerNode(node.description),
  }));
  const settings = ingress?.settings;
  return {
    nodes,
    address: nodes.find(({ id }) => id === askedId)?.address ?? "",
    managerAddresses: all.flatMap(({ managerStatus }) => managerStatus?.addr ?? []),
    dataPathPort: cluster.VXLANUDPPort,
    encryption: encryptionDefaultOf(cluster.spec),
    proxy: !settings?.isEnabled ? "none" : settings.constraints.length > 0 ? "some" : "all",
    contact: settings,
    loadBalancer: driverChoiceOf(cluster.spec),
  };
}

/** Returns why a node cannot run containers or be a manager yet; undefined when it can. */
export function whyNotReady(node: Node | undefined, isManager: boolean): string | undefined {
  if (node?.status?.state !== NodeState.READY) return 'the node is not ready; on the host, run "tsctl info"';
  const { engineProblem } = engineOf(node);
  if (engineProblem !== "") return `the node cannot run containers; ${engineProblem}`;
  if (isManager && node.managerStatus?.reachability !== Reachability.REACHABLE) {
    return 'the other managers cannot connect to this manager; open TCP port 2377 to the other nodes; on the host, run "tsctl info"';
  }
  return undefined;
}
