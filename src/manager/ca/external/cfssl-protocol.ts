/**
 * These functions write requests to CFSSL's signing endpoint, and read its answers (CFSSL's doc/api/endpoint_authsign.txt; SwarmKit's
 * ca/external.go). The module is pure.
 */
import { NodeRole } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { CA_NAME, type NameParts, ORGANIZATIONAL_UNIT } from "../../../security/pki/distinguished-name.js";
import type { SigningRequest } from "../cluster-root.js";

/** An external CA refused to sign or could not be reached. The message quotes only the beginning of its response. */
export class AuthorityError extends Error {
  override readonly name = "AuthorityError";
}

/** The profile of the authority's configuration with which it signs the certificates of CAs. */
export const CROSS_SIGN_PROFILE = "CA";
/** How many characters of an external CA's error are quoted: enough for the reason, and short enough for a log line. */
const MAX_QUOTED_LENGTH = 300;

export function leafRequest({ csrPem, nodeId, role }: SigningRequest, clusterId: string): string {
  const unit = ORGANIZATIONAL_UNIT[role];
  return JSON.stringify({
    certificate_request: csrPem,
    subject: { CN: nodeId, names: [{ OU: unit, O: clusterId }] },
    hosts: [unit, nodeId, ...(role === NodeRole.MANAGER ? [CA_NAME] : [])],
  });
}

/**
 * Builds the body of a request to cross-sign a root.
 * @param root the name of the root that the certificate is for
 */
export function crossSignRequest(csrPem: string, root: NameParts): string {
  const { commonName = "", organization, organizationalUnit } = root;
  const names = organization || organizationalUnit ? [{ O: organization, OU: organizationalUnit }] : [];
  return JSON.stringify({
    certificate_request: csrPem,
    subject: { CN: commonName, names },
    profile: CROSS_SIGN_PROFILE,
  });
}

/**
 * Parses a response of CFSSL's signing endpoint.
 * @returns the certificate as PEM
 * @throws AuthorityError
 */
export function readAnswer(status: number, body: string): string {
  const answer = parsed(body);
  const errors = Array.isArray(answer?.errors) ? answer.errors.map(textOfError).filter(Boolean) : [];
  const details = errors.length > 0 ? `: ${errors.join("; ").slice(0, MAX_QUOTED_LENGTH)}` : "";
  if (status !== 200) throw new AuthorityError(`it responded with status ${status}${details}`);
  if (!answer) throw new AuthorityError("its response is not a JSON object");
  if (answer.success !== true) throw new AuthorityError(`it rejected the request${details}`);
  const { certificate } = (answer.result ?? {}) as { readonly certificate?: unknown };
  if (typeof certificate !== "string") throw new AuthorityError("its response contains no certificate");
  return certificate;
}

interface Answer {
  readonly success?: unknown;
  readonly result?: unknown;
  readonly errors?: unknown;
}

function parsed(body: string): Answer | undefined {
  try {
    const value: unknown = JSON.parse(body);
    return typeof value === "object" && value !== null ? (value as Answer) : undefined;
  } catch {
    return undefined;
  }
}

function textOfError(error: unknown): string {
  const { message } = (error ?? {}) as { readonly message?: unknown };
  return typeof message === "string" ? message : "";
}
