/** Extracts the subject and the public key of a root certificate in DER, as the API returns them (RFC 5280). */
import { X509Certificate } from "node:crypto";

export interface Issuer {
  readonly subject: Buffer;
  readonly publicKey: Buffer;
}

interface Element {
  readonly tag: number;
  readonly whole: Buffer;
  readonly content: Buffer;
}

/** The DER tag of a SEQUENCE (X.690). */
const SEQUENCE = 0x30;
/** The tag of the optional version field of a TBSCertificate (RFC 5280, section 4.1). */
const VERSION = 0xa0;
/** The serial number and the signature algorithm precede the issuer. */
const FIELDS_BEFORE_ISSUER = 2;

/** Returns the issuer name and the public key of a root certificate in PEM. @returns undefined where there is no readable certificate */
export function issuerOf(pem: Buffer): Issuer | undefined {
  try {
    const certificate = new X509Certificate(pem);
    const fields = elements(elements(elements(certificate.raw)[0]!.content)[0]!.content);
    const numbered = fields[0]?.tag === VERSION ? fields.slice(1) : fields;
    const subject = numbered[FIELDS_BEFORE_ISSUER];
    if (subject?.tag !== SEQUENCE) return undefined;
    return { subject: subject.whole, publicKey: certificate.publicKey.export({ type: "spki", format: "der" }) };
  } catch {
    return undefined;
  }
}

/** Splits bytes into the DER elements that they consist of. Certificates have been checked by the parser of Node before. */
function elements(bytes: Buffer): Element[] {
  const found: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const short = bytes[at + 1]!;
    const extra = short < 0x80 ? 0 : short & 0x7f;
    const length = extra === 0 ? short : bytes.readUIntBE(at + 2, extra);
    const start = at + 2 + extra;
    const end = start + length;
    found.push({ tag: bytes[at]!, whole: bytes.subarray(at, end), content: bytes.subarray(start, end) });
    at = end;
  }
  return found;
}
