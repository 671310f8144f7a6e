/** Encodes and signs certificates of version 3 (RFC 5280 section 4.1). */
import { type KeyObject, randomBytes } from "node:crypto";
import { bitString, explicit, integer, sequence, time } from "./der.js";
import { encodePem } from "./pem.js";
import { algorithmOf, signWith } from "./signature-algorithm.js";

export interface CertificateContents {
  /** The subject, as the DER of Name. */
  readonly subject: Buffer;
  readonly issuer: Buffer;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** The public key, as the DER of SubjectPublicKeyInfo. */
  readonly publicKey: Buffer;
  /** The extensions, each in DER. */
  readonly extensions: readonly Buffer[];
}

const VERSION_3 = Buffer.from([2]);
/** 128 random bits make serial numbers unique without a counter, within the 20 octets of RFC 5280 section 4.1.2.2. */
const SERIAL_BYTES = 16;

/** New certificates are valid from an hour ago, since clocks of nodes differ. */
export const BACKDATE_MS = 3_600_000;

/**
 * Signs a certificate with a random serial number.
 * @returns the certificate in PEM
 * @throws AlgorithmError for a key that a cluster does not accept
 */
export function signCertificate(contents: CertificateContents, issuerKey: KeyObject): string {
  const algorithm = algorithmOf(issuerKey).identifier;
  const body = sequence(
    explicit(0, integer(VERSION_3)),
    integer(randomBytes(SERIAL_BYTES)),
    algorithm,
    contents.issuer,
    sequence(time(contents.notBeforeMs), time(contents.notAfterMs)),
    contents.subject,
    contents.publicKey,
    explicit(3, sequence(...contents.extensions)),
  );
  return encodePem("CERTIFICATE", sequence(body, algorithm, bitString(signWith(issuerKey, body))));
}
