/** Reads from a certificate which node holds it, with its role and its cluster. */
import type { PeerCertificate } from "node:tls";

/** The subject of a verified certificate. */
export interface CertificateSubject {
  /** The id of the node, which is the common name. */
  readonly nodeId: string;
  /** The node's role: "swarm-worker" or "swarm-manager". */
  readonly organizationalUnit: string;
  /** The cluster's id. */
  readonly organization: string;
  /** When the certificate became valid; absent where another manager has forwarded the call. */
  readonly notBeforeMs?: number;
}

/** The subjects that were already read: a connection has one certificate, as one object, and many calls. */
const known = new WeakMap<PeerCertificate, CertificateSubject>();

/**
 * Reads the node, role and cluster from a peer's certificate.
 * @returns the subject, with an empty string for a part that is absent or there more than once; an empty string gives access to nothing
 */
export function subjectOf(certificate: PeerCertificate): CertificateSubject {
  const parsed = known.get(certificate);
  if (parsed) return parsed;
  const { CN, OU, O } = certificate.subject;
  const notBeforeMs = Date.parse(certificate.valid_from);
  const subject = { nodeId: single(CN), organizationalUnit: single(OU), organization: single(O), notBeforeMs };
  known.set(certificate, subject);
  return subject;
}

function single(value: unknown): string {
  return typeof value === "string" ? value : "";
}
