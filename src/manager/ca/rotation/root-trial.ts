/**
 * Tries a new root or a new external CA before it is stored: it signs a certificate for each role, and each must pass
 * real handshakes with every set of roots that a node may trust. The keys of these certificates are thrown away.
 */
import type { Cluster } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { type ExternalCA, NodeRole, type RootCA } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import { makeCsr, readCsr } from "../../../security/pki/csr.js";
import type { CertifiedKey } from "../../../security/pki/private-key.js";
import { handshakeFault } from "../../../security/tls/trial-handshake.js";
import { newObjectId, systemRandom } from "../../../store/object-id.js";
import type { Dependencies } from "../../dependencies.js";
import { authoritiesFor, normalizedPem, signingRoot, trustedRoots } from "../cluster-root.js";
import { ClusterSigner, type ExternalSigner } from "../cluster-signer.js";

export interface TrialContext extends Dependencies<"clock" | "log"> {
  readonly authorities: ExternalSigner;
}

/** One way in which the cluster gets certificates: from a root's key, or from one external CA. */
interface Signer {
  /** The cluster as if it had no other way. */
  readonly cluster: Cluster;
  readonly rootPem: string;
  readonly authority: ExternalCA | undefined;
}

/** The certificates of a manager and of a worker, or why there are none. */
type Signed = readonly CertifiedKey[] | string;

const NO_EXTERNAL_CA: ExternalSigner = { sign: () => Promise.reject(new Error("a new cluster has its root's key")) };
const ADVICE =
  "Check its name constraints, key usages and path length: nodes are servers and clients, and are named swarm-manager, swarm-worker, swarm-ca and by their IDs";

/**
 * Tries what signs after a change of the cluster, and did not before. What is stored already is not tried again, so a
 * cluster with a bad root can still be changed, and leave that root.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export async function tryChangedSigners(context: TrialContext, before: Cluster, after: Cluster): Promise<void> {
  const known = [...signersOf(before), ...signersOf(withoutRotation(before))];
  const isKnown = ({ rootPem, authority }: Signer) =>
    known.some((one) => one.rootPem === rootPem && one.authority?.url === authority?.url);
  // With the key of a root that it has already, the cluster is no worse off.
  const isKeyOfKnown = ({ rootPem, authority }: Signer) => !authority && known.some((one) => one.rootPem === rootPem);
  for (const signer of signersOf(after)) {
    if (!isKnown(signer) && !isKeyOfKnown(signer)) await trySigner(context, signer, before);
  }
}

/** Tries the root that a user gives to a new cluster. @throws StatusError (INVALID_ARGUMENT) */
export async function tryFirstRoot(context: Omit<TrialContext, "authorities">, cluster: Cluster): Promise<void> {
  await trySigner({ ...context, authorities: NO_EXTERNAL_CA }, signersOf(cluster)[0]!, cluster);
}

async function trySigner(context: TrialContext, signer: Signer, before: Cluster): Promise<void> {
  const name = signer.authority ? `the external CA ${signer.authority.url}` : "the new root CA";
  const signed = await signTrial(context, signer.cluster);
  if (typeof signed === "string") throw invalidArgument(`cannot get a trial certificate: ${signed}`);
  const alone = await faultOf(signed, signer.rootPem);
  if (alone) throw invalidArgument(`certificates from ${name} fail a TLS handshake (${alone}). ${ADVICE}`);
  const rootCa = signer.cluster.rootCa!;
  if (!rootCa.rootRotation) return;
  const bothPem = trustedRoots(rootCa);
  const presentPem = rootCa.caCert.toString();
  const together = "while nodes trust both roots";
  const refuse = (whose: string, when: string, fault: string, advice: string) =>
    invalidArgument(`certificates from ${whose} fail a TLS handshake ${when} (${fault}). ${advice}`);
  const withBoth = await faultOf(signed, bothPem);
  if (withBoth) throw refuse(name, together, withBoth, "Give the new root another subject");
  // An external CA may have been taken out of the list by this very change, or be down.
  const earlier = await signTrial(context, withoutRotation(before));
  const present = typeof earlier === "string" ? [] : earlier;
  const broken = await faultOf(present, presentPem);
  if (broken) {
    // No path through such a root works, and a refusal would keep the cluster on it for good.
    const line = `the current root CA fails TLS handshakes (${broken}): add the new root to swarm-root-ca.crt on each worker`;
    return context.log(line, "warning");
  }
  const crossed = await faultOf(signed, presentPem);
  if (crossed) {
    const advice = "The current root's path length or name constraints may not permit the new root";
    throw refuse(name, "with nodes that trust only the current root", crossed, advice);
  }
  const displaced = await faultOf(present, bothPem);
  if (displaced) throw refuse("the current root CA", together, displaced, "Give the new root another subject");
}

/** Returns the ways in which new certificates are signed. External CAs are not asked while the cluster has the key. */
function signersOf(cluster: Cluster): readonly Signer[] {
  const { rootCa, spec } = cluster;
  if (!rootCa || rootCa.caCert.length === 0) return [];
  const { certificatePem, keyPem } = signingRoot(rootCa);
  const rootPem = normalizedPem(certificatePem);
  if (keyPem !== undefined) return [{ cluster, rootPem, authority: undefined }];
  return authoritiesFor(rootPem, spec?.caConfig, rootCa).map((authority) => {
    const caConfig = { ...spec!.caConfig!, externalCas: [authority] };
    return { cluster: { ...cluster, spec: { ...spec!, caConfig } }, rootPem, authority };
  });
}

function withoutRotation(cluster: Cluster): Cluster {
  const rootCa: RootCA | undefined = cluster.rootCa && { ...cluster.rootCa, rootRotation: undefined };
  return { ...cluster, rootCa };
}

async function signTrial({ clock, authorities }: TrialContext, cluster: Cluster): Promise<Signed> {
  const nodeId = newObjectId(systemRandom);
  const { csrPem, keyPem } = makeCsr();
  const requests = [NodeRole.MANAGER, NodeRole.WORKER].map((role) => ({ nodeId, role, csrPem, csr: readCsr(csrPem) }));
  const certificates: CertifiedKey[] = [];
  for (const result of await new ClusterSigner(clock, authorities).sign(cluster, requests)) {
    if (result.kind === "failed") return result.reason;
    certificates.push({ certificatePem: result.chainPem, keyPem });
  }
  return certificates;
}

async function faultOf(certificates: readonly CertifiedKey[], rootPem: string): Promise<string | undefined> {
  for (const certificate of certificates) {
    const fault = await handshakeFault({ ...certificate, rootPem });
    if (fault !== undefined) return fault;
  }
  return undefined;
}
