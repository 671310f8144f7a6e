/** Says which ACME directory the cluster uses, and what is known of Let's Encrypt's rules. The module is pure. */
import type { IngressSettings } from "../../api/generated/tswarm/v1/ingress.js";

export const LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory";

/** The names of RFC 2606, RFC 6761, RFC 6762, RFC 8375 and RFC 9476, and those that private networks commonly use. */
const NOT_PUBLIC =
  /(^|\.)(example\.(com|net|org)|example|test|invalid|localhost|local|internal|arpa|alt|localdomain|lan|home|corp|intranet|private)$/;

export function directoryOf({ acmeDirectory }: IngressSettings): string {
  return acmeDirectory || LETS_ENCRYPT;
}

/** Whether the directory is one of Let's Encrypt, be it for production or for staging. */
export function isLetsEncrypt(directory: string): boolean {
  return /^https:\/\/[^/]+\.letsencrypt\.org(:443)?\//i.test(directory);
}

/** Whether a CA that browsers trust can issue a certificate for the name. */
export function isPublicName(host: string): boolean {
  return host.includes(".") && !NOT_PUBLIC.test(host);
}
