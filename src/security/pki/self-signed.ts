/** Makes certificates for sockets that are protected by the permissions of their files. They enable encryption, and prove nothing. */
import { createPublicKey } from "node:crypto";
import { encodeName, type NameParts } from "./distinguished-name.js";
import { basicConstraints, KEY_USAGE, keyUsage, serverAndClient, subjectAltNames } from "./extensions.js";
import { newPrivateKey } from "./new-key.js";
import type { CertifiedKey } from "./private-key.js";
import { BACKDATE_MS, signCertificate } from "./sign-certificate.js";

export interface SelfSignedSubject extends NameParts {
  readonly dnsNames: readonly string[];
  /** IP addresses, as their bytes. */
  readonly addresses?: readonly Uint8Array[];
}

/** Ten years are meant to outlast any process. The certificate proves nothing, so an earlier expiry would protect nothing. */
const VALIDITY_MS = 10 * 365 * 86_400_000;

/** Makes a self-signed certificate with a new key on P-256. @param nowMs the current time in milliseconds since 1970 */
export function selfSignedCertificate(subject: SelfSignedSubject, nowMs: number): CertifiedKey {
  const privateKey = newPrivateKey();
  const name = encodeName(subject);
  const certificatePem = signCertificate(
    {
      subject: name,
      issuer: name,
      notBeforeMs: nowMs - BACKDATE_MS,
      notAfterMs: nowMs + VALIDITY_MS,
      publicKey: createPublicKey(privateKey).export({ type: "spki", format: "der" }),
      extensions: [
        basicConstraints({ isCa: false }),
        keyUsage(KEY_USAGE.digitalSignature),
        serverAndClient(),
        subjectAltNames(subject.dnsNames, subject.addresses),
      ],
    },
    privateKey,
  );
  return { certificatePem, keyPem: privateKey.export({ type: "pkcs8", format: "pem" }).toString() };
}
