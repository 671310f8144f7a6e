/** Words what keeps a host from having its certificate. The module is pure. */

import type { CertificateCause, CertificateProblem } from "../../../api/generated/tswarm/v1/ingress.js";
import { oneLine } from "../../../log/one-line.js";

export function problemOf(cause: CertificateCause, text: string, remedy = ""): CertificateProblem {
  return { cause, text: oneLine(text), remedy: oneLine(remedy) };
}
