/** Private keys and their certificates. Errors in reading a key never quote it, nor what OpenSSL says of it. */
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { CertificateError } from "./certificate-error.js";
import { AlgorithmError, algorithmOf } from "./signature-algorithm.js";

/** A private key with its certificate, which says whose key it is. */
export interface CertifiedKey {
  readonly certificatePem: string;
  /** The private key in PKCS #8. */
  readonly keyPem: string;
}

/** A private key that signs certificates, with its own certificate. */
export interface CertificateAuthority extends CertifiedKey {
  /**
   * The certificates that follow each one that this key signs. During a root rotation this is the new root's key, signed by the old root,
   * so that a peer that trusts either of them finds a chain.
   */
  readonly intermediatesPem?: string | undefined;
}

const ENCRYPTED = /ENCRYPTED/;

/**
 * Parses a private key and checks that its algorithm is supported.
 * @param keyPem the key in PKCS #8, SEC 1 or PKCS #1, not encrypted
 * @throws CertificateError
 */
export function readPrivateKey(keyPem: string): KeyObject {
  if (ENCRYPTED.test(keyPem)) {
    throw new CertificateError("malformed", "the private key is encrypted: provide an unencrypted key");
  }
  let key: KeyObject;
  try {
    key = createPrivateKey(keyPem);
  } catch {
    throw new CertificateError("malformed", "malformed private key");
  }
  try {
    algorithmOf(key);
  } catch (error) {
    if (error instanceof AlgorithmError) throw new CertificateError("unsupported-algorithm", error.message);
    throw error;
  }
  return key;
}

/** Whether a certificate is that of a key. @param publicKeyDer the DER of the certificate's SubjectPublicKeyInfo */
export function matchesPublicKey(key: KeyObject, publicKeyDer: Buffer): boolean {
  return createPublicKey(key).equals(createPublicKey({ key: publicKeyDer, format: "der", type: "spki" }));
}
