/** Requests certificates for a node that is already a member: renewals, and the first one of the node that initializes a cluster. */
import { type ChannelCredentials, type Client, type ServiceError, status } from "@grpc/grpc-js";
import { NodeCAService } from "../../api/generated/docker/swarmkit/v1/ca.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { NodeIdentityService } from "../../api/generated/tswarm/v1/identity.js";
import type { KeyedQueue } from "../../async/keyed-queue.js";
import { callAndClose, callUnary, openChannel } from "../../rpc/client-call.js";
import { StatusError, unavailable } from "../../rpc/status-error.js";
import { acceptCertificate } from "../../security/node-certificate/accept-certificate.js";
import { proveKey } from "../../security/node-certificate/key-proof.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { makeCsr } from "../../security/pki/csr.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { verifyingCredentials } from "../../security/tls/tls-identity.js";
import { grpcTarget, skipVerifyCredentials } from "../../security/transport.js";

export interface RenewalRequest {
  readonly role: NodeRole;
  /** The certificate signing request in PEM. */
  readonly csr: Buffer;
}

/** A certificate and the roots that the cluster trusts, both in PEM. */
export interface IssuedCertificate {
  readonly certificate: Buffer;
  readonly rootCa: Buffer;
}

/** A manager to ask, and the credentials by which it is authenticated. */
export interface RenewalEndpoint {
  /** The "HOST:PORT" of the manager, or the path of its socket. */
  readonly address: string;
  readonly credentials: ChannelCredentials;
  /** How long to wait for a tswarm manager, if not {@link CALL_TIMEOUT_MS}. */
  readonly timeoutMs?: number;
}

export interface SwarmKitNode {
  readonly nodeId: string;
  /** The roots to return, since SwarmKit's managers send none with a certificate; they come from the session. */
  readonly rootPem: string;
  /** Orders the requests of the node's agent and manager: SwarmKit stores one for each node, and a second one would replace the first. */
  readonly requests?: KeyedQueue;
}

/** The timeout of one call: long enough to span an election, after which the next manager is tried. */
const CALL_TIMEOUT_MS = 10_000;
/** The timeout for the first certificate. There is no other manager to try, and on a slow host this one is still busy with its start. */
const FIRST_TIMEOUT_MS = 60_000;
/** The timeout of the status call to a SwarmKit manager. It is longer, because that call blocks until the certificate is signed. */
const ISSUE_TIMEOUT_MS = 20_000;
/** Errors that every other manager would return too, so that no other one is asked. */
const PERMANENT_CODES: ReadonlySet<status> = new Set([
  status.PERMISSION_DENIED,
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
]);

/**
 * Asks the managers one after the other.
 * @throws StatusError of the first manager that rejects the request for good, or UNAVAILABLE with the reasons of all
 */
export function renewCertificate(
  endpoints: readonly RenewalEndpoint[],
  request: RenewalRequest,
  node: SwarmKitNode,
): Promise<IssuedCertificate> {
  return askInTurn(endpoints, (endpoint) => renewAt(endpoint, request, node));
}

/**
 * Renews an agent's certificate that has expired or fails handshakes. Managers close a connection that presents it, so
 * the node calls without one, and proves that it has its keys.
 * @param keyPem the key of the request
 * @throws as {@link renewCertificate}
 */
export function renewExpired(
  managers: readonly string[],
  expired: NodeCertificate,
  { csr, keyPem }: { readonly csr: Buffer; readonly keyPem: string },
): Promise<IssuedCertificate> {
  const { commonName: nodeId = "", organization: clusterId = "" } = parseCertificatePem(expired.certificatePem).subject;
  const signatures = [expired.keyPem, keyPem].map((key) => proveKey(key, { clusterId, nodeId, csr }));
  const credentials = verifyingCredentials(expired.rootPem);
  const endpoints = managers.map((address) => ({ address, credentials }));
  return askInTurn(endpoints, ({ address }) => {
    const client = openChannel(grpcTarget(address), credentials, true);
    const request = { nodeId, csr, signatures };
    return callAndClose(client, NodeIdentityService.renewExpired, request, { timeoutMs: CALL_TIMEOUT_MS });
  });
}

async function askInTurn(
  endpoints: readonly RenewalEndpoint[],
  ask: (endpoint: RenewalEndpoint) => Promise<IssuedCertificate>,
): Promise<IssuedCertificate> {
  const reasons: string[] = [];
  for (const endpoint of endpoints) {
    try {
      return await ask(endpoint);
    } catch (error) {
      const { code, details } = error as Partial<ServiceError>;
      if (error instanceof StatusError || code === undefined) throw error;
      if (PERMANENT_CODES.has(code)) throw new StatusError(code, details ?? "");
      const reason = code === status.UNIMPLEMENTED ? "this manager or the leader runs Docker" : details;
      reasons.push(`${endpoint.address}: ${reason}`);
    }
  }
  throw unavailable(reasons.length > 0 ? reasons.join("; ") : "no manager address is known");
}

async function renewAt(
  { address, credentials, timeoutMs = CALL_TIMEOUT_MS }: RenewalEndpoint,
  request: RenewalRequest,
  node: SwarmKitNode,
): Promise<IssuedCertificate> {
  const client = openChannel(grpcTarget(address), credentials, true);
  try {
    return await callUnary(client, NodeIdentityService.renew, request, { timeoutMs });
  } catch (error) {
    if ((error as Partial<ServiceError>).code !== status.UNIMPLEMENTED) throw error;
    const renew = () => renewSwarmKit(client, request, node);
    return await (node.requests?.run(node.nodeId, renew) ?? renew());
  } finally {
    client.close();
  }
}

/** Renews the certificate with a SwarmKit manager, which decides on the role by itself and signs after a while. */
async function renewSwarmKit(
  client: Client,
  { role, csr }: RenewalRequest,
  { nodeId, rootPem }: SwarmKitNode,
): Promise<IssuedCertificate> {
  const request = { role, csr, token: "", availability: 0 };
  await callUnary(client, NodeCAService.issueNodeCertificate, request, { timeoutMs: CALL_TIMEOUT_MS });
  const answer = await callUnary(
    client,
    NodeCAService.nodeCertificateStatus,
    { nodeId },
    { timeoutMs: ISSUE_TIMEOUT_MS },
  );
  const { status: issuance, certificate } = answer;
  // During a root rotation the leader may have asked for the next renewal already.
  const isSigned = issuance?.state === Issuance.ISSUED || issuance?.state === Issuance.ROTATE;
  if (!isSigned || !certificate) {
    throw unavailable(`no certificate was issued: ${issuance?.err || "no reason given"}`);
  }
  return { certificate: certificate.certificate, rootCa: Buffer.from(rootPem) };
}

/**
 * Requests the agent's first certificate from the local manager, on the node that initializes a cluster.
 * @param socket the manager's control socket
 * @throws StatusError, CertificateError
 */
export async function firstCertificate(socket: string, nodeId: string): Promise<NodeCertificate> {
  const { csrPem, keyPem } = makeCsr();
  const issued = await renewCertificate(
    [{ address: socket, credentials: skipVerifyCredentials(), timeoutMs: FIRST_TIMEOUT_MS }],
    { role: NodeRole.WORKER, csr: Buffer.from(csrPem) },
    { nodeId, rootPem: "" },
  );
  return acceptCertificate({
    keyPem,
    answer: { certificate: issued.certificate.toString(), rootCa: issued.rootCa.toString() },
    expected: { nodeId, role: NodeRole.WORKER },
    nowMs: Date.now(),
  });
}
