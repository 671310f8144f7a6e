/** Creates nodes with chosen ids in the cluster of an in-process manager, with certificates signed by the cluster's root CA. */

import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { InitClusterRequest } from "../../src/api/generated/tswarm/v1/node.js";
import { newNode } from "../../src/manager/new-node.js";
import type { CertificateAnswer } from "../../src/security/node-certificate/accept-certificate.js";
import { makeCsr } from "../../src/security/pki/csr.js";
import { issueCertificate } from "../../src/security/pki/issue.js";
import { TlsIdentity } from "../../src/security/tls/tls-identity.js";
import type { Store } from "../../src/store/store.js";
import { START_MS } from "./manual-clock.js";

const YEAR_MS = 365 * 86_400_000;

/** Cluster settings with long-lived certificates, because TLS validates them against the real time and not the test's clock. */
export const LONG_LIVED = InitClusterRequest.fromPartial({
  spec: { caConfig: { nodeCertExpiry: { seconds: (15 * YEAR_MS) / 1000 } } },
});

/** Creates the node object unless it exists. @param store the leader's store */
export async function admit(store: Store, nodeId: string, role: NodeRole): Promise<void> {
  await store.update((tx) => {
    if (tx.get("node", nodeId)) return;
    tx.create("node", newNode(nodeId, role, tx.all("cluster")[0]));
  });
}

/**
 * Signs a node certificate with the cluster's root CA.
 * @param store any manager's store
 * @param ageMs by default, the certificate is valid both by the real clock and by a manual one
 */
export function sign(store: Store, nodeId: string, role: NodeRole, csr: string, ageMs?: number): CertificateAnswer {
  const cluster = store.view((read) => read.all("cluster"))[0]!;
  const { caCert, caKey } = cluster.rootCa!;
  const rootCa = caCert.toString();
  const certificate = issueCertificate({
    ca: { certificatePem: rootCa, keyPem: caKey.toString() },
    csr,
    nodeId,
    role,
    clusterId: cluster.id,
    notBeforeMs: ageMs === undefined ? START_MS : Date.now() - ageMs,
    notAfterMs: Date.now() + YEAR_MS,
  });
  return { certificate, rootCa };
}

/** Creates the TLS identity for an agent of the given node. */
export function agentIdentity(store: Store, nodeId: string, role = NodeRole.WORKER): TlsIdentity {
  const { csrPem, keyPem } = makeCsr();
  const { certificate: certificatePem, rootCa: rootPem } = sign(store, nodeId, role, csrPem);
  return new TlsIdentity({ certificatePem, keyPem, rootPem });
}
