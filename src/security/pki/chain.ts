/** Verifies a certificate by the chain from it to a trusted root (RFC 5280 section 6, as far as a cluster needs it). */
import type { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { utcText } from "../../api/time.js";
import { CertificateError } from "./certificate-error.js";
import { OID } from "./der.js";
import { ORGANIZATIONAL_UNIT } from "./distinguished-name.js";
import { type ParsedCertificate, readCertificates } from "./parse-certificate.js";
import { maySignCertificates } from "./read-extensions.js";
import { AlgorithmError, isSignedBy, readPublicKey } from "./signature-algorithm.js";

export interface ExpectedSubject {
  /** The cluster's id, which is the organization (O). */
  readonly clusterId?: string | undefined;
  /** The node's role, which is the organizational unit (OU). */
  readonly role?: NodeRole | undefined;
  /** The node's id, which is the common name (CN). */
  readonly nodeId?: string | undefined;
}

export interface ChainOptions {
  /** The certificate, followed by the intermediates between it and a root, in any order. */
  readonly certificatePem: string;
  readonly rootPem: string;
  /** The time to verify for, in milliseconds since 1970; undefined when the validity does not matter. */
  readonly nowMs?: number | undefined;
  readonly expected?: ExpectedSubject;
}

/**
 * The most certificates in a chain, from the leaf to the root. A root rotation needs three; the rest leaves room for further intermediates while
 * bounding the search.
 */
const MAX_PATH = 6;
/**
 * The most signatures that are verified for one certificate. They are enough for a root rotation during another one, and signatures cost
 * time.
 */
const MAX_SIGNATURES = 64;

/**
 * Verifies the certificate of a node: it has to chain to one of the roots, be valid for both servers and clients, and name the expected
 * subject.
 * @returns the chain from it to a root, both included; the second certificate has signed the first
 * @throws CertificateError
 */
export function checkChain({ certificatePem, rootPem, nowMs, expected }: ChainOptions): ParsedCertificate[] {
  const [leaf, ...intermediates] = readCertificates(certificatePem) as [ParsedCertificate, ...ParsedCertificate[]];
  checkTime(leaf, nowMs);
  const path = new PathBuilder(intermediates, readRoots(rootPem), nowMs).from(leaf);
  checkPurpose(leaf);
  checkSubject(leaf, expected ?? {});
  return path;
}

/** Reads a bundle of at least one root, each of which has to be a CA. @throws CertificateError */
export function readRoots(rootPem: string): ParsedCertificate[] {
  const roots = readCertificates(rootPem);
  for (const root of roots) {
    if (!maySignCertificates(root)) {
      throw new CertificateError("no-ca", `a root (${nameOf(root)}) is not a CA certificate`);
    }
  }
  return roots;
}

/** Whether `issuer`'s key signed `certificate`. @throws CertificateError for an algorithm that a cluster does not accept */
export function hasSigned(issuer: ParsedCertificate, certificate: ParsedCertificate): boolean {
  if (!certificate.algorithm) {
    throw new CertificateError("unsupported-algorithm", `${nameOf(certificate)}: unsupported signature algorithm`);
  }
  try {
    const key = readPublicKey(issuer.publicKeyDer);
    return isSignedBy(key, certificate.algorithm, certificate.signedDer, certificate.signature);
  } catch (error) {
    if (!(error instanceof AlgorithmError)) throw error;
    throw new CertificateError("unsupported-algorithm", `${nameOf(issuer)}: ${error.message}`);
  }
}

/** Describes a certificate in messages. */
export function nameOf({ subject, serialNumber }: ParsedCertificate): string {
  return `"${(subject.commonName ?? "").slice(0, 64)}", serial number ${serialNumber.slice(0, 40)}`;
}

class PathBuilder {
  readonly #intermediates: readonly ParsedCertificate[];
  readonly #roots: readonly ParsedCertificate[];
  readonly #nowMs: number | undefined;
  #signatures = 0;
  /** Why the last certificate that could have signed was rejected. */
  #reason = "none of them has signed it";

  constructor(intermediates: readonly ParsedCertificate[], roots: readonly ParsedCertificate[], nowMs?: number) {
    this.#intermediates = intermediates;
    this.#roots = roots;
    this.#nowMs = nowMs;
  }

  from(leaf: ParsedCertificate): ParsedCertificate[] {
    // The shortest chain comes first: a root before an intermediate with the same key.
    let paths = [[leaf]];
    for (let length = 1; length < MAX_PATH; length++) {
      for (const path of paths) {
        const root = this.#roots.find((one) => this.#canExtend(one, path));
        if (root) return [...path, root];
      }
      paths = paths.flatMap((path) =>
        this.#intermediates
          .filter((one) => !path.includes(one) && this.#canExtend(one, path))
          .map((one) => [...path, one]),
      );
    }
    const roots = this.#roots.map(nameOf).join("; ");
    throw new CertificateError(
      "untrusted",
      `the certificate of ${nameOf(leaf)} does not chain to a trusted root (${roots}): ${this.#reason}`,
    );
  }

  #canExtend(issuer: ParsedCertificate, path: readonly ParsedCertificate[]): boolean {
    const last = path.at(-1)!;
    if (!issuer.subjectDer.equals(last.issuerDer) || !maySignCertificates(issuer)) return false;
    if (namesAnotherKey(last, issuer)) return false;
    if (issuer.pathLength !== undefined && issuer.pathLength < path.length - 1) return false;
    const fault = faultOf(issuer, this.#nowMs);
    if (fault) {
      this.#reason = `${nameOf(issuer)} ${fault}`;
      return false;
    }
    if (++this.#signatures > MAX_SIGNATURES) {
      throw new CertificateError(
        "untrusted",
        `the certificate chain is refused as too complex; it would need more than ${MAX_SIGNATURES} signature checks; use a chain with fewer intermediate certificates`,
      );
    }
    return hasSigned(issuer, last);
  }
}

/**
 * Whether a certificate says that another key than the issuer's has signed it. One that names its own key says nothing: Docker copies that
 * extension from a root that it cross-signs.
 */
function namesAnotherKey({ authorityKeyId, subjectKeyId }: ParsedCertificate, issuer: ParsedCertificate): boolean {
  if (!authorityKeyId || !issuer.subjectKeyId || subjectKeyId?.equals(authorityKeyId)) return false;
  return !issuer.subjectKeyId.equals(authorityKeyId);
}

/** Returns why a certificate cannot be an intermediate or a root; undefined when it can. */
function faultOf(certificate: ParsedCertificate, nowMs: number | undefined): string | undefined {
  const { notBeforeMs, notAfterMs, unknownCritical } = certificate;
  if (unknownCritical.length > 0) return `has an unknown critical extension (${unknownCritical[0]})`;
  if (nowMs !== undefined && nowMs > notAfterMs) return `expired at ${utcText(notAfterMs)}`;
  if (nowMs !== undefined && nowMs < notBeforeMs) return `is not valid before ${utcText(notBeforeMs)}`;
  return undefined;
}

function checkTime(leaf: ParsedCertificate, nowMs: number | undefined): void {
  const { notBeforeMs, notAfterMs, unknownCritical } = leaf;
  if (unknownCritical.length > 0) throw new CertificateError("malformed", `${nameOf(leaf)} ${faultOf(leaf, nowMs)}`);
  if (nowMs === undefined) return;
  if (nowMs > notAfterMs) {
    throw new CertificateError("expired", `the certificate of ${nameOf(leaf)} expired at ${utcText(notAfterMs)}`);
  }
  if (nowMs < notBeforeMs) {
    throw new CertificateError(
      "not-yet-valid",
      `the certificate of ${nameOf(leaf)} is not valid before ${utcText(notBeforeMs)}, and this host's clock says ${utcText(nowMs)}: check the clock`,
    );
  }
}

function checkPurpose(leaf: ParsedCertificate): void {
  const { purposes } = leaf;
  if (!purposes || purposes.includes(OID.anyExtendedKeyUsage)) return;
  if (!purposes.includes(OID.serverAuth) || !purposes.includes(OID.clientAuth)) {
    throw new CertificateError(
      "wrong-purpose",
      `the certificate of ${nameOf(leaf)} has the wrong extended key usage: a node needs both server and client authentication`,
    );
  }
}

function checkSubject(leaf: ParsedCertificate, { clusterId, role, nodeId }: ExpectedSubject): void {
  const { organization, organizationalUnit, commonName } = leaf.subject;
  if (clusterId !== undefined && organization !== clusterId) {
    throw new CertificateError(
      "wrong-organization",
      `the certificate is for cluster ${shown(organization)}, not for ${clusterId}`,
    );
  }
  if (nodeId !== undefined && commonName !== nodeId) {
    throw new CertificateError("wrong-node", `the certificate is for node ${shown(commonName)}, not for ${nodeId}`);
  }
  if (role !== undefined && organizationalUnit !== ORGANIZATIONAL_UNIT[role]) {
    throw new CertificateError(
      "wrong-role",
      `the certificate is refused, because it has the wrong node role; it is for a ${shown(organizationalUnit)}, not for a ${ORGANIZATIONAL_UNIT[role]}`,
    );
  }
}

function shown(text: string | undefined): string {
  return text === undefined ? "(none)" : JSON.stringify(text.slice(0, 64));
}
