/** Reads what a certificate says (RFC 5280 section 4.1). Nothing here is verified: see chain.ts. */
import { CertificateError } from "./certificate-error.js";
import { TAG } from "./der.js";
import { DerError, DerReader } from "./der-reader.js";
import { type NameParts, readName } from "./distinguished-name.js";
import { decodePem, PemError } from "./pem.js";
import { type Extensions, readExtensions } from "./read-extensions.js";
import { AlgorithmError, readSignatureAlgorithm, type SignatureAlgorithm } from "./signature-algorithm.js";

export interface ParsedCertificate extends Extensions {
  /** The whole certificate in DER. */
  readonly der: Buffer;
  /** The serial number in hexadecimal. */
  readonly serialNumber: string;
  readonly subject: NameParts;
  /** The subject, as the DER of Name. */
  readonly subjectDer: Buffer;
  readonly issuer: NameParts;
  readonly issuerDer: Buffer;
  /** The start of the validity in milliseconds since 1970; `notAfterMs` is its end. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** The public key, as the DER of SubjectPublicKeyInfo. */
  readonly publicKeyDer: Buffer;
  /** The signed part of the certificate; `signature` is the signature over it. */
  readonly signedDer: Buffer;
  readonly signature: Buffer;
  /** The algorithm of the signature; undefined for one that a cluster does not accept. */
  readonly algorithm: SignatureAlgorithm | undefined;
}

/** The context-specific tags of TBSCertificate (RFC 5280 section 4.1). */
const VERSION = 0xa0;
const EXTENSIONS = 0xa3;
const VERSION_3 = 2;

/**
 * The most certificates in one text, which is a bundle of roots, or a node's certificate with the intermediates between it and its root. Either has
 * only a few, so the limit just bounds the work for untrusted input.
 */
const MAX_CERTIFICATES = 32;

/** Reads the first certificate of the text. @throws CertificateError */
export function parseCertificatePem(pem: string): ParsedCertificate {
  return readCertificates(pem)[0]!;
}

/** Reads all certificates of the text, at least one. @throws CertificateError */
export function readCertificates(pem: string): ParsedCertificate[] {
  let blocks: ReturnType<typeof decodePem>;
  try {
    blocks = decodePem(pem);
  } catch (error) {
    if (error instanceof PemError) throw new CertificateError("malformed", error.message);
    throw error;
  }
  const found = blocks.filter(({ label }) => label === "CERTIFICATE");
  if (found.length === 0) throw new CertificateError("missing", "no certificate found in the PEM text");
  if (found.length > MAX_CERTIFICATES) {
    throw new CertificateError("too-many", `more than ${MAX_CERTIFICATES} certificates in one text`);
  }
  return found.map(({ der }) => readCertificate(der));
}

/** Parses a certificate in DER without verifying it. @throws CertificateError */
export function readCertificate(der: Buffer): ParsedCertificate {
  try {
    return parse(der);
  } catch (error) {
    if (error instanceof DerError) {
      throw new CertificateError(
        "malformed",
        `the certificate is malformed, and cannot be used (${error.message}); get an intact copy, or have the certificate issued again`,
      );
    }
    throw error;
  }
}

function parse(der: Buffer): ParsedCertificate {
  const outer = new DerReader(der);
  const certificate = outer.enter(TAG.sequence);
  outer.end();
  const signedPart = certificate.next(TAG.sequence);
  const outerAlgorithm = certificate.next(TAG.sequence);
  const signature = certificate.octetsOfBitString();
  certificate.end();

  const body = certificate.inside(signedPart);
  const version = body.optional(VERSION);
  if (!version || body.inside(version).smallInteger() !== VERSION_3) throw new DerError("its version is not 3");
  const serialNumber = body.unsigned().toString("hex");
  const algorithm = body.next(TAG.sequence);
  if (!algorithm.whole.equals(outerAlgorithm.whole)) throw new DerError("its signature algorithms do not match");
  const issuer = readName(body);
  const validity = body.enter(TAG.sequence);
  const notBeforeMs = validity.time();
  const notAfterMs = validity.time();
  validity.end();
  const subject = readName(body);
  const publicKeyDer = body.next(TAG.sequence).whole;
  // Unique identifiers, of version 2, are not in use.
  const extensions = readExtensions(body.peek() === EXTENSIONS ? body.enter(EXTENSIONS) : undefined);
  body.end();
  return {
    ...extensions,
    der,
    serialNumber,
    subject: subject.parts,
    subjectDer: subject.der,
    issuer: issuer.parts,
    issuerDer: issuer.der,
    notBeforeMs,
    notAfterMs,
    publicKeyDer,
    signedDer: signedPart.whole,
    signature,
    algorithm: algorithmFrom(algorithm.whole),
  };
}

function algorithmFrom(identifier: Buffer): SignatureAlgorithm | undefined {
  try {
    return readSignatureAlgorithm(new DerReader(identifier));
  } catch (error) {
    if (error instanceof AlgorithmError || error instanceof DerError) return undefined;
    throw error;
  }
}
