/** Encodes a pending change of the certificate files as one JSON text, with either their new contents or `"none": true` for their removal. */
import { CertificateFilesError } from "./node-certificate.js";

const VERSION = 1;

/** The certificate as it is on the disk, where its key may be sealed. */
export interface StoredCertificate {
  readonly certificatePem: string;
  readonly keyPem: string;
  readonly rootPem: string;
}

/** Encodes a pending change of the certificate files. @param set the contents of the files; "none" when they are to be removed */
export function encodePendingFiles(set: StoredCertificate | "none"): string {
  if (set === "none") return JSON.stringify({ version: VERSION, none: true });
  const { rootPem, certificatePem, keyPem } = set;
  return JSON.stringify({ version: VERSION, rootPem, certificatePem, keyPem });
}

/** Decodes a pending change of the certificate files. @throws CertificateFilesError */
export function decodePendingFiles(text: string, path: string): StoredCertificate | "none" {
  let fields: Record<string, unknown>;
  try {
    fields = (JSON.parse(text) as Record<string, unknown> | null) ?? {};
  } catch {
    // The parser's own message quotes the text, which holds a key.
    throw new CertificateFilesError("damaged", `${path} is damaged: remove it to use the previously stored files`);
  }
  const { version, none, rootPem, certificatePem, keyPem } = fields;
  if (version !== VERSION) {
    throw new CertificateFilesError("damaged", `${path} is damaged, or its version is not ${VERSION}`);
  }
  if (none === true) return "none";
  if (typeof rootPem !== "string" || typeof certificatePem !== "string" || typeof keyPem !== "string") {
    throw new CertificateFilesError("damaged", `${path} is damaged: remove it to use the previously stored files`);
  }
  return { rootPem, certificatePem, keyPem };
}
