/** Refuses a join after which the node would send clear text over public addresses, or have no working encrypted tunnel. */
import { setTimeout as sleep } from "node:timers/promises";
import { encryptionSupport } from "../../agent/network/encryption/encryption-support.js";
import { ENCRYPTIONS, type Encryption } from "../../model/encryption/network-encryption.js";
import { ENCRYPTION_NAMES } from "../../model/encryption/node-encryption.js";
import { clearTextRefusal } from "../../model/encryption/public-traffic.js";
import { encryptedPackets } from "../../model/network/data-path.js";
import { isPublicAddress } from "../../model/network/public-address.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import type { Underlay } from "../addresses/host-addresses.js";
import type { JoinOutcome } from "../identity/join-cluster.js";
import type { ClusterNode } from "./node.js";

/** How long the node may take to register, to build the ingress network, and to learn of another node on it. */
const FIRST_PROBE_TIMEOUT_MS = 60_000;
/** It allows a first node behind NAT to change its address, and WireGuard to repeat a handshake after that. */
const TUNNEL_TIMEOUT_MS = 25_000;
const POLL_MS = 100;

function ingressKind({ ingressEncryption }: JoinOutcome): Encryption | undefined {
  return ENCRYPTIONS.find((kind) => kind === ingressEncryption);
}

/** Checks what is known before the node's agent starts. @throws StatusError */
export function checkEncryption({ address, boundAddress }: Underlay, outcome: JoinOutcome): void {
  const refusal = outcome.needsPrivateAddresses && clearTextRefusal([address, ...(outcome.tunnelAddresses ?? [])]);
  if (refusal) throw failedPrecondition(refusal);

  const kind = ingressKind(outcome);
  const problem = kind && encryptionSupport(address, boundAddress !== undefined).encryptionProblems[kind];
  if (!problem) return;
  throw failedPrecondition(
    `this host cannot join, because it cannot use ${ENCRYPTION_NAMES[kind]}, with which the cluster encrypts; ${problem.replace(`${kind}: `, "")}; to see what the host lacks, run "tsctl doctor"`,
  );
}

/**
 * Waits until another node answers through the encrypted ingress network. One answer is enough, so that a fault of some
 * other node keeps nobody out.
 * @throws StatusError
 */
export async function testTunnel(node: ClusterNode, outcome: JoinOutcome): Promise<void> {
  const kind = ingressKind(outcome);
  if (!kind || !outcome.hasIngressPeers) return;
  let peer: string | undefined;
  for (let endMs = performance.now() + FIRST_PROBE_TIMEOUT_MS; performance.now() < endMs; await sleep(POLL_MS)) {
    const paths = node.agent?.paths ?? [];
    if (paths.some(({ state }) => state === "reachable" || state === "recovering")) return;
    if (paths.length === 0) continue;
    if (peer === undefined) endMs = performance.now() + TUNNEL_TIMEOUT_MS;
    peer = paths[0]!.address;
  }

  const failure = `this host cannot join, because its ${ENCRYPTION_NAMES[kind]} tunnel`;
  if (peer === undefined) {
    const cause = node.problem ?? node.networkProblems[0] ?? "the host has found no other node on the ingress network";
    throw failedPrecondition(`${failure} could not be tested; ${cause}; see the log of tswarmd, and join again`);
  }
  const { address, boundAddress } = node.underlay;
  const mayBeNat = boundAddress !== undefined || isPublicAddress(address) !== isPublicAddress(peer);
  const ofNat = mayBeNat ? "; behind 1:1 NAT, each node needs its public address as --data-path-addr" : "";
  throw failedPrecondition(
    `${failure} from ${address} to ${peer} gets no answer; allow ${encryptedPackets(kind, node.dataPathPort)} between the nodes, also in your provider's firewall, and join again${ofNat}`,
  );
}
