/** Turns the store of a Docker manager into the first state of a tswarm cluster that has this node as its only manager. */
import type { Cluster, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { issuedRecord } from "../../manager/ca/certificate-record.js";
import { nodeCertificateExpiryMs } from "../../manager/ca/cluster-root.js";
import { ClientError } from "../../operations/failure.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { CertificateError } from "../../security/pki/certificate-error.js";
import { checkChain } from "../../security/pki/chain.js";
import { makeCsr } from "../../security/pki/csr.js";
import { issueCertificate } from "../../security/pki/issue.js";
import { readPrivateKey } from "../../security/pki/private-key.js";
import { BACKDATE_MS } from "../../security/pki/sign-certificate.js";
import { FIPS_REFUSAL } from "./sealed.js";
import { type DockerSettings, readDockerSettings } from "./settings.js";
import { type DockerStore, readDockerStore } from "./store.js";

export interface Takeover {
  /** The store as tswarm begins with it. */
  readonly store: DockerStore;
  readonly cluster: Cluster;
  readonly node: Node;
  /** The other managers, which are workers now. */
  readonly demoted: readonly Node[];
  readonly agentCertificate: NodeCertificate;
  readonly managerCertificate: NodeCertificate;
}

/**
 * Reads a folder and prepares its import, without writing anything.
 * @throws DockerLockedError; ClientError for a folder that cannot be imported
 */
export async function checkDockerState(
  swarmFolder: string,
  unlockKey?: string,
): Promise<Takeover & { readonly settings: DockerSettings }> {
  const store = await readDockerStore(swarmFolder, unlockKey);
  return { ...planTakeover(store, Date.now()), settings: readDockerSettings(swarmFolder) };
}

/** The node gets new certificates, since its own may have expired and tswarm needs two. @throws ClientError */
export function planTakeover(docker: DockerStore, nowMs: number): Takeover {
  const { nodeId, raftId, objects } = docker;
  const [cluster] = objects.cluster;
  const own = objects.node.find(({ id }) => id === nodeId);
  if (!cluster || !own) {
    throw new ClientError(
      `manager ${nodeId} had not yet received the swarm's state, or had been removed; use the folder of another manager`,
    );
  }
  checkCluster(cluster);
  const agent = certify(cluster, nodeId, NodeRole.WORKER, nowMs);
  const node: Node = {
    ...withRole(own, NodeRole.MANAGER),
    certificate: issuedRecord({ nodeId, role: NodeRole.WORKER }, agent.csrPem, agent.certificate.certificatePem),
  };
  const demoted = objects.node
    .filter(({ id, role, spec }) => id !== nodeId && [role, spec?.desiredRole].includes(NodeRole.MANAGER))
    .map((other) => withRole(other, NodeRole.WORKER));
  const changed = new Map([node, ...demoted].map((one) => [one.id, one]));
  const store: DockerStore = {
    ...docker,
    members: docker.members.filter((member) => member.raftId === raftId),
    // A former manager that comes back is told that it was removed.
    removed: [...docker.removed, ...docker.members.map((member) => member.raftId)].filter((id) => id !== raftId),
    objects: { ...objects, node: objects.node.map((one) => changed.get(one.id) ?? one) },
  };
  const managerCertificate = certify(cluster, nodeId, NodeRole.MANAGER, nowMs).certificate;
  return { store, cluster, node, demoted, agentCertificate: agent.certificate, managerCertificate };
}

function checkCluster({ fips, rootCa }: Cluster): void {
  if (fips) throw new ClientError(FIPS_REFUSAL);
  if (rootCa?.rootRotation) {
    throw new ClientError(
      "the swarm is in a root CA rotation; let the rotation finish under Docker, and copy the folder again; nodes that are down keep the rotation from finishing",
    );
  }
  if (!rootCa?.caKey.length) {
    throw new ClientError(
      'the swarm uses an external CA, so tswarm has no key to sign certificates; run "docker swarm ca --rotate", and copy the folder again',
    );
  }
}

function withRole(node: Node, role: NodeRole): Node {
  const spec = { ...(node.spec ?? NodeSpec.fromPartial({})), desiredRole: role };
  return { ...node, role, spec, managerStatus: undefined };
}

function certify(
  { id: clusterId, rootCa, spec }: Cluster,
  nodeId: string,
  role: NodeRole,
  nowMs: number,
): { readonly csrPem: string; readonly certificate: NodeCertificate } {
  const ca = { certificatePem: rootCa!.caCert.toString(), keyPem: rootCa!.caKey.toString() };
  const rootPem = ca.certificatePem;
  const { csrPem, keyPem } = makeCsr();
  try {
    readPrivateKey(ca.keyPem);
    const certificatePem = issueCertificate({
      ca,
      csr: csrPem,
      nodeId,
      role,
      clusterId,
      notBeforeMs: nowMs - BACKDATE_MS,
      notAfterMs: nowMs + nodeCertificateExpiryMs(spec?.caConfig),
    });
    checkChain({ certificatePem, rootPem, nowMs });
    return { csrPem, certificate: { certificatePem, keyPem, rootPem } };
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    throw new ClientError(
      `the swarm's root CA cannot sign a valid certificate at this time: ${error.message}; check this host's clock; if the root CA has expired, run "docker swarm ca --rotate", and copy the folder again`,
    );
  }
}
