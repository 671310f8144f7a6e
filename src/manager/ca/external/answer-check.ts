/** These functions check whether an authority signed what it was asked to sign. The module is pure. */
import { CertificateError } from "../../../security/pki/certificate-error.js";
import { checkChain, hasSigned } from "../../../security/pki/chain.js";
import { ORGANIZATIONAL_UNIT } from "../../../security/pki/distinguished-name.js";
import { type ParsedCertificate, parseCertificatePem } from "../../../security/pki/parse-certificate.js";
import { encodePem } from "../../../security/pki/pem.js";
import { maySignCertificates } from "../../../security/pki/read-extensions.js";
import type { SigningRequest } from "../cluster-root.js";
import { AuthorityError } from "./cfssl-protocol.js";

/** The request for a node's certificate, and what its certificate must match. */
export interface ExpectedLeaf {
  readonly request: SigningRequest;
  readonly clusterId: string;
  /** The root that the certificate must lead to, as PEM. */
  readonly rootPem: string;
  readonly nowMs: number;
}

/**
 * Verifies a node certificate that an external CA has returned.
 * @returns the certificate alone, as PEM
 * @throws AuthorityError for a certificate that does not match the request
 */
export function checkLeaf(pem: string, { request, clusterId, rootPem, nowMs }: ExpectedLeaf): string {
  return withAuthorityError(() => {
    const leaf = parseCertificatePem(pem);
    const { nodeId, role, csr } = request;
    if (!leaf.publicKeyDer.equals(csr.publicKey)) throw new AuthorityError("it signed a different key");
    const certificatePem = encodePem("CERTIFICATE", leaf.der);
    checkChain({ certificatePem, rootPem, nowMs, expected: { clusterId, nodeId, role } });
    if (leaf.isCa) throw new AuthorityError("it issued a CA certificate");
    const missing = [ORGANIZATIONAL_UNIT[role], nodeId].filter((name) => !leaf.dnsNames.includes(name));
    if (missing.length > 0) throw new AuthorityError(`its certificate lacks the server name ${missing[0]}`);
    return certificatePem;
  });
}

/**
 * Verifies a cross-signed root that an external CA has returned.
 * @returns the next root, signed by the present one, as PEM
 * @throws AuthorityError
 */
export function checkCrossSigned(pem: string, nextRootPem: string, presentRootPem: string): string {
  return withAuthorityError(() => {
    const crossSigned = parseCertificatePem(pem);
    const next = parseCertificatePem(nextRootPem);
    const faults = [
      crossSigned.publicKeyDer.equals(next.publicKeyDer) ? "" : "has a different key",
      crossSigned.subjectDer.equals(next.subjectDer) ? "" : "has a different subject",
      isTakenForSelfSigned(crossSigned)
        ? "looks self-signed because it has the subject of the current root: give the new root a different subject"
        : "",
      maySignCertificates(crossSigned) ? "" : `is not a CA certificate: set "is_ca" in the profile "CA"`,
      isSignedBy(crossSigned, presentRootPem) ? "" : "is not signed by the cluster's root",
    ].filter(Boolean);
    if (faults.length > 0) throw new AuthorityError(`the certificate that it signed ${faults.join(", ")}`);
    return encodePem("CERTIFICATE", crossSigned.der);
  });
}

/** Returns whether OpenSSL would take the certificate for self-signed, because it compares names where no key is named. */
function isTakenForSelfSigned({ subjectDer, issuerDer, authorityKeyId }: ParsedCertificate): boolean {
  return subjectDer.equals(issuerDer) && authorityKeyId === undefined;
}

function isSignedBy(certificate: ParsedCertificate, rootPem: string): boolean {
  const root = parseCertificatePem(rootPem);
  return certificate.issuerDer.equals(root.subjectDer) && hasSigned(root, certificate);
}

function withAuthorityError<T>(check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof CertificateError) throw new AuthorityError(`its certificate is invalid: ${error.message}`);
    throw error;
  }
}
