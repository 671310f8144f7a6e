/**
 * Verifies peers while Docker rotates the root. They present their certificate and the new root, signed by the old one. Docker gives that
 * intermediate the name of its issuer and no authority key identifier, so OpenSSL takes it for self-signed and rejects a valid chain.
 */
import type { TLSSocket } from "node:tls";
import { checkChain } from "../pki/chain.js";
import { parseCertificatePem } from "../pki/parse-certificate.js";
import { encodePem } from "../pki/pem.js";

export interface CrossSignedTrust {
  readonly rootPem: string;
  /** The current time in milliseconds since 1970. */
  readonly nowMs: number;
  /** The intermediate of an earlier connection, for a resumed session, which keeps only the peer's own certificate. */
  readonly knownPem?: string | undefined;
}

/**
 * Verifies the certificate of a node that OpenSSL has rejected. The caller checks its names.
 * @returns the cross-signed root that leads from it to a trusted one, in PEM; undefined when the rejection stands
 */
export function crossSignedRootOf(
  socket: TLSSocket,
  { rootPem, nowMs, knownPem }: CrossSignedTrust,
): string | undefined {
  const { raw, issuerCertificate } = socket.getPeerCertificate(true);
  if (!raw) return undefined;
  const presentedPem = issuerCertificate && encodePem("CERTIFICATE", issuerCertificate.raw);
  const crossSignedPem = socket.isSessionReused() ? knownPem : presentedPem;
  if (crossSignedPem === undefined) return undefined;
  try {
    const { subjectDer, issuerDer } = parseCertificatePem(crossSignedPem);
    if (!subjectDer.equals(issuerDer)) return undefined;
    const path = checkChain({ certificatePem: encodePem("CERTIFICATE", raw) + crossSignedPem, rootPem, nowMs });
    // Without the intermediate in the path, OpenSSL had another reason.
    return path.length === 3 ? crossSignedPem : undefined;
  } catch {
    // Anybody may have sent these bytes, and the caller reports OpenSSL's reason.
    return undefined;
  }
}
