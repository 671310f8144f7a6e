/** Explains the errors of a CA. The module is pure. */
import { CertificateCause as Cause, type CertificateProblem } from "../../../../api/generated/tswarm/v1/ingress.js";
import type { NoAnswerError } from "../../../../http/timed-request.js";
import { HTTP_CERTIFICATE_LABEL } from "../../../../model/ingress/http-routes.js";
import type { AcmeError, ChallengeType } from "../acme/answers.js";
import { problemOf } from "./problems.js";

type Explanation = readonly [cause: Cause, remedy: string];

/** The type of the error for a certificate whose validity has not begun. */
export const EARLY = "early";

const OTHER_SOURCE = `set the label ${HTTP_CERTIFICATE_LABEL} to private or secret:NAME`;
const ELSEWHERE: Explanation = [
  Cause.CERTIFICATE_POINTS_ELSEWHERE,
  "point the name's public A and AAAA records at proxy nodes, or let the CDN in front of them pass /.well-known/acme-challenge/ on",
];
const NO_TXT: Explanation = [
  Cause.CERTIFICATE_DNS_CHALLENGE,
  "check that the domain uses the DNS provider's name servers; the next attempt waits longer for the TXT record",
];
const BAD_CONTACT: Explanation = [Cause.CERTIFICATE_REFUSED, "give another address: 'tsctl ingress enable --email'"];

/** By the types of RFC 8555 section 6.7. */
const VALIDATIONS: ReadonlyMap<string, Explanation> = new Map([
  ["dns", [Cause.CERTIFICATE_NO_ADDRESS, "give the name an A or AAAA record in the DNS that the CA sees"]],
  ["connection", [Cause.CERTIFICATE_PORT_CLOSED, "open port 80 to the CA at every address of the host name"]],
  ["unauthorized", ELSEWHERE],
  ["incorrectResponse", ELSEWHERE],
  ["tls", ELSEWHERE],
  // step-ca says so of a wrong answer.
  ["rejectedIdentifier", ELSEWHERE],
]);
const REFUSALS: ReadonlyMap<string, Explanation> = new Map([
  ["caa", [Cause.CERTIFICATE_REFUSED, "allow this CA in the domain's CAA record"]],
  ["rejectedIdentifier", [Cause.CERTIFICATE_REFUSED, `use another name, or ${OTHER_SOURCE}`]],
  ["invalidContact", BAD_CONTACT],
  ["unsupportedContact", BAD_CONTACT],
]);

export function refusalProblem(error: AcmeError, challengeType?: ChallengeType): CertificateProblem {
  const { message, facts, isTemporary } = error;
  const { type = "", status, isValidation } = facts;
  // Let's Encrypt sheds load with the status 503 and the type of a rate limit.
  if (status === 429 || (type === "rateLimited" && status !== 503)) {
    return problemOf(Cause.CERTIFICATE_RATE_LIMITED, `the CA's rate limit is reached: ${message}`);
  }
  if (type === "externalAccountRequired") {
    const text = "the CA needs an external account binding (EAB), which tswarm does not support";
    return problemOf(Cause.CERTIFICATE_REFUSED, text, `choose another CA with --acme-directory, or ${OTHER_SOURCE}`);
  }
  if (type === EARLY) return problemOf(Cause.CERTIFICATE_OTHER, message, "correct the managers' clocks");
  if (isTemporary) return problemOf(Cause.CERTIFICATE_CA_UNREACHABLE, `the CA is not available: ${message}`);
  if (type === "") {
    const remedy = "check the URL that was set with 'tsctl ingress enable --acme-directory'";
    return problemOf(Cause.CERTIFICATE_OTHER, `the CA cannot be used: ${message}`, remedy);
  }
  const ofValidation = isValidation ? VALIDATIONS.get(type) : undefined;
  const known = ofValidation && challengeType === "dns-01" ? NO_TXT : (ofValidation ?? REFUSALS.get(type));
  const [cause, remedy] = known ?? [Cause.CERTIFICATE_REFUSED, `correct that, or ${OTHER_SOURCE}`];
  return problemOf(cause, `the CA ${isValidation ? "cannot validate the name" : "refuses"}: ${message}`, remedy);
}

export function unreachableProblem({ message, code }: NoAnswerError, directory: string): CertificateProblem {
  const { host } = new URL(directory);
  const cause = Cause.CERTIFICATE_CA_UNREACHABLE;
  if (!/CERT|SIGNATURE|INVALID_CA/.test(code)) {
    return problemOf(
      cause,
      `the CA at ${host} cannot be reached: ${message}`,
      "allow every manager to connect to the CA",
    );
  }
  const remedy = /ALTNAME|EXPIRED|NOT_YET/.test(code)
    ? "check the directory's URL, the CA's own certificate and the managers' clocks"
    : "add the CA's root certificate with 'tsctl ingress enable --acme-roots FILE'";
  return problemOf(cause, `the CA at ${host} is not trusted: ${message}`, remedy);
}
