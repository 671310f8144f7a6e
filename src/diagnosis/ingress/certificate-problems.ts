/** Finds the host names whose HTTPS certificates are missing, not renewed or about to expire. This module is pure. */
import { CertificateCause, type CertificateStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { humanDuration, lifetimeText, timestampMs } from "../../api/time.js";
import { directoryOf, isLetsEncrypt, isPublicName } from "../../model/ingress/acme-directory.js";
import { certificateState, expiresSoon, secretOf } from "../../model/ingress/host-certificate.js";
import { quote } from "../../model/text/shell-quote.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { updateService } from "../next-step.js";
import { distinctSubjects, type NextStep, type Problem } from "../problem.js";
import {
  ENABLE_INGRESS,
  INSPECT_INGRESS,
  joinProblems,
  MAX_ALIKE,
  namedSubject,
  readable,
  serviceSubject,
} from "../wording.js";
import { routesOf, servicesOf } from "./routes.js";

export interface CertificateFault {
  /** It is equal for the hosts that probably have the same cause. */
  readonly likeness: string;
  readonly problem: Problem;
}

/** @returns nothing for a certificate that is in order, or whose order is under way */
export function certificateFault(
  snapshot: ClusterSnapshot,
  certificate: CertificateStatus,
  nowMs: number,
): CertificateFault | undefined {
  const { host, problem, notAfter } = certificate;
  const state = certificateState(certificate, nowMs);
  const secret = secretOf(certificate);
  const isDue = state === "expired" || (state === "valid" && secret !== undefined && expiresSoon(certificate, nowMs));
  if (!problem && !isDue) return undefined;
  const services = servicesOf(routesOf(snapshot).byHost.get(host) ?? []).map(serviceSubject);
  const left = lifetimeText(timestampMs(notAfter) - nowMs);
  const summaries = {
    missing: "it has no certificate",
    expired: "its certificate has expired",
    valid: `its certificate ${problem ? "is not renewed, and " : ""}expires in ${left}`,
  };
  const service = services[0]?.name ?? "SERVICE";
  const replace = updateService(service, "--http-certificate", "secret:NEW");
  const help = problem
    ? { cause: readable(snapshot, causeText(certificate, nowMs)), command: commandOf(snapshot, certificate, service) }
    : secret === undefined
      ? { cause: "the leader is obtaining a new certificate", command: "" }
      : {
          cause: `the certificate comes from secret ${secret}, and is not renewed automatically; put a new certificate in a secret`,
          command: replace,
        };
  return {
    likeness: `${state === "valid" ? "due" : "missing"}/${problem?.cause ?? secret ?? ""}`,
    problem: {
      kind: "certificate",
      key: `ingress/certificate/${host}`,
      severity: state === "valid" ? "warning" : "error",
      subject: namedSubject("host", host),
      affected: services,
      summary: summaries[state],
      ...help,
      sinceMs: state === "expired" ? timestampMs(notAfter) : undefined,
    },
  };
}

/** Returns why a certificate is missing or not renewed, with the remedy; empty when nothing has failed. */
function causeText({ problem, nextAttempt }: CertificateStatus, nowMs: number): string {
  const waitMs = timestampMs(nextAttempt) - nowMs;
  const next = waitMs >= 1000 && `the next attempt is in ${humanDuration(waitMs)}`;
  return [problem?.text, problem?.remedy, next].filter(Boolean).join("; ");
}

/** @returns an empty command where only waiting helps, or where the remedy in the cause is none of tsctl's */
function commandOf(
  { ingress }: ClusterSnapshot,
  { host, source, problem }: CertificateStatus,
  service: string,
): NextStep {
  const settings = ingress?.settings;
  if (!settings) return "";
  const directory = directoryOf(settings);
  switch (problem?.cause) {
    case CertificateCause.CERTIFICATE_NO_ADDRESS:
    case CertificateCause.CERTIFICATE_POINTS_ELSEWHERE:
      return `getent ahosts ${quote(host)}`;
    case CertificateCause.CERTIFICATE_PORT_CLOSED:
      return `curl --head ${quote(`http://${host}/`)}`;
    case CertificateCause.CERTIFICATE_BAD_SECRET:
      return "tsctl secret ls";
    case CertificateCause.CERTIFICATE_NO_PROXY:
      return INSPECT_INGRESS;
    case CertificateCause.CERTIFICATE_CA_UNREACHABLE:
      return `curl ${quote(directory)}`;
    case CertificateCause.CERTIFICATE_REFUSED:
      return isLetsEncrypt(directory) && !isPublicName(host)
        ? updateService(service, "--http-certificate", "private")
        : "";
    case CertificateCause.CERTIFICATE_OTHER:
      return source === "acme" && settings.email === "" ? ENABLE_INGRESS : "";
    default:
      return "";
  }
}

/** Lists the problems of certificates. Many hosts with the same cause are one problem, with the cause and the command of the first. */
export function certificateProblems(
  snapshot: ClusterSnapshot,
  certificates: Iterable<CertificateStatus>,
  nowMs: number,
): readonly Problem[] {
  const faults = [...certificates].flatMap((certificate) => certificateFault(snapshot, certificate, nowMs) ?? []);
  return [...Map.groupBy(faults, ({ likeness }) => likeness)].flatMap(([likeness, alike]) => {
    const problems = alike.map(({ problem }) => problem);
    if (problems.length <= MAX_ALIKE) return problems;
    const services = distinctSubjects(problems.flatMap(({ affected = [] }) => affected));
    const isError = problems[0]!.severity === "error";
    const fault = isError ? "hosts have no valid certificate" : "hosts have certificates that are not renewed";
    const joined = joinProblems(problems, `ingress/certificates/${likeness}`, fault);
    return { ...joined, affected: [...services, ...problems.map(({ subject }) => subject)] };
  });
}
