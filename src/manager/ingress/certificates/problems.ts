/** Words what keeps a host from having its certificate. The module is pure. */

import { CertificateCause, type CertificateProblem } from "../../../api/generated/tswarm/v1/ingress.js";
import { oneLine } from "../../../log/one-line.js";

/** When Let's Encrypt has paused a name, its rate limit comes with a link of some 350 characters that ends the pause. */
const MAX_RATE_LIMIT_LENGTH = 900;

export function problemOf(cause: CertificateCause, text: string, remedy = ""): CertificateProblem {
  const maxLength = cause === CertificateCause.CERTIFICATE_RATE_LIMITED ? MAX_RATE_LIMIT_LENGTH : undefined;
  return { cause, text: oneLine(text, maxLength), remedy: oneLine(remedy) };
}
