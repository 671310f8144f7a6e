/**
 * Derives the wanted root CA from the current one and the requested configuration. The result keeps the root, changes who holds its key, starts a root
 * rotation or aborts one. Rules and messages are SwarmKit's (manager/controlapi/ca_rotation.go).
 */

import { randomBytes } from "node:crypto";
import type { Cluster } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { CAConfig, ExternalCA, RootCA } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Log } from "../../../log/log.js";
import { internal, invalidArgument } from "../../../rpc/status-error.js";
import { CertificateError } from "../../../security/pki/certificate-error.js";
import { CA_NAME } from "../../../security/pki/distinguished-name.js";
import { checkNewRoot, haveSameKey, type NewRoot } from "../../../security/pki/new-root.js";
import type { CertifiedKey } from "../../../security/pki/private-key.js";
import { crossSign, makeRootCa } from "../../../security/pki/root-ca.js";
import { orInvalid } from "../../calls/refusals.js";
import { authoritiesFor, normalizedPem } from "../cluster-root.js";

/** These authorities hold a root's key outside of the cluster. */
export interface Authorities {
  isReachable(authority: ExternalCA, rootPem: string): Promise<boolean>;
  /**
   * Has an external CA cross-sign the next root with the current one.
   * @throws AuthorityError
   */
  crossSign(next: CertifiedKey, authorities: readonly ExternalCA[], presentRootPem: string): Promise<string>;
}

export interface RootChange {
  readonly cluster: Cluster;
  /** The requested configuration, with the key where one is given. */
  readonly config: CAConfig;
  readonly nowMs: number;
  readonly authorities: Authorities;
  readonly log: Log;
}

/**
 * Returns the root CA that the cluster should have after an update of its settings.
 * @returns the very same object when nothing changes
 * @throws StatusError (INVALID_ARGUMENT)
 */
export async function desiredRoot(change: RootChange): Promise<RootCA> {
  const { cluster, config, nowMs } = change;
  const rootCa = cluster.rootCa!;
  const presentPem = normalizedPem(rootCa.caCert);
  const given = readGivenRoot(config, nowMs);
  const hasKey = rootCa.caKey.length > 0;
  // A user who provides the key of the present root needs no authority any more, and no other root.
  if (!hasKey && given?.keyPem !== undefined && given.certificatePem === presentPem) {
    return keptRoot(rootCa, Buffer.from(given.keyPem), config);
  }
  const present = hasKey ? [] : await requireReachable(change, presentPem, "current");
  if (!given) return defaultRoot(change, present);
  // Nobody has the key of a root that the cluster created, so its certificate is enough to keep it.
  if (hasKey && isCurrentCertificateOnly(given, presentPem, change)) return keptRoot(rootCa, rootCa.caKey, config);
  if (given.keyPem === undefined) await requireReachable(change, given.certificatePem, "desired");
  if (given.certificatePem === presentPem) return keptRoot(rootCa, Buffer.from(given.keyPem ?? ""), config);
  if (haveSameKey(given.certificatePem, presentPem)) {
    throw invalidArgument("Cannot update to a cert with an identical key");
  }
  const { rootRotation } = rootCa;
  if (rootRotation && normalizedPem(rootRotation.caCert) === given.certificatePem) {
    const caKey = Buffer.from(given.keyPem ?? "");
    return { ...rootCa, rootRotation: { ...rootRotation, caKey }, lastForcedRotation: config.forceRotate };
  }
  return startRotation(change, given, present);
}

/**
 * Reads the root that a user provides.
 * @returns undefined when none is given @throws StatusError (INVALID_ARGUMENT) for a root that the cluster cannot use
 */
export function readGivenRoot({ signingCaCert, signingCaKey }: CAConfig, nowMs: number): NewRoot | undefined {
  if (signingCaCert.length === 0) {
    if (signingCaKey.length === 0) return undefined;
    throw invalidArgument("if a signing CA key is provided, the signing CA cert must also be provided");
  }
  const keyPem = signingCaKey.length === 0 ? undefined : signingCaKey.toString();
  return orInvalid(CertificateError, () => checkNewRoot(signingCaCert.toString(), keyPem, nowMs));
}

/** Returns the wanted root when the user asks for no particular one. */
async function defaultRoot(change: RootChange, present: readonly ExternalCA[]): Promise<RootCA> {
  const { cluster, config, nowMs } = change;
  const rootCa = cluster.rootCa!;
  if (rootCa.lastForcedRotation !== config.forceRotate)
    return startRotation(change, generatedRoot(rootCa, nowMs), present);
  const { rootRotation } = rootCa;
  if (rootRotation && rootRotation.caKey.length === 0) {
    await requireReachable(change, normalizedPem(rootRotation.caCert), "next");
  }
  return rootCa;
}

/**
 * Creates a root with a new key. Where an external authority signs it too, it has a name of its own: a certificate that Go's crypto/x509 signs does
 * not name the signing key when both names are the same, and OpenSSL then takes it for self-signed.
 */
function generatedRoot({ caKey }: RootCA, nowMs: number): NewRoot {
  if (caKey.length > 0) return makeRootCa(nowMs);
  return makeRootCa(nowMs, { commonName: CA_NAME, organization: `swarm ${randomBytes(8).toString("hex")}` });
}

/** Returns whether only the certificate of the present root is given, without its key, and no external authority has that key. */
function isCurrentCertificateOnly(
  { certificatePem, keyPem }: NewRoot,
  presentPem: string,
  { cluster, config }: RootChange,
): boolean {
  if (keyPem !== undefined || certificatePem !== presentPem) return false;
  return authoritiesFor(presentPem, config, cluster.rootCa!).length === 0;
}

/** Keeps the current root, and aborts a rotation that is in progress. */
function keptRoot(rootCa: RootCA, caKey: Buffer, { forceRotate }: CAConfig): RootCA {
  if (!rootCa.rootRotation && rootCa.caKey.equals(caKey) && rootCa.lastForcedRotation === forceRotate) return rootCa;
  return { ...rootCa, caKey, rootRotation: undefined, lastForcedRotation: forceRotate };
}

/** Starts a root rotation from the current root, replacing any rotation that is in progress. */
async function startRotation(change: RootChange, next: NewRoot, present: readonly ExternalCA[]): Promise<RootCA> {
  const { cluster, config, authorities, log } = change;
  const rootCa = cluster.rootCa!;
  const presentPem = normalizedPem(rootCa.caCert);
  const { certificatePem, keyPem } = next;
  if (rootCa.caKey.length === 0 && keyPem === undefined) {
    throw invalidArgument("rotating from one external CA to a different external CA is not supported");
  }
  let crossSigned: string;
  try {
    crossSigned =
      rootCa.caKey.length > 0
        ? crossSign(certificatePem, { certificatePem: presentPem, keyPem: rootCa.caKey.toString() })
        : await authorities.crossSign({ certificatePem, keyPem: keyPem! }, present, presentPem);
  } catch (error) {
    const { message } = error as Error;
    log(
      `the root CA rotation was not started; cannot cross-sign the new root certificate with the current root CA: ${message}`,
      "warning",
    );
    throw internal(`unable to generate a cross-signed certificate for root rotation: ${message}`);
  }
  const rootRotation = {
    caCert: Buffer.from(normalizedPem(certificatePem)),
    caKey: Buffer.from(keyPem ?? ""),
    crossSignedCaCert: Buffer.from(normalizedPem(crossSigned)),
  };
  return { ...rootCa, rootRotation, lastForcedRotation: config.forceRotate };
}

/**
 * Returns the external CAs of a root, after checking that one of them is reachable.
 * @throws StatusError (INVALID_ARGUMENT) when none is
 */
async function requireReachable(
  { cluster, config, authorities, log }: RootChange,
  rootPem: string,
  which: "current" | "desired" | "next",
): Promise<readonly ExternalCA[]> {
  const candidates = authoritiesFor(rootPem, config, cluster.rootCa!);
  for (const authority of candidates) {
    if (await authorities.isReachable(authority, rootPem)) return candidates;
    log(`external CA ${authority.url} is unreachable or invalid`, "warning");
  }
  throw invalidArgument(
    `there must be at least one valid, reachable external CA corresponding to the ${which} CA certificate`,
  );
}
