import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";

export interface CertificateFiles {
  readonly certificateFile: string;
  readonly keyFile: string;
}

/** A certificate with its chain, and its key, as PEM. */
export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

/** Reads a certificate and its key, and checks that they belong together. @throws Error with a message of one line */
export function readCertificate({ certificateFile, keyFile }: CertificateFiles): Certificate {
  try {
    const certificate = { cert: readFileSync(certificateFile, "utf8"), key: readFileSync(keyFile, "utf8") };
    // Node takes an empty text for an absent option.
    if (certificate.cert === "" || certificate.key === "") throw new Error("a file is empty");
    createSecureContext(certificate);
    return certificate;
  } catch (error) {
    const { reason, message } = error as Error & { readonly reason?: string };
    throw new Error(
      `cannot use the dashboard's certificate ${certificateFile} with the key ${keyFile}: ${reason ?? message}; both must be PEM files, and the key must have no passphrase`,
    );
  }
}
