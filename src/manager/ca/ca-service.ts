/** The CA service runs on every manager. It serves the root certificate to anybody, and the unlock key to authorized callers. */

import {
  CAService,
  type GetRootCACertificateRequest,
  type GetRootCACertificateResponse,
  type GetUnlockKeyRequest,
  type GetUnlockKeyResponse,
} from "../../api/generated/docker/swarmkit/v1/ca.js";
import type { Log } from "../../log/log.js";
import { partialService } from "../../rpc/partial-service.js";
import { unary } from "../../rpc/server-call.js";
import { failedPrecondition, notFound } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";
import { unlockKeyOf } from "../autolock/cluster-key.js";

/** Creates the gRPC service. The unlock key is sent as bytes, and is written SWMKEY-1-… as text. It is empty while autolock is off. */
export function caService(store: Store, log: Log) {
  const getRootCaCertificate = unary((_request: GetRootCACertificateRequest): GetRootCACertificateResponse => {
    const [cluster] = store.view((read) => read.all("cluster"));
    if (!cluster?.rootCa) throw failedPrecondition("the cluster has no certificate authority yet");
    // Only the current root is returned, even during a root rotation, because join tokens contain the digest of this text.
    return { certificate: cluster.rootCa.caCert };
  }, log);
  const getUnlockKey = unary((_request: GetUnlockKeyRequest): GetUnlockKeyResponse => {
    const [cluster] = store.view((read) => read.all("cluster"));
    if (!cluster) throw notFound("the cluster is not initialized yet");
    return { unlockKey: unlockKeyOf(cluster)?.key ?? Buffer.alloc(0), version: cluster.meta?.version };
  }, log);
  return partialService(CAService, { getRootCaCertificate, getUnlockKey }, log);
}
