import type { IngressSettings } from "../../api/generated/tswarm/v1/ingress.js";
import { isLetsEncrypt, LETS_ENCRYPT } from "./acme-directory.js";

const MAX_LENGTH = 254;
/** It has no character that a mailto: URL would have to escape. */
const EMAIL = /^[\w.!$'*+~-]+@[a-z0-9-]+(\.[a-z0-9-]+)+$/i;
/** The example domains of RFC 2606. Let's Encrypt accepts the subdomains of the first three. */
const AT_EXAMPLE_DOMAIN = /@(example\.(com|net|org)|.+\.example)$/i;

export type AcmeContact = Pick<IngressSettings, "email" | "acmeDirectory">;

/** Whether a text can be the contact of an ACME account. */
export function isEmailAddress(text: string): boolean {
  return text.length <= MAX_LENGTH && EMAIL.test(text);
}

/** Says why the CA would open no account. @param stored if this is refused already, it may stay */
export function contactRefusal({ email, acmeDirectory }: AcmeContact, stored?: AcmeContact): string | undefined {
  if (stored?.email === email && contactRefusal(stored)) return undefined;
  const isRefused = isLetsEncrypt(acmeDirectory || LETS_ENCRYPT) && AT_EXAMPLE_DOMAIN.test(email);
  return isRefused ? `Let's Encrypt refuses the example address ${email}` : undefined;
}
