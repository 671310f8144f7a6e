/** Private keys and their certificates. Errors in reading a key never quote it, nor what OpenSSL says of it. */
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { CertificateError } from "./certificate-error.js";
import { AlgorithmError, algorithmOf } from "./signature-algorithm.js";

const ENCRYPTED = /ENCRYPTED/;

/**
 * Parses a private key and checks that its algorithm is supported.
 * @param keyPem the key in PKCS #8, SEC 1 or PKCS #1, not encrypted
 * @throws CertificateError
 */
export function readPrivateKey(keyPem: string): KeyObject {
  if (ENCRYPTED.test(keyPem)) {
    throw new CertificateError("malformed", "the private key is encrypted: an open one is needed");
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
export function keyFits(key: KeyObject, publicKeyDer: Buffer): boolean {
  return createPublicKey(key).equals(createPublicKey({ key: publicKeyDer, format: "der", type: "spki" }));
}
