/** Says which hosts are validated by DNS-01, and which certificate they share. The module is pure. */
import type { IngressSettings } from "../../../../api/generated/tswarm/v1/ingress.js";
import { CertificateCause, type CertificateProblem } from "../../../../api/generated/tswarm/v1/ingress.js";
import { wildcardOf } from "../../../../model/ingress/access-log.js";
import { HTTP_CERTIFICATE_LABEL, isWildcard } from "../../../../model/ingress/http-routes.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { problemOf } from "./problems.js";

export function isByDns(host: string, { dns }: IngressSettings): boolean {
  return dns?.domains.some((domain) => host === domain || host.endsWith(`.${domain}`)) ?? false;
}

/** Returns the name in a host's certificate from an ACME CA: the wildcard, unless that reaches above the DNS domains. */
export function certifiedName(host: string, settings: IngressSettings): string {
  return settings.dns && isByDns(wildcardOf(host), settings) ? wildcardOf(host) : host;
}

/** Returns why an ACME CA cannot certify a wildcard; undefined for any other host. */
export function wildcardProblem(host: string, settings: IngressSettings): CertificateProblem | undefined {
  if (!isWildcard(host) || isByDns(host, settings)) return undefined;
  return problemOf(
    CertificateCause.CERTIFICATE_DNS_CHALLENGE,
    `the wildcard ${host} needs DNS-01`,
    `add the wildcard's domain with 'tsctl ingress enable --dns-domain', or set ${HTTP_CERTIFICATE_LABEL} to private, secret:NAME or none`,
  );
}

/** Refuses the wildcards for which an ACME CA would give no certificate. @throws StatusError (INVALID_ARGUMENT) */
export function checkWildcards(hosts: readonly string[], settings: IngressSettings): void {
  const [problem] = hosts.flatMap((host) => wildcardProblem(host, settings) ?? []);
  if (problem) throw invalidArgument(`${problem.text}; ${problem.remedy}`);
}
