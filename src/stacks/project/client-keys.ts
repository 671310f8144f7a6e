/** Recognizes the keys of client certificates in files, by their content. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { attempt } from "../../async/attempt.js";
import { isClientUnit } from "../../rpc/client-units.js";

export interface FileContent {
  readonly path: string;
  readonly data: Uint8Array;
}

/** The sizes of the files that are searched: from a key alone to a list of contexts with dozens of certificates. */
export const KEY_FILE_BYTES = { min: 200, max: 64 * 1024 } as const;

const BEGIN = "-----BEGIN ";
const PEM_BLOCK = /-----BEGIN (CERTIFICATE|(?:EC )?PRIVATE KEY)-----[\w\s+/=]+-----END \1-----/g;

/** Returns the paths of the files with the private key of a client certificate, which may be in the same file or in another one. */
export function filesWithClientKeys(files: Iterable<FileContent>): readonly string[] {
  const certificates: X509Certificate[] = [];
  const keys: { readonly path: string; readonly pem: string }[] = [];
  for (const { path, data } of files) {
    for (const [pem, label] of pemBlocks(data)) {
      if (label !== "CERTIFICATE") {
        keys.push({ path, pem });
        continue;
      }
      const certificate = attempt(() => new X509Certificate(pem));
      if (certificate && isClientUnit(/^OU=(.*)$/m.exec(certificate.subject)?.[1])) certificates.push(certificate);
    }
  }
  const ofClients = keys.filter(({ pem }) =>
    certificates.some((certificate) => attempt(() => certificate.checkPrivateKey(createPrivateKey(pem)))),
  );
  return [...new Set(ofClients.map(({ path }) => path))];
}

function pemBlocks(data: Uint8Array): Iterable<RegExpExecArray> {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  if (bytes.length > KEY_FILE_BYTES.max || !bytes.includes(BEGIN)) return [];
  // JSON and env files escape their line breaks, and YAML indents the lines.
  const text = bytes.toString("latin1").replace(/(?:\\r)?\\n|\r?\n[ \t]*/g, "\n");
  return text.matchAll(PEM_BLOCK);
}
