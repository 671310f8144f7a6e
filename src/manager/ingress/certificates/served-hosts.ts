/** Chooses the certificate that each host is served with. */
import type { CertificateRecord } from "../../../api/generated/tswarm/v1/certificates.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import type { CertificateSource } from "../../../model/http-routes.js";
import type { StoreReader } from "../../../store/tables.js";
import { directoryOf } from "../acme/directory-url.js";
import { ingressSettings } from "../settings.js";
import { opened } from "./obtained.js";
import { ownCertificate } from "./own-certificate.js";
import { CERTIFICATES, PRIVATE } from "./records.js";
import type { ServedCertificate } from "./served-certificate.js";

/** Returns the CA that a source means; undefined when the cluster obtains nothing for it. */
export function authorityOf({ kind }: CertificateSource, directory: string): string | undefined {
  return kind === "acme" ? directory : kind === "private" ? PRIVATE : undefined;
}

/**
 * A host whose source or CA has changed keeps its certificate until it has the new one. An expired certificate is served when there is no other.
 * @param before what was served until now, since the secret that a certificate came from may be gone
 */
export function servedHosts(
  read: StoreReader,
  sources: ReadonlyMap<string, CertificateSource>,
  before: ReadonlyMap<string, ServedCertificate>,
  nowMs: number,
): ReadonlyMap<string, ServedCertificate> {
  const directory = directoryOf(ingressSettings(read));
  const byHost = new Map<string, CertificateRecord[]>();
  for (const record of CERTIFICATES.all(read)) getOrAdd(byHost, record.host, () => []).push(record);
  const served = new Map<string, ServedCertificate>();
  for (const [host, source] of sources) {
    if (source.kind === "none") continue;
    const records = byHost.get(host) ?? [];
    const open = (record: CertificateRecord | undefined) => record?.obtained && opened(read, record.obtained);
    const wanted =
      source.kind === "secret"
        ? ownCertificate(read, source.name, host, nowMs).served
        : open(records.find(({ authority }) => authority === authorityOf(source, directory)));
    const isValid = (one: ServedCertificate | undefined) => one !== undefined && one.notAfterMs > nowMs;
    const chosen = isValid(wanted) ? wanted : [before.get(host), ...newestFirst(records).map(open)].find(isValid);
    const certificate = chosen ?? wanted;
    if (certificate) served.set(host, certificate);
  }
  return served;
}

function newestFirst(records: readonly CertificateRecord[]): readonly CertificateRecord[] {
  return records.toSorted((a, b) => (b.obtained?.obtainedMs ?? 0) - (a.obtained?.obtainedMs ?? 0));
}
