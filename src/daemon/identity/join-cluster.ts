/** Joins a cluster: the node sends its token, and gets an id and a certificate. */

import { isIP } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { NodeCAService } from "../../api/generated/docker/swarmkit/v1/ca.js";
import type { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { NodeIdentityService } from "../../api/generated/tswarm/v1/identity.js";
import type { Log } from "../../log/log.js";
import { type DriverChoice, parseDriverChoice } from "../../model/network/load-balancing.js";
import { ipv4Of } from "../../model/network/nat.js";
import { callUnary, openChannel } from "../../rpc/client-call.js";
import { resourceExhausted, StatusError, unavailable } from "../../rpc/status-error.js";
import { acceptCertificate } from "../../security/node-certificate/accept-certificate.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { makeCsr } from "../../security/pki/csr.js";
import { ORGANIZATIONAL_UNIT } from "../../security/pki/distinguished-name.js";
import { parseJoinToken } from "../../security/pki/join-token.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { verifyingCredentials } from "../../security/tls/tls-identity.js";
import { grpcTarget } from "../../security/transport.js";
import type { KnownManager } from "../state/membership.js";
import { ForeignClusterError, fetchRoot } from "./fetch-root.js";
import { withdrawAfter } from "./withdraw.js";

export interface JoinOptions {
  readonly token: string;
  /** The managers' addresses, "HOST:PORT" each; one that answers is enough. */
  readonly addresses: readonly string[];
  readonly availability: Availability;
  readonly random: () => number;
  readonly log: Log;
}

export interface JoinOutcome {
  readonly nodeId: string;
  /** The role that the token grants. */
  readonly role: NodeRole;
  readonly certificate: NodeCertificate;
  readonly managers: readonly KnownManager[];
  /** The cluster's choice of a load balancer; absent when the manager names none. */
  readonly loadBalancer?: DriverChoice | undefined;
  /** Where some of the nodes have their tunnels; absent when the manager does not say. */
  readonly tunnelAddresses?: readonly string[] | undefined;
  /** "ipsec", "wireguard" or "none"; absent when the manager names no ingress network. */
  readonly ingressEncryption?: string | undefined;
  /** Whether the cluster admits the node only if all tunnels are between private addresses. */
  readonly needsPrivateAddresses?: boolean | undefined;
  /** Whether some node would answer probes on the ingress network. */
  readonly hasIngressPeers?: boolean | undefined;
}

/** The timeout of one call: half of the retry period, so that an unresponsive manager leaves time for another attempt. */
const CALL_TIMEOUT_MS = 10_000;
/** SwarmKit's nodes wait this long too, each time that they ask whether their certificate has been issued. */
const ISSUE_TIMEOUT_MS = 20_000;
/** How long to retry while no manager answers, or the managers have no leader. This outlasts an election, and still reports a wrong address soon. */
const RETRY_TIMEOUT_MS = 20_000;
/**
 * How long to retry while the cluster reports that it is busy. It makes nodes wait when many join at once; too many wrong tokens are
 * reported in the same way, and that state lasts longer.
 */
const THROTTLED_RETRY_TIMEOUT_MS = 60_000;
/** The step of the linear backoff between rounds. With jitter it spreads out nodes that join at once, while the first retry comes within a second. */
const BACKOFF_STEP_MS = 500;

const TRANSIENT_CODES: ReadonlySet<status> = new Set([
  status.UNAVAILABLE,
  status.DEADLINE_EXCEEDED,
  status.ABORTED,
  status.RESOURCE_EXHAUSTED,
]);

/**
 * Joins the cluster of the token. Nothing of the token is sent before the manager has proven that it holds a key of the token's root.
 * @throws JoinTokenError, ForeignClusterError, or StatusError with the cluster's own reason
 */
export async function joinCluster(options: JoinOptions): Promise<JoinOutcome> {
  const { token, addresses, random, log } = options;
  const { digest } = parseJoinToken(token);
  // Each attempt sends the same request. A cluster that has accepted it, but whose answer was lost, recognizes the node by its key.
  const request = makeCsr();
  const begun = performance.now();
  for (let round = 0; ; round++) {
    const reasons: string[] = [];
    let isThrottled = false;
    for (const address of addresses) {
      try {
        const rootPem = await fetchRoot(address, digest, CALL_TIMEOUT_MS);
        return await joinAt(address, rootPem, { ...request, isRetry: round > 0 || reasons.length > 0 }, options);
      } catch (error) {
        const { code, details } = error as Partial<ServiceError>;
        if (error instanceof ForeignClusterError || error instanceof StatusError || code === undefined) throw error;
        if (!TRANSIENT_CODES.has(code)) throw new StatusError(code, details ?? "");
        isThrottled ||= code === status.RESOURCE_EXHAUSTED;
        reasons.push(`${address}: ${details}`);
      }
    }
    const why = reasons.join("; ");
    if (performance.now() - begun > (isThrottled ? THROTTLED_RETRY_TIMEOUT_MS : RETRY_TIMEOUT_MS)) {
      throw isThrottled ? resourceExhausted(why) : unavailable(`no manager accepted this node: ${why}`);
    }
    if (round === 0) log(`no manager has accepted this node yet (${why}): retrying`, "warning");
    await sleep(BACKOFF_STEP_MS * (0.5 + random()) * Math.min(round + 1, 8));
  }
}

interface Request {
  readonly csrPem: string;
  readonly keyPem: string;
  readonly isRetry: boolean;
}

async function joinAt(address: string, rootPem: string, request: Request, options: JoinOptions): Promise<JoinOutcome> {
  const client = openChannel(grpcTarget(address), verifyingCredentials(rootPem), true);
  try {
    return await join(client, address, request, options);
  } catch (error) {
    if ((error as Partial<ServiceError>).code !== status.UNIMPLEMENTED) throw error;
    return await joinSwarmKit(client, address, rootPem, request, options);
  } finally {
    client.close();
  }
}

async function join(
  client: Client,
  address: string,
  { csrPem, keyPem, isRetry }: Request,
  { token, availability, log }: JoinOptions,
): Promise<JoinOutcome> {
  const { nodeId, role, certificate, rootCa, managers, loadBalancer, tunnelAddresses, ...tunnels } = await callUnary(
    client,
    NodeIdentityService.join,
    { token, csr: Buffer.from(csrPem), availability, isRetry },
    { timeoutMs: CALL_TIMEOUT_MS },
  );
  const answer = { certificate: certificate.toString(), rootCa: rootCa.toString() };
  let accepted: NodeCertificate;
  try {
    accepted = acceptCertificate({ keyPem, answer, expected: { nodeId, role: NodeRole.WORKER }, nowMs: Date.now() });
  } catch (error) {
    // If this host's clock is wrong, the cluster still accepts the certificate.
    const issued = { certificatePem: answer.certificate, keyPem, rootPem: answer.rootCa };
    throw await withdrawAfter(error as Error, { nodeId, certificate: issued }, [address], log);
  }
  return {
    nodeId,
    role,
    certificate: accepted,
    managers: managers.flatMap(({ peer }) => (peer ? [{ nodeId: peer.nodeId, address: peer.addr }] : [])),
    loadBalancer: parseDriverChoice(loadBalancer),
    tunnelAddresses: tunnelAddresses?.split(",").filter((one) => isIP(one)),
    ...tunnels,
  };
}

/**
 * Joins a cluster whose managers run SwarmKit. Such a manager issues the certificate of the final role at once, but needs a while to sign
 * it.
 */
async function joinSwarmKit(
  client: Client,
  address: string,
  rootPem: string,
  { csrPem, keyPem }: Request,
  { token, availability }: JoinOptions,
): Promise<JoinOutcome> {
  const { nodeId } = await callUnary(
    client,
    NodeCAService.issueNodeCertificate,
    { role: NodeRole.WORKER, csr: Buffer.from(csrPem), token, availability },
    { timeoutMs: CALL_TIMEOUT_MS },
  );
  const answer = await callUnary(
    client,
    NodeCAService.nodeCertificateStatus,
    { nodeId },
    { timeoutMs: ISSUE_TIMEOUT_MS },
  );
  if (answer.status?.state !== Issuance.ISSUED || !answer.certificate) {
    throw unavailable(
      `the manager at ${address} did not issue a certificate: ${answer.status?.err || "no reason given"}; this node cannot join without a certificate; check the log of tswarmd on that manager, then join again`,
    );
  }
  const certificatePem = answer.certificate.certificate.toString();
  const unit = parseCertificatePem(certificatePem).subject.organizationalUnit;
  const role = unit === ORGANIZATIONAL_UNIT[NodeRole.MANAGER] ? NodeRole.MANAGER : NodeRole.WORKER;
  // By default, Docker's tunnels are at the address that it advertises.
  const tunnelAddresses = [ipv4Of(address) ?? []].flat();
  return { nodeId, role, certificate: { certificatePem, keyPem, rootPem }, managers: [], tunnelAddresses };
}
