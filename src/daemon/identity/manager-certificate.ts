/** Reads the public certificate of this node's manager. The file is written by a process that the daemon does not trust. */
import { closeSync, constants, fstatSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import type { NodeTLSInfo } from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { CERTIFICATE_FILE, ROOT_FILE } from "../../security/node-certificate/certificate-store.js";
import { tlsInfoOf } from "../../security/node-certificate/node-certificate.js";
import { checkChain, hasSigned } from "../../security/pki/chain.js";
import { parseCertificatePem, readCertificates } from "../../security/pki/parse-certificate.js";

export interface PublicCertificate {
  readonly certificatePem: string;
  readonly rootPem: string;
}

/** Certificates have some thousand bytes, so a larger file is not read. */
const MAX_BYTES = 256 * 1024;
/** These flags make sure that no link is followed, and that opening a pipe does not block. */
const FLAGS = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;

/**
 * Reads the manager's certificate and trusted roots from its certificate folder.
 * @returns undefined while there is no certificate, or none that can be read
 */
export function readManagerCertificate(folder: string): PublicCertificate | undefined {
  const certificatePem = readSmall(join(folder, CERTIFICATE_FILE));
  const rootPem = readSmall(join(folder, ROOT_FILE));
  return certificatePem === undefined || rootPem === undefined ? undefined : { certificatePem, rootPem };
}

/**
 * Returns what the node reports about its two certificates: the one that was signed earlier, so that a cluster that rotates its root waits
 * for both.
 */
export function tlsInfoOfNode(agent: PublicCertificate, manager: PublicCertificate | undefined): NodeTLSInfo {
  if (manager) {
    try {
      if (isEarlier(manager, agent)) return tlsInfoOf(manager);
    } catch {
      // An incomplete file is just being written, and is read again later.
    }
  }
  return tlsInfoOf(agent);
}

function isEarlier(one: PublicCertificate, other: PublicCertificate): boolean {
  // The chains tell more than the times, which Docker rounds to a minute and each external CA backdates in its own way.
  const precedes = hasCrossSigned(one, other);
  const follows = hasCrossSigned(other, one);
  if (precedes !== follows) return precedes;
  const [oneMs, otherMs] = [one, other].map(({ certificatePem }) => parseCertificatePem(certificatePem).notBeforeMs);
  return oneMs! < otherMs! || (oneMs === otherMs && isBehind(one, other));
}

/** Whether the root that signed one certificate has cross-signed the root of the other, which is therefore its successor. */
function hasCrossSigned(one: PublicCertificate, other: PublicCertificate): boolean {
  const [, crossSigned] = readCertificates(other.certificatePem);
  return crossSigned !== undefined && hasSigned(checkChain(one)[1]!, crossSigned);
}

/**
 * For two certificates that were signed in the same second: whether the other one is from the newest root that either trusts, and this one
 * is not.
 */
function isBehind(one: PublicCertificate, other: PublicCertificate): boolean {
  const [roots, others] = [one, other].map(({ rootPem }) => readCertificates(rootPem));
  // During a root rotation both roots are trusted, and the new one is last.
  const newest = (others!.length > roots!.length ? others! : roots!).at(-1)!.publicKeyDer;
  const isOfNewest = (certificate: PublicCertificate) => tlsInfoOf(certificate).certIssuerPublicKey.equals(newest);
  return isOfNewest(other) && !isOfNewest(one);
}

/** Returns when the certificate expires, in milliseconds since 1970; undefined when it is not a valid certificate. */
export function expiryOf(certificate: PublicCertificate | undefined): number | undefined {
  return certificate && attempt(() => parseCertificatePem(certificate.certificatePem).notAfterMs);
}

function readSmall(path: string): string | undefined {
  const file = attempt(() => openSync(path, FLAGS));
  if (file === undefined) return undefined;
  try {
    const { size } = fstatSync(file);
    if (!fstatSync(file).isFile() || size > MAX_BYTES) return undefined;
    const bytes = Buffer.alloc(size);
    return bytes.toString("latin1", 0, readSync(file, bytes, 0, size, 0));
  } finally {
    closeSync(file);
  }
}
