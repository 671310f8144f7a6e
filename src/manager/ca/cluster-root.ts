/** Reads the root CA from the cluster object, and defines the requests that it signs and their results. The module is pure. */

import {
  type CAConfig,
  type ExternalCA,
  type JoinTokens,
  type NodeRole,
  ExternalCA_CAProtocol as Protocol,
  type RootCA,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import type { CertificateRequest } from "../../security/pki/csr.js";
import { joinToken, rootDigest } from "../../security/pki/join-token.js";
import { readCertificates } from "../../security/pki/parse-certificate.js";
import { encodePem } from "../../security/pki/pem.js";
import type { CertificateAuthority } from "../../security/pki/private-key.js";

/** A request to sign the certificate of a node. */
export interface SigningRequest {
  readonly nodeId: string;
  readonly role: NodeRole;
  readonly csrPem: string;
  readonly csr: CertificateRequest;
}

/** The result of a signing request. */
export type SigningResult =
  /** The certificate as PEM, followed by the cross-signed intermediate during a root rotation. */
  | { readonly kind: "signed"; readonly chainPem: string }
  /** The certificate cannot be signed now: the authority is unreachable, or refuses. */
  | { readonly kind: "failed"; readonly reason: string };

/** A signing root is the authority in whose name certificates are signed. */
export interface SigningRoot {
  readonly certificatePem: string;
  /** The private key as PKCS #8; undefined when an external authority holds it. */
  readonly keyPem: string | undefined;
  /** The certificates that are sent along with each signed one; see CertificateAuthority. */
  readonly intermediatesPem: string | undefined;
}

/** The default lifetime of a node certificate, which is SwarmKit's 90 days. */
export const DEFAULT_NODE_CERTIFICATE_EXPIRY_MS = 90 * 86_400_000;
/** The shortest lifetime of a node certificate that may be configured, as in SwarmKit. */
export const MIN_NODE_CERTIFICATE_EXPIRY_MS = 3_600_000;

/** Returns the root that signs. During a root rotation that is the next one, so that no new certificate belongs to the old root. */
export function signingRoot({ caCert, caKey, rootRotation }: RootCA): SigningRoot {
  if (!rootRotation) return { certificatePem: text(caCert), keyPem: textOf(caKey), intermediatesPem: undefined };
  return {
    certificatePem: text(rootRotation.caCert),
    keyPem: textOf(rootRotation.caKey),
    intermediatesPem: textOf(rootRotation.crossSignedCaCert),
  };
}

/** Returns a trusted root whose key the managers have, the next one first; undefined when only external CAs can sign. */
export function rootWithKey(rootCa: RootCA): CertificateAuthority | undefined {
  return rootsWithKey(rootCa)[0];
}

/** Returns the trusted roots whose keys the managers have, the next one first. */
export function rootsWithKey(rootCa: RootCA): readonly CertificateAuthority[] {
  const present = signingRoot({ ...rootCa, rootRotation: undefined });
  const roots = rootCa.rootRotation ? [signingRoot(rootCa), present] : [present];
  return roots.filter((root): root is SigningRoot & { keyPem: string } => root.keyPem !== undefined);
}

/** Returns all roots that a member must trust, as PEM. */
export function trustedRoots({ caCert, rootRotation }: RootCA): string {
  return rootRotation ? normalizedPem(text(caCert)) + normalizedPem(text(rootRotation.caCert)) : text(caCert);
}

/**
 * Returns the certificates of a text without anything else, so that the same certificates always give the same text.
 * @throws CertificateError when there are none
 */
export function normalizedPem(pem: string | Uint8Array): string {
  const text = typeof pem === "string" ? pem : Buffer.from(pem).toString("latin1");
  return readCertificates(text)
    .map(({ der }) => encodePem("CERTIFICATE", der))
    .join("");
}

/** Creates the record of a new root, with tokens that nobody has yet. */
export function freshRoot(certificatePem: string, keyPem: string | undefined, lastForcedRotation: number): RootCA {
  return {
    caCert: Buffer.from(certificatePem),
    caKey: Buffer.from(keyPem ?? ""),
    caCertHash: rootDigest(certificatePem),
    joinTokens: freshTokens(certificatePem),
    rootRotation: undefined,
    lastForcedRotation,
  };
}

export function freshTokens(rootPem: string): JoinTokens {
  return { worker: joinToken(rootPem), manager: joinToken(rootPem) };
}

export function nodeCertificateExpiryMs(config: CAConfig | undefined): number {
  return durationMs(config?.nodeCertExpiry, DEFAULT_NODE_CERTIFICATE_EXPIRY_MS);
}

/** Returns the authorities that sign for a root. One that names no root signs for the root that the cluster has, not for the next one. */
export function authoritiesFor(rootPem: string, config: CAConfig | undefined, rootCa: RootCA): readonly ExternalCA[] {
  const wanted = normalizedPem(rootPem);
  return (config?.externalCas ?? []).filter(({ protocol, caCert }) => {
    const own = caCert.length > 0 ? caCert : rootCa.caCert;
    return protocol === Protocol.CFSSL && normalizedPem(text(own)) === wanted;
  });
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();
}

function textOf(bytes: Uint8Array): string | undefined {
  return bytes.length === 0 ? undefined : text(bytes);
}
