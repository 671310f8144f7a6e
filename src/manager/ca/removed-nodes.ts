/** Removed nodes are rejected everywhere until their certificates have expired, and for some days beyond. The module is pure. */
import type { Cluster, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { timestampMs, timestampOf } from "../../api/time.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import type { StoreReader } from "../../store/tables.js";
import { nodeCertificateExpiryMs } from "./cluster-root.js";

/** How long a node stays blacklisted after its certificates have expired. A week keeps it out even where a clock is days behind. */
const GRACE_MS = 7 * 86_400_000;

/** Returns whether a node was removed; this is cheap enough for every call. */
export function isRemoved(read: StoreReader, nodeId: string): boolean {
  const [cluster] = read.all("cluster");
  return cluster !== undefined && Object.hasOwn(cluster.blacklistedCertificates, nodeId);
}

/** Records a removed node, which is rejected as long as any of its certificates could be valid. */
export function withRemoved(cluster: Cluster, node: Node, nowMs: number): Cluster {
  const expiry = timestampOf(Math.max(expiryOf(node), nowMs + nodeCertificateExpiryMs(cluster.spec?.caConfig)));
  const { blacklistedCertificates } = withoutExpired(cluster, nowMs);
  return { ...cluster, blacklistedCertificates: { ...blacklistedCertificates, [node.id]: { expiry } } };
}

/** Drops the expired blacklist entries; returns the same object when there are none. */
export function withoutExpired(cluster: Cluster, nowMs: number): Cluster {
  const entries = Object.entries(cluster.blacklistedCertificates);
  const kept = entries.filter(([, { expiry }]) => expiry === undefined || timestampMs(expiry) + GRACE_MS > nowMs);
  if (kept.length === entries.length) return cluster;
  return { ...cluster, blacklistedCertificates: Object.fromEntries(kept) };
}

/** Returns when the next record expires, in milliseconds since 1970. */
export function nextBlacklistExpiryMs(cluster: Cluster | undefined): number | undefined {
  let next: number | undefined;
  for (const { expiry } of Object.values(cluster?.blacklistedCertificates ?? {})) {
    if (expiry) next = Math.min(next ?? Number.POSITIVE_INFINITY, timestampMs(expiry) + GRACE_MS);
  }
  return next;
}

/** Returns when a node's certificate expires; 0 when the store has no certificate that can be read. */
function expiryOf({ certificate }: Node): number {
  if (!certificate || certificate.certificate.length === 0) return 0;
  return parseCertificatePem(certificate.certificate.toString())?.notAfterMs ?? 0;
}
