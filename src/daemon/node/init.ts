/** Creates a cluster with this node as its first manager: `tsctl init` and `tswarmd --init`. */

import { hostRoutes } from "../../../overlay/underlay.js";
import { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { InitClusterRequest, type InitClusterResponse } from "../../api/generated/tswarm/v1/node.js";
import { encryptionDefaultOf } from "../../model/encryption/default-encryption.js";
import { DEFAULT_ADDRESS_POOL, INGRESS_LENGTH_LABEL } from "../../model/network/address.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import type { DriverChoice } from "../../model/network/load-balancing.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { addressesToInit } from "../addresses/choose.js";
import { addressSettings } from "../addresses/follow.js";
import type { HostAddresses } from "../addresses/host-addresses.js";
import { hostInterfaces } from "../addresses/interfaces.js";
import { type ChosenPools, checkAddressPools, checkDataPathPort, choosePools } from "../addresses/pools.js";
import type { NodeContext } from "../manager/node-manager.js";
import { withoutAbsent } from "../options.js";
import { type NodeSettings, newMembership } from "../state/membership.js";
import { randomId } from "../state/state-directory.js";
import { newGateway } from "./gateway.js";
import { initialEncryption } from "./init-encryption.js";
import { driverSettings } from "./load-balancer.js";
import type { ClusterNode, EnterCluster } from "./node.js";
import { requestedAddresses } from "./node-settings.js";

export function initByFlags({ flags }: NodeContext): InitClusterRequest {
  return InitClusterRequest.fromPartial({
    defaultAddrPool: [...flags.addressPools],
    defaultAddrPoolMaskLength: flags.addressPoolMaskLength,
  });
}

/** Chooses the node's addresses and subnets, and enters the new cluster with them. @returns notes for the user */
export async function initCluster(
  context: NodeContext,
  request: InitClusterRequest,
  loadBalancer: DriverChoice,
  enterCluster: EnterCluster,
): Promise<readonly string[]> {
  checkAddressPools(request.defaultAddrPool, request.defaultAddrPoolMaskLength);
  checkDataPathPort(request.dataPathPort);
  const addresses = addressesToInit(requestedAddresses(context, request), hostInterfaces());
  if (addresses.natAddress && encryptionDefaultOf(request.spec) === "ipsec") {
    throw invalidArgument(
      "cannot use --network-encryption ipsec, because this node is behind NAT, where IPsec does not work; use --network-encryption wireguard instead",
    );
  }
  const { settings } = context.flags.start;
  const dataPathPort = request.dataPathPort || settings.dataPathPort;
  const gateway = await newGateway(context, request.gatewaySubnet, [], request.defaultAddrPool);
  const chosen = request.defaultAddrPool.length > 0 ? undefined : choosePools(hostRoutes(), gateway.subnet);
  const notes = chosen?.avoidsRoutes
    ? [`using the address pool ${chosen.pools.join(", ")}, because this host's routes overlap ${DEFAULT_ADDRESS_POOL}`]
    : [];
  if (addresses.natAddress)
    notes.push(
      `${addresses.natAddress} is not an address of this host, so tswarm assumes that a router forwards it here (1:1 NAT)`,
    );
  const pooled = chosen ? withPools(request, chosen) : request;
  const requestFor = (found: HostAddresses): InitClusterRequest => {
    const first = { ...found, dataPathPort: dataPathPort || DEFAULT_DATA_PATH_PORT };
    const { labels, note } = initialEncryption(request.spec?.annotations?.labels ?? {}, first);
    if (note) notes.push(note);
    for (const line of notes) context.log(line);
    return { ...withLabels(pooled, labels), dataPathPort: dataPathPort ?? 0 };
  };
  await enterCluster(
    newMembership(randomId(), "manager", {
      ...settings,
      ...addressSettings(addresses),
      ...withoutAbsent<NodeSettings>({ dataPathPort }),
      ...driverSettings(loadBalancer),
    }),
    (node) => node.beginCluster(requestFor),
    gateway,
  );
  return notes;
}

function withPools(request: InitClusterRequest, { pools, maskLength, ingressLength }: ChosenPools): InitClusterRequest {
  const pooled = { ...request, defaultAddrPool: [...pools], defaultAddrPoolMaskLength: maskLength };
  if (ingressLength === undefined) return pooled;
  return withLabels(pooled, { [INGRESS_LENGTH_LABEL]: String(ingressLength) });
}

/** Adds labels to the new cluster, unless the client has given them. */
function withLabels(request: InitClusterRequest, added: Readonly<Record<string, string>>): InitClusterRequest {
  const { annotations } = request.spec ?? {};
  const labels = { ...added, ...annotations?.labels };
  return { ...request, spec: ClusterSpec.fromPartial({ ...request.spec, annotations: { ...annotations, labels } }) };
}

export async function initAnswer(node: ClusterNode, notes: readonly string[]): Promise<InitClusterResponse> {
  const { manager, membership, advertiseAddress } = node;
  const cluster = await manager.client.cluster();
  const unlockKey = cluster.spec?.encryptionConfig?.autoLockManagers ? await manager.client.unlockKey() : "";
  return {
    nodeId: membership.nodeId,
    managerAddr: advertiseAddress,
    workerJoinToken: cluster.rootCa?.joinTokens?.worker ?? "",
    managerJoinToken: cluster.rootCa?.joinTokens?.manager ?? "",
    unlockKey,
    notes,
  };
}
