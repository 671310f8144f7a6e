/** The client certificate service is tswarm.v1.ClientCertificates, which runs on the leader. */

import {
  ClientCertificatesService,
  type IssueClientCertificateRequest,
  type IssueClientCertificateResponse,
  type IssueLimitedCertificateRequest,
} from "../../api/generated/tswarm/v1/client.js";
import { durationMs, timestampOf } from "../../api/time.js";
import {
  type ClientLimit,
  clientCertificates,
  clientLabel,
  isClientName,
  withoutClient,
} from "../../model/labels/client-labels.js";
import { alreadyExists, failedPrecondition, invalidArgument } from "../../rpc/status-error.js";
import { CsrError } from "../../security/pki/csr.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import type { Cause } from "../../store/cause.js";
import { newObjectId } from "../../store/object-id.js";
import { trustedRoots } from "../ca/cluster-root.js";
import type { ClusterSigner } from "../ca/cluster-signer.js";
import { orInvalid } from "../calls/refusals.js";
import { unaryService } from "../calls/unary-service.js";
import type { Dependencies } from "../dependencies.js";

export interface ClientCertificateOptions extends Dependencies<"store" | "clock" | "random" | "causeOf" | "log"> {
  readonly signer: Pick<ClusterSigner, "signClient">;
}

/** Client certificates have the same default lifetime as node certificates. */
const DEFAULT_EXPIRY_MS = 90 * 86_400_000;
/** A certificate with a shorter lifetime would expire before it could be copied to the client and used. */
const MIN_EXPIRY_MS = 60_000;
/** The number is limited because each certificate is a label of the cluster, and every answer about the cluster contains them all. */
const MAX_CLIENTS = 1000;
const MAX_SERVICES = 32;

export function clientCertificateService(options: ClientCertificateOptions) {
  return unaryService(ClientCertificatesService, options, {
    issue: (request, cause) => issued(options, request, cause),
    issueLimited: (request, cause) => issued(options, { ...request, readOnly: true }, cause, limitOf(request)),
  });
}

function limitOf({ services, stack }: IssueLimitedCertificateRequest): ClientLimit {
  if ((stack === "") === (services.length === 0)) throw invalidArgument("name either services or a stack");
  if (services.length > MAX_SERVICES)
    throw invalidArgument(
      `a client certificate can be limited to at most ${MAX_SERVICES} services; name fewer services, or limit the certificate to their stack`,
    );
  const names = stack === "" ? [...new Set(services)] : [stack];
  const wrong = names.find((name) => !isClientName(name));
  if (wrong !== undefined) throw invalidArgument(`"${wrong.slice(0, 100)}" is not the name of a service or a stack`);
  return { kind: stack === "" ? "service" : "stack", names };
}

async function issued(
  { store, clock, random, signer }: ClientCertificateOptions,
  { name, csr, readOnly, expiry }: IssueClientCertificateRequest,
  cause: Cause | undefined,
  limit?: ClientLimit,
): Promise<IssueClientCertificateResponse> {
  const expiryMs = durationMs(expiry, DEFAULT_EXPIRY_MS);
  if (!isClientName(name)) throw invalidArgument(`"${name.slice(0, 100)}" is invalid: use letters, digits and .-_`);
  if (expiryMs < MIN_EXPIRY_MS) throw invalidArgument("a client certificate must be valid for at least a minute");
  const clientId = newObjectId(random);
  return store.update((tx) => {
    const cluster = tx.all("cluster")[0]!;
    const { spec } = cluster;
    const labels = spec?.annotations?.labels ?? {};
    // The names of expired certificates can be used again.
    const known = clientCertificates(labels);
    const expired = known.filter(({ expiresMs }) => expiresMs <= clock.now());
    const current = expired.reduce((all, client) => withoutClient(all, client.name), { ...labels });
    if (known.some((client) => client.name === name && !expired.includes(client))) {
      throw alreadyExists(
        `${name} already has a client certificate; to replace the certificate, first revoke it with --revoke`,
      );
    }
    if (known.length - expired.length >= MAX_CLIENTS) {
      throw failedPrecondition(
        `limit of ${MAX_CLIENTS} client certificates reached; remove some certificates with --revoke`,
      );
    }
    const chain = signed(
      signer,
      cluster,
      { csr, clientId, isReadOnly: readOnly, isLimited: limit !== undefined },
      expiryMs,
    );
    const { notAfterMs: expiresMs } = parseCertificatePem(chain);
    const [label, value] = clientLabel({
      name,
      id: clientId,
      isReadOnly: readOnly,
      ...(limit && { limit }),
      expiresMs,
    });
    const annotations = { name: "", indices: [], ...spec?.annotations, labels: { ...current, [label]: value } };
    tx.update("cluster", { ...cluster, spec: { ...spec!, annotations } });
    return {
      certificate: Buffer.from(chain),
      roots: Buffer.from(trustedRoots(cluster.rootCa!)),
      expiresAt: timestampOf(expiresMs),
    };
  }, cause);
}

function signed(
  signer: ClientCertificateOptions["signer"],
  ...request: Parameters<ClusterSigner["signClient"]>
): string {
  const chain = orInvalid(CsrError, () => signer.signClient(...request));
  if (chain !== undefined) return chain;
  throw failedPrecondition(
    "client certificates are not available; the root key is held by an external CA, which signs only node certificates",
  );
}
