/** Signs the certificates of web servers, in the form that browsers demand. */
import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { encodeName } from "./distinguished-name.js";
import {
  authorityKeyIdentifier,
  basicConstraints,
  KEY_USAGE,
  keyIdentifierOf,
  keyUsage,
  serverOnly,
  subjectAltNames,
  subjectKeyIdentifier,
} from "./extensions.js";
import { parseCertificatePem } from "./parse-certificate.js";
import type { CertifiedKey } from "./private-key.js";
import { signCertificate } from "./sign-certificate.js";

export interface ServerCertificateOptions {
  readonly ca: CertifiedKey;
  /** The server's private key. */
  readonly key: KeyObject;
  /** Host names and wildcards. */
  readonly hosts: readonly string[];
  /** IP addresses, as their bytes. */
  readonly addresses?: readonly Uint8Array[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** RFC 5280 appendix A.1. Clients go by the alternative names, so a longer name is left out of the subject. */
const MAX_COMMON_NAME_LENGTH = 64;

/** @returns the certificate in PEM */
export function issueServerCertificate(options: ServerCertificateOptions): string {
  const { ca, key, hosts, addresses, notBeforeMs, notAfterMs } = options;
  const issuer = parseCertificatePem(ca.certificatePem);
  const publicKey = createPublicKey(key).export({ type: "spki", format: "der" });
  const commonName = hosts.find(({ length }) => length <= MAX_COMMON_NAME_LENGTH);
  return signCertificate(
    {
      subject: encodeName({ organization: "tswarm", commonName }),
      issuer: issuer.subjectDer,
      notBeforeMs,
      notAfterMs,
      publicKey,
      extensions: [
        basicConstraints({ isCa: false }),
        keyUsage(KEY_USAGE.digitalSignature),
        serverOnly(),
        subjectKeyIdentifier(keyIdentifierOf(publicKey)),
        ...(issuer.subjectKeyId ? [authorityKeyIdentifier(issuer.subjectKeyId)] : []),
        subjectAltNames(hosts, addresses),
      ],
    },
    createPrivateKey(ca.keyPem),
  );
}
