import type { NodeTLSInfo } from "../../api/generated/docker/swarmkit/v1/types.js";
import { checkChain } from "../pki/chain.js";

/** The certificate by which other nodes recognize a process as a node of their cluster. */
export interface NodeCertificate {
  /** The node's own certificate, followed by the intermediates between it and a root. */
  readonly certificatePem: string;
  /** The private key in PKCS #8, not encrypted. */
  readonly keyPem: string;
  /** All roots that are trusted. */
  readonly rootPem: string;
}

/**
 * Returns what a node reports about its certificate: whose key has signed it, and which roots the node trusts. During a root rotation
 * managers wait until every node's certificate is signed by the new root.
 * @throws CertificateError when the certificate does not chain to its roots
 */
export function tlsInfoOf({ certificatePem, rootPem }: Omit<NodeCertificate, "keyPem">): NodeTLSInfo {
  const [leaf, issuer] = checkChain({ certificatePem, rootPem });
  return {
    trustRoot: Buffer.from(rootPem),
    certIssuerSubject: leaf!.issuerDer,
    certIssuerPublicKey: issuer!.publicKeyDer,
  };
}

/** What is wrong with a node's certificate on the disk. */
export type CertificateFilesFault =
  | "key-missing"
  | "certificate-missing"
  | "root-missing"
  /** One of the files does not hold what it should. */
  | "damaged"
  /** The key is not that of the certificate. */
  | "key-mismatch"
  /** The certificate does not chain to the roots beside it. */
  | "untrusted";

/** Thrown for files that cannot be used, with a message of one line that names the file and no key material. */
export class CertificateFilesError extends Error {
  override readonly name = "CertificateFilesError";
  constructor(
    readonly fault: CertificateFilesFault,
    message: string,
  ) {
    super(message);
  }
}
