/** Adds this node to an existing cluster: `tsctl join` and `tswarmd --join`. */

import { readFileSync } from "node:fs";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type GatewayStatus, JoinRequest, type JoinResponse } from "../../api/generated/tswarm/v1/node.js";
import { CHOOSE_GATEWAY, describeGatewayClashes } from "../../model/network/gateway-subnet.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { addressesToJoin } from "../addresses/choose.js";
import { addressSettings } from "../addresses/follow.js";
import { hostInterfaces } from "../addresses/interfaces.js";
import { managerAddress } from "../flag-values.js";
import { type JoinOutcome, joinCluster } from "../identity/join-cluster.js";
import { withdrawAfter } from "../identity/withdraw.js";
import type { NodeContext } from "../manager/node-manager.js";
import { newMembership, otherManagers } from "../state/membership.js";
import { newGateway } from "./gateway.js";
import { checkEncryption, testTunnel } from "./join-encryption.js";
import { driverSettings } from "./load-balancer.js";
import { natProblems, natSettings } from "./nat-join.js";
import type { ClusterNode, EnterCluster } from "./node.js";
import { requestedAddresses } from "./node-settings.js";

/** How long a join waits for the node's ingress attachment. It is short, because the wait only serves to warn of subnet conflicts. */
const NETWORKED_TIMEOUT_MS = 2000;
/** How long a join waits for a new manager to catch up with the leader. It goes on afterwards. */
const VOTER_TIMEOUT_MS = 15_000;

/** @throws Error whose message quotes nothing from the token's file */
export function joinByFlags(addresses: readonly string[], tokenFile: string): JoinRequest {
  try {
    return JoinRequest.fromPartial({ remoteAddrs: [...addresses], joinToken: readFileSync(tokenFile, "utf8").trim() });
  } catch (error) {
    throw new Error(`--join-token-file: ${(error as Error).message}`);
  }
}

/** Gets a certificate from a manager, and enters the cluster with it. If that fails, the cluster removes the node. */
export async function join(
  context: NodeContext,
  request: JoinRequest,
  enterCluster: EnterCluster,
): Promise<JoinOutcome> {
  const { flags, log } = context;
  const addresses = request.remoteAddrs.map((text) => managerAddress(text));
  if (addresses.length === 0) throw invalidArgument("at least 1 RemoteAddr is required to join");
  const wrong = request.remoteAddrs[addresses.indexOf(undefined)];
  if (wrong !== undefined) throw invalidArgument(`invalid remote address "${wrong}": must be HOST:PORT`);
  const settings = {
    ...flags.start.settings,
    ...addressSettings(addressesToJoin(requestedAddresses(context, request), hostInterfaces())),
  };
  const gateway = await newGateway(context, request.gatewaySubnet, addresses as readonly string[]);
  const outcome = await joinCluster({
    token: request.joinToken.trim(),
    addresses: addresses as readonly string[],
    availability: request.availability,
    random: Math.random,
    log,
  });
  const { nodeId, role, certificate, managers, loadBalancer } = outcome;
  const known = { joinAddresses: addresses as readonly string[], managers };
  const roleName = role === NodeRole.MANAGER ? "manager" : "worker";
  try {
    const nat = await natSettings(settings, outcome, request.joinToken.trim());
    const membership = newMembership(nodeId, roleName, { ...settings, ...nat, ...driverSettings(loadBalancer) });
    const enter = (node: ClusterNode): Promise<void> =>
      node.enter(certificate, {
        beforeAgent: () => checkEncryption(node.underlay, outcome),
        beforeManager: () => testTunnel(node, outcome),
      });
    await enterCluster({ ...membership, ...known }, enter, gateway);
  } catch (error) {
    throw await withdrawAfter(error as Error, outcome, otherManagers({ nodeId, ...known }), log);
  }
  return outcome;
}

/** Waits a moment for the node's manager and its first network, so that the answer can name their problems. */
export async function joinAnswer(
  node: ClusterNode,
  outcome: JoinOutcome,
  readGateway: () => Promise<GatewayStatus>,
): Promise<JoinResponse> {
  const { nodeId, role } = outcome;
  const [isDone, ofNat] = await Promise.all([
    role !== NodeRole.MANAGER || node.manager.client.untilVoter(VOTER_TIMEOUT_MS),
    natProblems(node, outcome),
    node.untilNetworked(NETWORKED_TIMEOUT_MS),
  ]);
  const gateway = await readGateway();
  const clashes = gateway.clashes.length > 0 ? [`${describeGatewayClashes(gateway)}; ${CHOOSE_GATEWAY}`] : [];
  const networkProblems = [...node.networkProblems, ...ofNat, ...clashes];
  return { nodeId, role, networkProblems, ...(!isDone && { isLearner: true }) };
}
