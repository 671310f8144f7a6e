/**
 * Gives a move a manager's rights while its own node has none. The cluster issues a certificate for the manager join token, to a new node that never
 * runs and never joins Raft. The request names the moving node, so that such nodes can be recognized even if the command was killed at once.
 */
import { NodeCAService } from "../api/generated/docker/swarmkit/v1/ca.js";
import { ControlService } from "../api/generated/docker/swarmkit/v1/control.js";
import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../api/generated/docker/swarmkit/v1/specs.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../async/attempt.js";
import type { Connection } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { listNodes } from "../operations/objects.js";
import type { NodeCertificate } from "../security/node-certificate/node-certificate.js";
import { CsrError, makeCsr, readCsr } from "../security/pki/csr.js";
import { ORGANIZATIONAL_UNIT } from "../security/pki/distinguished-name.js";
import { parseCertificatePem } from "../security/pki/parse-certificate.js";
import { FatalError } from "./fatal-error.js";

const NAME_PREFIX = "tsctl migrate ";
/** SwarmKit answers the request for the status only when it has signed. */
const ISSUE_TIMEOUT_MS = 30_000;

/** @returns the id of the node whose move this node serves; undefined for an ordinary node */
export function movedBy({ description, certificate }: Node): string | undefined {
  if (description?.engine || !certificate?.csr.length) return undefined;
  const { commonName = "" } = attempt(() => readCsr(certificate.csr).subject, CsrError) ?? {};
  return commonName.startsWith(NAME_PREFIX) ? commonName.slice(NAME_PREFIX.length) : undefined;
}

export function isManagerCertificate(pem: string): boolean {
  return parseCertificatePem(pem).subject.organizationalUnit === ORGANIZATIONAL_UNIT[NodeRole.MANAGER];
}

export function nodeIdOf({ certificatePem }: NodeCertificate): string {
  return parseCertificatePem(certificatePem).subject.commonName ?? "";
}

/**
 * @param connection verifies the manager by `rootPem`, and presents no certificate
 * @param nodeId the node that moves
 * @throws ClientError
 */
export async function issueTemporaryManager(
  connection: Connection,
  { token, nodeId, rootPem }: { readonly token: string; readonly nodeId: string; readonly rootPem: string },
): Promise<NodeCertificate> {
  const { csrPem, keyPem } = makeCsr({ commonName: NAME_PREFIX + nodeId });
  const request = { role: NodeRole.MANAGER, csr: Buffer.from(csrPem), token, availability: Availability.DRAIN };
  const issued = await connection.call(NodeCAService.issueNodeCertificate, request);
  const { status, certificate } = await connection.call(
    NodeCAService.nodeCertificateStatus,
    { nodeId: issued.nodeId },
    ISSUE_TIMEOUT_MS,
  );
  if (status?.state !== Issuance.ISSUED || !certificate) {
    throw new ClientError(
      `the move needs a temporary manager, but the cluster has issued no certificate for that manager: ${status?.err || "no reason given"}`,
    );
  }
  const certificatePem = certificate.certificate.toString();
  if (!isManagerCertificate(certificatePem)) {
    // Both tokens look alike, so only the cluster's answer tells them apart.
    throw new FatalError(
      `this is the worker join token, but the move needs the manager join token; this attempt has left the unused node ${issued.nodeId} in the cluster; run the command again with the manager join token, which also removes that node`,
    );
  }
  return { certificatePem, keyPem, rootPem };
}

/** Removes the temporary nodes of a node's moves. The caller's own is the last, since its certificate is void afterwards. */
export async function removeTemporaryManagers(connection: Connection, nodeId: string, ownId: string): Promise<void> {
  const others = (await listNodes(connection)).filter((node) => movedBy(node) === nodeId && node.id !== ownId);
  for (const id of [...others.map((node) => node.id), ownId]) {
    await connection.call(ControlService.removeNode, { nodeId: id, force: true });
  }
}
