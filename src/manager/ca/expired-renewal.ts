/** Decides whether a node may renew a certificate that has expired. What is in doubt is refused. The module is pure. */
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RenewExpiredRequest } from "../../api/generated/tswarm/v1/identity.js";
import { utcText } from "../../api/time.js";
import { attempt } from "../../async/attempt.js";
import { gracePeriodMs, gracePeriodOf } from "../../model/nodes/certificate-grace.js";
import { permissionDenied, type StatusError } from "../../rpc/status-error.js";
import { provesKey } from "../../security/node-certificate/key-proof.js";
import { checkChain } from "../../security/pki/chain.js";
import { BACKDATE_MS } from "../../security/pki/sign-certificate.js";
import type { StoreReader } from "../../store/tables.js";
import { lastRestore } from "../state-restore.js";
import { renewalRefusal } from "./admission.js";
import { trustedRoots } from "./cluster-root.js";

/** @returns undefined when the node may renew. The caller presents no certificate: only that in the store counts. */
export function expiredRenewalRefusal(
  read: StoreReader,
  { nodeId, csr, signatures }: RenewExpiredRequest,
  nowMs: number,
): StatusError | undefined {
  const refusal = renewalRefusal(read, nodeId, NodeRole.WORKER);
  if (refusal) return refusal;
  const denied = (reason: string) => permissionDenied(`Permission denied: ${reason}`);
  const { id: clusterId, rootCa, spec } = read.all("cluster")[0]!;
  const node = read.get("node", nodeId)!;
  const certificatePem = node.certificate?.certificate.toString() ?? "";
  const expected = { clusterId, nodeId };
  const [latest] = attempt(() => checkChain({ certificatePem, rootPem: trustedRoots(rootCa!), expected })) ?? [];
  if (!latest)
    return denied(
      `the cluster has no record of the key of node ${nodeId}, so the node's expired certificate cannot be renewed`,
    );
  if (!signatures.some((signature) => provesKey(signature, latest.publicKeyDer, { clusterId, nodeId, csr }))) {
    return denied(
      `this is not the latest key of node ${nodeId}, so the expired certificate cannot be renewed; this machine may be a clone, or may have been restored from an old disk image`,
    );
  }
  // The node may have been removed since the backup, or have got another key.
  if (latest.notBeforeMs + BACKDATE_MS < (lastRestore(read)?.timeMs ?? 0)) {
    return denied(`the cluster was restored from a backup since node ${nodeId} got its key`);
  }
  const periodMs = gracePeriodMs(spec);
  // A certificate that has not expired is renewed in this way when it fails handshakes, and needs no grace.
  if (nowMs > latest.notAfterMs + periodMs) {
    return denied(
      `the certificate expired at ${utcText(latest.notAfterMs)}, and the cluster's --cert-grace-period is ${gracePeriodOf(spec)}`,
    );
  }
  // The agent's key is never sealed, and its certificate would lead to a manager's, and so to the unlock key.
  if (spec?.encryptionConfig?.autoLockManagers && node.spec?.desiredRole === NodeRole.MANAGER) {
    return denied(
      `autolock is on, so a locked manager cannot renew its expired certificate; run "tsctl unlock" on node ${nodeId}, or demote the node and promote it again`,
    );
  }
  return undefined;
}
