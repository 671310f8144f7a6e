/** Makes the root of a cluster, and signs a new root with the old one for a root rotation. */
import { createPrivateKey, createPublicKey } from "node:crypto";
import { CertificateError } from "./certificate-error.js";
import { OID } from "./der.js";
import { CA_NAME, encodeName, type NameParts } from "./distinguished-name.js";
import {
  authorityKeyIdentifier,
  basicConstraints,
  KEY_USAGE,
  keyIdentifierOf,
  keyUsage,
  subjectKeyIdentifier,
} from "./extensions.js";
import { newPrivateKey } from "./new-key.js";
import { parseCertificatePem, readCertificates } from "./parse-certificate.js";
import type { CertifiedKey } from "./private-key.js";
import { maySignCertificates } from "./read-extensions.js";
import { BACKDATE_MS, signCertificate } from "./sign-certificate.js";

/** A root is valid for 20 years, as SwarmKit's are. */
export const ROOT_VALIDITY_MS = 630_720_000_000;

/** Makes a cluster's root with a new key on P-256, valid from an hour ago. @param nowMs the current time in milliseconds since 1970 */
export function makeRootCa(nowMs: number, subject: NameParts = { commonName: CA_NAME }): CertifiedKey {
  const privateKey = newPrivateKey();
  const spki = createPublicKey(privateKey).export({ type: "spki", format: "der" });
  const name = encodeName(subject);
  const certificatePem = signCertificate(
    {
      subject: name,
      issuer: name,
      notBeforeMs: nowMs - BACKDATE_MS,
      notAfterMs: nowMs + ROOT_VALIDITY_MS,
      publicKey: spki,
      extensions: [
        basicConstraints({ isCa: true }),
        keyUsage(KEY_USAGE.keyCertSign | KEY_USAGE.cRLSign | KEY_USAGE.digitalSignature),
        subjectKeyIdentifier(keyIdentifierOf(spki)),
      ],
    },
    privateKey,
  );
  return { certificatePem, keyPem: privateKey.export({ type: "pkcs8", format: "pem" }).toString() };
}

/**
 * Signs the new root with the old one. This gives an intermediate for peers that trust the old root alone. Name, key, validity and
 * extensions are the new root's own.
 * @returns the certificate in PEM
 * @throws CertificateError when one of them is not a root, or the old one permits no intermediates
 */
export function crossSign(newRootPem: string, oldCa: CertifiedKey): string {
  const [root, ...more] = readCertificates(newRootPem);
  if (!root || more.length > 0) throw new CertificateError("too-many", "only one new root can be cross-signed");
  const old = parseCertificatePem(oldCa.certificatePem);
  for (const [which, { isCa }] of [["new", root] as const, ["current", old] as const]) {
    if (!isCa) throw new CertificateError("no-ca", `the ${which} root is not a CA certificate`);
  }
  if (!maySignCertificates(old)) throw new CertificateError("no-ca", "the current root cannot sign certificates");
  if (old.pathLength === 0) {
    throw new CertificateError(
      "no-intermediates",
      "the root CA cannot be rotated; the current root allows no intermediate certificates (path length 0); a rotation needs such a certificate, so that nodes trust each other while they change to the new root",
    );
  }
  const kept = [...root.extensions].filter(([id]) => id !== OID.authorityKeyIdentifier).map(([, der]) => der);
  return signCertificate(
    {
      subject: root.subjectDer,
      issuer: old.subjectDer,
      notBeforeMs: root.notBeforeMs,
      notAfterMs: root.notAfterMs,
      publicKey: root.publicKeyDer,
      // Both roots have the same name as a rule. Without this extension a chain to the old one could not be told from one to the new root
      // itself.
      extensions: [...kept, ...(old.subjectKeyId ? [authorityKeyIdentifier(old.subjectKeyId)] : [])],
    },
    createPrivateKey(oldCa.keyPem),
  );
}
