/**
 * Checks whether a certificate that a user provides can be a cluster's root. Messages follow SwarmKit's
 * `manager/controlapi/ca_rotation.go`.
 */
import { CertificateError } from "./certificate-error.js";
import { hasSigned } from "./chain.js";
import { parseCertificatePem, readCertificates } from "./parse-certificate.js";
import { encodePem } from "./pem.js";
import { matchesPublicKey, readPrivateKey } from "./private-key.js";
import { maySignCertificates } from "./read-extensions.js";
import { AlgorithmError, readPublicKey } from "./signature-algorithm.js";

/**
 * The shortest time that a new root must be valid for. A year covers several lifetimes of node certificates (90 days by default), which cannot
 * outlive their root.
 */
const MIN_ROOT_VALIDITY_MS = 365 * 86_400_000;
/** The identifier of that extension (RFC 5280 §4.2.1.10). */
const NAME_CONSTRAINTS = "2.5.29.30";

export interface NewRoot {
  readonly certificatePem: string;
  /** The private key in PKCS #8; undefined where an external authority holds it. */
  readonly keyPem: string | undefined;
}

/**
 * Validates a certificate and key that are to become the cluster's root.
 * @param keyPem the private key; undefined where an external authority holds it
 * @returns the certificate and the key in the form in which a cluster keeps them
 * @throws CertificateError
 */
export function checkNewRoot(certificatePem: string, keyPem: string | undefined, nowMs: number): NewRoot {
  const certificates = readCertificates(certificatePem);
  if (certificates.length > 1) {
    throw new CertificateError("too-many", "the desired CA certificate cannot contain multiple certificates");
  }
  const root = certificates[0]!;
  if (!maySignCertificates(root)) {
    throw new CertificateError("no-ca", "the desired certificate is not a CA certificate that can sign certificates");
  }
  if (root.unknownCritical.includes(NAME_CONSTRAINTS)) {
    const text = "the desired CA certificate has critical name constraints: use a root without name constraints";
    throw new CertificateError("malformed", text);
  }
  if (root.unknownCritical.length > 0) {
    throw new CertificateError(
      "malformed",
      `the desired CA certificate has an unknown critical extension (${root.unknownCritical[0]}), so it cannot be the root; use a CA certificate without that extension`,
    );
  }
  checkKey(root.publicKeyDer);
  if (!root.issuerDer.equals(root.subjectDer) || !hasSigned(root, root)) {
    throw new CertificateError("not-self-signed", "the desired CA certificate is not self-signed, so it is not a root");
  }
  if (root.notBeforeMs > nowMs) {
    throw new CertificateError("not-yet-valid", "the desired CA certificate is not valid yet");
  }
  if (root.notAfterMs < nowMs + MIN_ROOT_VALIDITY_MS) {
    throw new CertificateError(
      "expires-soon",
      "the desired CA certificate expires too soon: it must be valid for at least a year",
    );
  }
  return {
    certificatePem: encodePem("CERTIFICATE", root.der),
    keyPem: keyPem && checkedKey(keyPem, root.publicKeyDer),
  };
}

/** Whether two certificates have the same key. A root with the key of the present one replaces nothing. @throws CertificateError */
export function haveSameKey(onePem: string, otherPem: string): boolean {
  return parseCertificatePem(onePem).publicKeyDer.equals(parseCertificatePem(otherPem).publicKeyDer);
}

function checkedKey(keyPem: string, publicKeyDer: Buffer): string {
  const key = readPrivateKey(keyPem);
  if (!matchesPublicKey(key, publicKeyDer)) {
    throw new CertificateError("key-mismatch", "certificate key mismatch: the key does not match the CA certificate");
  }
  return key.export({ type: "pkcs8", format: "pem" }).toString();
}

function checkKey(publicKeyDer: Buffer): void {
  try {
    readPublicKey(publicKeyDer);
  } catch (error) {
    if (!(error instanceof AlgorithmError)) throw error;
    throw new CertificateError("unsupported-algorithm", `the desired CA certificate: ${error.message}`);
  }
}
