/** Lets a node that may be behind 1:1 NAT follow the tunnels of the cluster that it joins, and says when they fail. */
import { setTimeout as sleep } from "node:timers/promises";
import { ipv4Of } from "../../model/network/nat.js";
import { isPublicAddress } from "../../model/network/public-address.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import { parseJoinToken } from "../../security/pki/join-token.js";
import { formatHostPort, parseHostPort } from "../addresses/choose.js";
import { findHostAddresses } from "../addresses/host-addresses.js";
import { areOutside } from "../addresses/nat.js";
import { fetchRoot } from "../identity/fetch-root.js";
import type { JoinOutcome } from "../identity/join-cluster.js";
import type { NodeSettings } from "../state/membership.js";
import type { ClusterNode } from "./node.js";

/** It allows for two lost SYNs. */
const DIRECT_TIMEOUT_MS = 5000;
/** A cluster's first node takes about half of this to find that it is cut off, and to change its address. */
const TUNNEL_TIMEOUT_MS = 15_000;
const POLL_MS = 100;

/**
 * Returns the settings that the new node needs besides the given ones.
 * @throws StatusError when it could not be on the ingress network, or as {@link findHostAddresses}
 */
export async function natSettings(settings: NodeSettings, outcome: JoinOutcome, token: string): Promise<NodeSettings> {
  const chosen = await chooseSide(settings, outcome, token);
  if ((chosen.natAddress ?? settings.natAddress) && outcome.ingressEncryption === "ipsec") {
    throw failedPrecondition(
      "this host cannot join, because it is behind NAT; the ingress network uses IPsec, which does not work through NAT; on a manager, remove the ingress network and create it again with WireGuard encryption, or connect the hosts by a VPN",
    );
  }
  return chosen;
}

async function chooseSide(
  settings: NodeSettings,
  { tunnelAddresses: peers = [], managers }: JoinOutcome,
  token: string,
): Promise<NodeSettings> {
  if (!settings.advertiseAddress) return {};
  const managerAddresses = managers.map(({ address }) => address);
  const { natCandidate: natAddress } = await findHostAddresses({ settings, managerAddresses });
  if (!natAddress) return {};
  if (areOutside(natAddress, peers)) return { natAddress };
  const [manager] = managerAddresses;
  if (peers.length !== 1 || !manager || !areOutside(natAddress, [ipv4Of(manager) ?? ""])) return {};
  // The only node is behind NAT too. Private addresses repeat, so only an answer shows that the network is shared.
  const direct = formatHostPort(peers[0]!, parseHostPort(manager)!.port!);
  return fetchRoot(direct, parseJoinToken(token).digest, DIRECT_TIMEOUT_MS).then(
    () => ({}),
    () => ({ natAddress }),
  );
}

/** Waits for a tunnel where NAT may be in the way. @returns at most one line for the user who has joined the node */
export async function natProblems(node: ClusterNode, outcome: JoinOutcome): Promise<readonly string[]> {
  const { tunnelAddresses: peers = [], ingressEncryption, managers } = outcome;
  const { address, boundAddress } = node.underlay;
  const others = [...peers, ...managers.flatMap((one) => ipv4Of(one.address) ?? [])];
  const isMixed = others.some((other) => isPublicAddress(other) !== isPublicAddress(address));
  if (ingressEncryption === undefined || !ipv4Of(address) || !(boundAddress || isMixed)) return [];
  for (const endMs = performance.now() + TUNNEL_TIMEOUT_MS; performance.now() < endMs; await sleep(POLL_MS)) {
    if (node.agent?.paths.some(({ state }) => state === "reachable")) return [];
  }
  return [
    `this node has joined, but no tunnel between ${address} and another node works yet; behind 1:1 NAT, each node needs its public address as --data-path-addr; to test the tunnels, on a manager run "tsctl net check"`,
  ];
}
