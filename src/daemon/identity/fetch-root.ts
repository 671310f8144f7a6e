/** Fetches the root certificate of a cluster for a node that has only a join token. */

import { CAService } from "../../api/generated/docker/swarmkit/v1/ca.js";
import { callAndClose, openChannel } from "../../rpc/client-call.js";
import { rootDigest } from "../../security/pki/join-token.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { grpcTarget, skipVerifyCredentials } from "../../security/transport.js";

/** Thrown when the manager belongs to another cluster than the token. No other manager is asked then. */
export class ForeignClusterError extends Error {
  override readonly name = "ForeignClusterError";
}

/**
 * Fetches the root certificate over an unauthenticated connection, and trusts it by its digest alone.
 * @param address the manager's "HOST:PORT"
 * @param digest the digest in the token, "sha256:…"
 * @returns the root certificate in PEM, exactly as it was hashed
 * @throws ForeignClusterError, or ServiceError when the manager does not answer
 */
export async function fetchRoot(address: string, digest: string, timeoutMs: number): Promise<string> {
  const client = openChannel(grpcTarget(address), skipVerifyCredentials(), true);
  const { certificate } = await callAndClose(client, CAService.getRootCaCertificate, {}, { timeoutMs });
  const found = rootDigest(certificate);
  if (found !== digest) {
    throw new ForeignClusterError(
      `remote CA does not match fingerprint. Expected: ${digest.replace("sha256:", "")}; the manager at ${address} belongs to a different cluster than the token, or its root CA was rotated; to get the current token, run "tsctl join-token worker" or "tsctl join-token manager" on that manager`,
    );
  }
  const pem = certificate.toString("latin1");
  // The digest matches, but the text has to be a valid certificate too.
  parseCertificatePem(pem);
  return pem;
}
