/** Words what keeps a host from having its certificate. The module is pure. */
import type { CertificateCause, CertificateProblem } from "../../../api/generated/tswarm/v1/ingress.js";
import { clipped } from "../../history/wording.js";

const MAX_TEXT_LENGTH = 400;
const SPACES_AND_CONTROLS = /[\s\p{Cc}\p{Cf}]+/gu;

/** Makes text from a CA, a web server or a certificate safe to store and to print. */
export function oneLine(text: string, length = MAX_TEXT_LENGTH): string {
  return clipped(text.replace(SPACES_AND_CONTROLS, " ").trim(), length);
}

export function problemOf(cause: CertificateCause, text: string, remedy = ""): CertificateProblem {
  return { cause, text: oneLine(text), remedy: oneLine(remedy) };
}
