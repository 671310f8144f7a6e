/** Checks certificates, and turns them into the entries of HAProxy's certificate list. */

import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { oneLine } from "../../../log/one-line.js";
import { isWildcard } from "../../../model/ingress/http-routes.js";
import { decodePem, encodePem } from "../../../security/pki/pem.js";
import { invalid, isHost } from "./values.js";

export type CheckedCertificate = { readonly pem: string; readonly isRsa: boolean } | { readonly refusal: string };

export interface CertificateEntry {
  readonly id: string;
  /** The names for which it is served, in the syntax of a crt-list. */
  readonly filter: string;
  readonly pem: string;
}

export interface CertificateEntries {
  /** By the name of the file. Each host has a file of its own, named after its contents, so that entries are compared by name and never changed. */
  readonly entries: ReadonlyMap<string, CertificateEntry>;
  readonly refusals: readonly string[];
}

/** Keeps a line of the list within HAProxy's buffer. */
const MAX_EXCLUSIONS = 50;

/** One file that HAProxy cannot load would keep it from starting, so each is first loaded here, at the security level of Debian and Ubuntu. */
export function checkCertificate(bytes: Uint8Array): CheckedCertificate {
  try {
    const blocks = decodePem(Buffer.from(bytes).toString("latin1"));
    const encode = (label: RegExp): string[] =>
      blocks.filter((block) => label.test(block.label)).map((block) => encodePem(block.label, block.der));
    const cert = encode(/^CERTIFICATE$/).join("");
    const [key] = encode(/^(?:RSA |EC )?PRIVATE KEY$/);
    if (cert === "" || key === undefined)
      return { refusal: "the data must contain both a certificate and an unencrypted private key in PEM" };
    const privateKey = createPrivateKey(key);
    if (!new X509Certificate(cert).checkPrivateKey(privateKey))
      return { refusal: "its key belongs to another certificate" };
    createSecureContext({ cert, key, ciphers: "DEFAULT:@SECLEVEL=2" });
    return { pem: cert + key, isRsa: privateKey.asymmetricKeyType === "rsa" };
  } catch (error) {
    return { refusal: oneLine((error as Error).message) };
  }
}

/** @param hosts the id of each host's certificate */
export function certificateEntries(
  hosts: ReadonlyMap<string, string>,
  checked: ReadonlyMap<string, CheckedCertificate>,
): CertificateEntries {
  const refusals: string[] = [];
  const usable: { host: string; id: string; pem: string; isRsa: boolean }[] = [];
  for (const [host, id] of hosts) {
    const certificate = checked.get(id) ?? { refusal: "it has not arrived" };
    if (!isHost(host)) refusals.push(invalid("the host", host));
    else if ("refusal" in certificate) refusals.push(`the certificate of ${host} is left out: ${certificate.refusal}`);
    else usable.push({ host, id, ...certificate });
  }
  const rsaHosts = usable.filter(({ host, isRsa }) => isRsa && !isWildcard(host)).map(({ host }) => host);
  const entries = new Map<string, CertificateEntry>();
  for (const { host, id, pem, isRsa } of usable) {
    // HAProxy prefers a wildcard's ECDSA certificate to the RSA certificate of the very name, unless that name is excluded.
    const excluded = isWildcard(host) && !isRsa ? rsaHosts.filter((name) => name.replace(/^[^.]+/, "*") === host) : [];
    const filter = [host, ...excluded.sort().slice(0, MAX_EXCLUSIONS)].join(" !");
    const name = createHash("sha256").update(`${filter}\n${id}`).digest("hex").slice(0, 32);
    entries.set(`${name}.pem`, { id, filter, pem });
  }
  return { entries, refusals };
}
