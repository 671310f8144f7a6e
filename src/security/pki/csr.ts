/** Makes and reads requests for a certificate: PKCS #10 (RFC 2986). */
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { bitString, element, integer, OID, oid, sequence, set, TAG } from "./der.js";
import { DerError, DerReader } from "./der-reader.js";
import { encodeName, type NameParts, readName } from "./distinguished-name.js";
import { subjectAltNames } from "./extensions.js";
import { newPrivateKey } from "./new-key.js";
import { parseCertificatePem } from "./parse-certificate.js";
import { decodePem, encodePem, PemError } from "./pem.js";
import type { CertifiedKey } from "./private-key.js";
import {
  AlgorithmError,
  algorithmOf,
  isSignedBy,
  readPublicKey,
  readSignatureAlgorithm,
  signWith,
} from "./signature-algorithm.js";

/** Thrown for a request that is rejected, with the reason in words for the client. The message quotes nothing from the request. */
export class CsrError extends Error {
  override readonly name = "CsrError";
}

/** The largest request that is read. One with an RSA key of 4096 bits has 1,700 bytes. */
export const MAX_CSR_BYTES = 16 * 1024;

const LABELS: readonly string[] = ["CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"];
const VERSION_1 = Buffer.from([0]);
const ATTRIBUTES = 0xa0;

/**
 * Makes a new key on P-256 and the request for its certificate. The name in the request is for people: managers decide whose certificate it
 * is.
 */
export function makeCsr(subject: NameParts = {}): { readonly csrPem: string; readonly keyPem: string } {
  const privateKey = newPrivateKey();
  return {
    csrPem: requestFor(encodeName(subject), privateKey),
    keyPem: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
  };
}

/** Makes the request of a node for a key that it has already. @returns the request as PEM */
export function requestForKey(keyPem: string): string {
  return requestFor(encodeName({}), createPrivateKey(keyPem));
}

/** Makes a request for another certificate of a root's own key and name. @returns the request as PEM */
export function requestForRoot({ certificatePem, keyPem }: CertifiedKey): string {
  return requestFor(parseCertificatePem(certificatePem).subjectDer, createPrivateKey(keyPem));
}

/** Makes the request for a web server's certificate. It has no common name, which could not hold a long host name. @returns the request in DER */
export function requestForHost(host: string, key: KeyObject): Buffer {
  const names = sequence(oid(OID.extensionRequest), set(sequence(subjectAltNames([host]))));
  return encodeRequest(encodeName({}), key, names);
}

function requestFor(subjectDer: Buffer, key: KeyObject): string {
  return encodePem("CERTIFICATE REQUEST", encodeRequest(subjectDer, key));
}

function encodeRequest(subjectDer: Buffer, key: KeyObject, ...attributes: readonly Buffer[]): Buffer {
  const body = sequence(
    integer(VERSION_1),
    subjectDer,
    createPublicKey(key).export({ type: "spki", format: "der" }),
    element(ATTRIBUTES, ...attributes),
  );
  return sequence(body, algorithmOf(key).identifier, bitString(signWith(key, body)));
}

export interface CertificateRequest {
  /** The public key, as the DER of SubjectPublicKeyInfo. The client has proven that it holds the private key. */
  readonly publicKey: Buffer;
  readonly subject: NameParts;
}

/**
 * Reads a request and verifies its signature. It accepts keys on P-256, P-384 and P-521, and RSA of 2048 bits and more.
 * @throws CsrError when the request is malformed, too large, for another kind of key, or not signed with its key
 */
export function readCsr(csr: string | Uint8Array): CertificateRequest {
  if (csr.length > MAX_CSR_BYTES) {
    throw new CsrError(
      `no certificate is issued, because the certificate request is too large; the request has ${csr.length} bytes, and the limit is ${MAX_CSR_BYTES}`,
    );
  }
  const text = typeof csr === "string" ? csr : Buffer.from(csr).toString("latin1");
  try {
    const blocks = decodePem(text);
    const [block] = blocks;
    if (!block || blocks.length > 1 || !LABELS.includes(block.label)) {
      throw new CsrError(
        "no certificate is issued, because the certificate request is not a single CERTIFICATE REQUEST PEM block",
      );
    }
    return parse(block.der);
  } catch (error) {
    if (error instanceof DerError || error instanceof PemError) {
      throw new CsrError(
        `no certificate is issued, because the certificate request is malformed (${error.message}); create a new request`,
      );
    }
    if (error instanceof AlgorithmError) throw new CsrError(`the certificate request was rejected: ${error.message}`);
    throw error;
  }
}

function parse(der: Buffer): CertificateRequest {
  const outer = new DerReader(der);
  const request = outer.enter(TAG.sequence);
  outer.end();
  const signedPart = request.next(TAG.sequence);
  const algorithm = readSignatureAlgorithm(request);
  const signature = request.octetsOfBitString();
  request.end();

  const body = request.inside(signedPart);
  if (body.smallInteger() !== 0) throw new DerError("its version is not 1");
  const subject = readName(body).parts;
  const publicKey = body.next(TAG.sequence).whole;
  // Anything that the request asks for beyond its key is neither granted nor read.
  body.optional(ATTRIBUTES);
  body.end();
  if (!isSignedBy(readPublicKey(publicKey), algorithm, signedPart.whole, signature)) {
    throw new CsrError(
      "no certificate is issued, because the certificate request is not signed with its own key; the request may have been altered after it was signed",
    );
  }
  return { publicKey, subject };
}
