/** Words what keeps a host from having its certificate. The module is pure. */

import { CertificateCause, type CertificateProblem } from "../../../../api/generated/tswarm/v1/ingress.js";
import { oneLine } from "../../../../log/one-line.js";

/** When Let's Encrypt has paused a name, its rate limit comes with a link of some 350 characters that ends the pause. */
const MAX_RATE_LIMIT_LENGTH = 900;
/** A remedy may name some nodes, and end with a command that must stay whole. */
const MAX_REMEDY_LENGTH = 900;

export function problemOf(cause: CertificateCause, text: string, remedy = ""): CertificateProblem {
  const maxLength = cause === CertificateCause.CERTIFICATE_RATE_LIMITED ? MAX_RATE_LIMIT_LENGTH : undefined;
  return { cause, text: oneLine(text, maxLength), remedy: oneLine(remedy, MAX_REMEDY_LENGTH) };
}

/** Names the certificate that a host has kept from its earlier source. Browsers may not trust it, as with the private CA or a staging CA. */
export function withEarlierIssuer(problem: CertificateProblem, issuer: string): CertificateProblem {
  return {
    ...problem,
    text: `it still has a certificate from ${issuer || "its earlier source"}, because ${problem.text}`,
  };
}
