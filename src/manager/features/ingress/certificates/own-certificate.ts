/** Reads the certificates that people keep in secrets. */
import { CertificateCause, type CertificateProblem } from "../../../../api/generated/tswarm/v1/ingress.js";
import { utcText } from "../../../../api/time.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { CertificateError } from "../../../../security/pki/certificate-error.js";
import { coversHost, readServerBundle } from "../../../../security/pki/server-bundle.js";
import { BACKDATE_MS } from "../../../../security/pki/sign-certificate.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { problemOf } from "./problems.js";
import { type ServedCertificate, servedOf } from "./served-certificate.js";

export interface OwnCertificate {
  /** It is there also when it has expired: a browser explains that better than a failed handshake. */
  readonly served?: ServedCertificate;
  readonly problem?: CertificateProblem;
}

type Reading = { readonly served: ServedCertificate; readonly names: readonly string[] } | CertificateError;

const MAX_NAMED = 3;
/** The data of a secret never changes, and reading it takes milliseconds. */
const READINGS = new WeakMap<Buffer, Reading>();

/** Checks that a secret can serve these hosts. @returns one line that says what is wrong and what to do; undefined when nothing is */
export function checkOwnCertificate(
  read: StoreReader,
  secretName: string,
  hosts: readonly string[],
  nowMs: number,
): string | undefined {
  for (const host of hosts) {
    const { problem } = ownCertificate(read, secretName, host, nowMs);
    if (problem) return `${problem.text}; ${problem.remedy}`;
  }
  return undefined;
}

/** Like {@link checkOwnCertificate}, whatever the names in the certificate are. */
export function unusableSecret(read: StoreReader, secretName: string, nowMs: number): string | undefined {
  const { problem } = ownCertificate(read, secretName, undefined, nowMs);
  return problem && `${problem.text}; ${problem.remedy}`;
}

/** @param host the name that the certificate has to cover, if any */
export function ownCertificate(
  read: StoreReader,
  secretName: string,
  host: string | undefined,
  nowMs: number,
): OwnCertificate {
  const bad = (text: string, remedy: string) => ({
    problem: problemOf(CertificateCause.CERTIFICATE_BAD_SECRET, `secret ${secretName}${text}`, remedy),
  });
  const data = read.find("secret", "name", nameKey(secretName))[0]?.spec?.data;
  if (!data)
    return bad(" not found", "create the secret from a PEM file with the certificate chain and the private key");
  const reading = getOrAdd(READINGS, data, () => readingOf(data));
  if (reading instanceof CertificateError) {
    const end = reading.message.lastIndexOf(": ");
    return bad(`: ${reading.message.slice(0, end)}`, reading.message.slice(end + 2));
  }
  const { served, names } = reading;
  if (host !== undefined && !coversHost(names, host)) {
    return bad(
      `: the certificate is for ${namesText(names)}, not for ${host}`,
      "use a certificate that covers this name",
    );
  }
  if (served.notAfterMs <= nowMs) {
    const text = `: the certificate expired on ${utcText(served.notAfterMs)}`;
    return { served, ...bad(text, "put a new certificate in a new secret, and name that secret in the route") };
  }
  if (served.notBeforeMs > nowMs + BACKDATE_MS) {
    const text = `: the certificate is not valid before ${utcText(served.notBeforeMs)}`;
    return { served, ...bad(text, "wait until then, or correct the managers' clocks") };
  }
  return { served };
}

function readingOf(data: Buffer): Reading {
  try {
    const bundle = readServerBundle(data);
    return { served: servedOf(bundle), names: bundle.names };
  } catch (error) {
    if (error instanceof CertificateError) return error;
    // OpenSSL reads parts of a certificate only when they are used. One secret must not keep the other hosts from being served.
    return new CertificateError(
      "malformed",
      "the certificate or the key is damaged; create a new secret from the original certificate and key files",
    );
  }
}

function namesText(names: readonly string[]): string {
  if (names.length === 0) return "no host name (subjectAltName)";
  const more = names.length - MAX_NAMED;
  return `${names.slice(0, MAX_NAMED).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
