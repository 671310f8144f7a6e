/** Reads a web server's chain and private key from one text, in the forms in which people save them. No message quotes the text. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { CertificateError } from "./certificate-error.js";
import { OID } from "./der.js";
import { decodePem, encodePem, type PemBlock, PemError } from "./pem.js";
import { AlgorithmError, algorithmOf, readPublicKey } from "./signature-algorithm.js";

export interface ServerBundle {
  /** The key's certificate and then its issuers, without the root. It is encoded anew, so it has nothing else of the text. */
  readonly chainPem: string;
  /** The private key in PKCS #8. */
  readonly keyPem: string;
  /** The host names and wildcards, in lower case. */
  readonly names: readonly string[];
  /** The issuer's organization and common name. */
  readonly issuer: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

const MAX_CERTIFICATES = 16;
/** A chain of three with an RSA key of 4096 bits has 10 KiB; the rest is for hundreds of names. */
const MAX_BUNDLE_BYTES = 32 * 1024;
const DER_SEQUENCE = 0x30;
const LONG_LENGTHS: readonly (number | undefined)[] = [0x80, 0x81, 0x82];
const UTF16_MARK = Buffer.from([0xff, 0xfe]);

/** @throws CertificateError, whose message says what is wrong and what to do */
export function readServerBundle(data: Buffer): ServerBundle {
  const blocks = blocksOf(data);
  const certificates = certificatesOf(blocks);
  const key = keyOf(blocks);
  const leaf = longestLived(certificates.filter((one) => one.checkPrivateKey(key)));
  if (!leaf) {
    throw new CertificateError(
      "key-mismatch",
      "the private key belongs to none of the certificates: add the right key",
    );
  }
  checkAlgorithm(() => readPublicKey(leaf.publicKey.export({ type: "spki", format: "der" })));
  if (leaf.keyUsage && !leaf.keyUsage.some((use) => use === OID.serverAuth || use === OID.anyExtendedKeyUsage)) {
    throw new CertificateError(
      "wrong-purpose",
      "the certificate is not for servers: get a certificate with the usage serverAuth",
    );
  }
  const chainPem = chainOf(leaf, certificates)
    .map(({ raw }) => encodePem("CERTIFICATE", raw))
    .join("");
  const keyPem = key.export({ type: "pkcs8", format: "pem" }).toString();
  checkLoadable(chainPem, keyPem);
  return {
    chainPem,
    keyPem,
    names: namesOf(leaf),
    issuer: issuerOf(leaf),
    notBeforeMs: Date.parse(leaf.validFrom),
    notAfterMs: Date.parse(leaf.validTo),
  };
}

/** Whether a certificate with these names is valid for a host. A wildcard stands for one label, and only the same wildcard covers it. */
export function coversHost(names: readonly string[], host: string): boolean {
  return names.includes(host) || (host.includes(".") && names.includes(host.replace(/^[^.]+/, "*")));
}

function blocksOf(data: Buffer): readonly PemBlock[] {
  if (data[0] === DER_SEQUENCE && LONG_LENGTHS.includes(data[1])) {
    throw new CertificateError("malformed", "it is binary (DER or PKCS #12): convert it to PEM with openssl");
  }
  // Windows PowerShell writes UTF-16.
  const text = data.toString(data.subarray(0, 2).equals(UTF16_MARK) ? "utf16le" : "utf8");
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED/.test(text)) {
    throw new CertificateError("malformed", "the private key is encrypted: decrypt it with 'openssl pkey'");
  }
  try {
    // Files that were joined may lack their last line break, and each may begin with a byte order mark.
    return decodePem(text.replace(/-----(?:BEGIN|END) [A-Z0-9 ]{1,40}-----/g, "\n$&\n"));
  } catch (error) {
    if (!(error instanceof PemError)) throw error;
    throw new CertificateError("malformed", `${error.message}: copy the chain and the key again`);
  }
}

function certificatesOf(blocks: readonly PemBlock[]): readonly X509Certificate[] {
  const found = blocks.filter(({ label }) => label === "CERTIFICATE");
  if (found.length === 0) {
    throw new CertificateError("missing", "it has no certificate in PEM: join the chain and the key in one file");
  }
  if (found.length > MAX_CERTIFICATES) {
    throw new CertificateError("too-many", `it has ${found.length} certificates: keep only the server's own chain`);
  }
  return found.map(({ der }, index) => {
    try {
      return new X509Certificate(der);
    } catch {
      throw new CertificateError("malformed", `certificate ${index + 1} is damaged: copy it again`);
    }
  });
}

function keyOf(blocks: readonly PemBlock[]): KeyObject {
  const [block, ...others] = blocks.filter(({ label }) => label.endsWith("PRIVATE KEY"));
  if (!block) throw new CertificateError("missing", "it has no private key: join the chain and the key in one file");
  if (others.some(({ der }) => !der.equals(block.der))) {
    throw new CertificateError("too-many", "it has several private keys: keep only the certificate's key");
  }
  let key: KeyObject;
  try {
    key = createPrivateKey(encodePem(block.label, block.der));
  } catch {
    throw new CertificateError("malformed", "the private key cannot be read: give it as PKCS #8, PKCS #1 or SEC 1");
  }
  checkAlgorithm(() => algorithmOf(key));
  return key;
}

function checkAlgorithm(check: () => unknown): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof AlgorithmError)) throw error;
    throw new CertificateError("unsupported-algorithm", `${error.message}: get a certificate for a supported key`);
  }
}

function longestLived(certificates: readonly X509Certificate[]): X509Certificate | undefined {
  return certificates.toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo))[0];
}

/** Clients have the root already, and an old one may be signed in a way that OpenSSL refuses, so it is left out. */
function chainOf(leaf: X509Certificate, all: readonly X509Certificate[]): readonly X509Certificate[] {
  const chain = [leaf];
  for (;;) {
    const last = chain.at(-1)!;
    const unused = all.filter((one) => one.subject !== one.issuer && !chain.some(({ raw }) => raw.equals(one.raw)));
    const issuer = longestLived(unused.filter((one) => last.checkIssued(one)));
    if (!issuer) return chain;
    chain.push(issuer);
  }
}

/** Loads the pair as HAProxy will, at the security level of Debian's and Ubuntu's OpenSSL. */
function checkLoadable(chainPem: string, keyPem: string): void {
  const bytes = chainPem.length + keyPem.length;
  if (bytes > MAX_BUNDLE_BYTES) {
    const remedy = "get a certificate with fewer names or a smaller key";
    throw new CertificateError("too-many", `chain and key have ${bytes} bytes, over ${MAX_BUNDLE_BYTES}: ${remedy}`);
  }
  try {
    createSecureContext({ cert: chainPem, key: keyPem, ciphers: "DEFAULT:@SECLEVEL=2" });
  } catch (error) {
    const { reason = "no reason" } = error as { readonly reason?: string };
    const remedy = "get one with SHA-256 signatures and RSA keys of at least 2048 bits";
    throw new CertificateError("unsupported-algorithm", `OpenSSL refuses the chain (${reason}): ${remedy}`);
  }
}

/** Node.js quotes a name with unusual characters and escapes its commas, so no name can pass for several. */
function namesOf({ subjectAltName = "" }: X509Certificate): readonly string[] {
  return subjectAltName.split(", ").flatMap((entry) => /^DNS:([\w*.-]+)$/.exec(entry)?.[1]?.toLowerCase() ?? []);
}

function issuerOf({ issuer = "" }: X509Certificate): string {
  const [organization = "", name = ""] = [/^O=(.*)$/m, /^CN=(.*)$/m].map((part) =>
    part.exec(issuer)?.[1]?.replace(/\\([,+"<>;])/g, "$1"),
  );
  return name.includes(organization) ? name : `${organization} ${name}`.trim();
}
