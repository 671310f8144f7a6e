import { CertificateError } from "../pki/certificate-error.js";
import { checkChain, type ExpectedSubject } from "../pki/chain.js";
import { matchesPublicKey, readPrivateKey } from "../pki/private-key.js";
import type { NodeCertificate } from "./node-certificate.js";

/** A manager's answer to a certificate request. */
export interface CertificateAnswer {
  /** The certificate, followed by the intermediates between it and a root, in PEM. */
  readonly certificate: string;
  /** All roots to trust, in PEM. */
  readonly rootCa: string;
}

export interface AcceptOptions {
  /** The private key of the request. */
  readonly keyPem: string;
  readonly answer: CertificateAnswer;
  readonly expected: ExpectedSubject;
  /** The current time in milliseconds since 1970. */
  readonly nowMs: number;
}

/** Checks everything in the answer except the roots, which are trusted. @throws CertificateError */
export function acceptCertificate({ keyPem, answer, expected, nowMs }: AcceptOptions): NodeCertificate {
  const { certificate: certificatePem, rootCa: rootPem } = answer;
  const [leaf] = checkChain({ certificatePem, rootPem, nowMs, expected });
  if (!matchesPublicKey(readPrivateKey(keyPem), leaf!.publicKeyDer)) {
    throw new CertificateError(
      "key-mismatch",
      "the certificate that the CA returned does not match this node's private key, so this node does not use the certificate; if the cluster has an external CA, check that CA",
    );
  }
  return { certificatePem, keyPem, rootPem };
}
