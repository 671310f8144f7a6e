/** Builds the initial cluster object before there is a Raft log, so that the first manager can issue its own certificate at once. */

import { Cluster } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability, type ClusterSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import type { InitClusterRequest } from "../api/generated/tswarm/v1/node.js";
import { durationOf } from "../api/time.js";
import { DEFAULT_ADDRESS_POOL, DEFAULT_SUBNET_LENGTH, parseRange } from "../model/network/address.js";
import { IPV6_EGRESS_LABEL } from "../model/network/ipv6-egress.js";
import { invalidArgument } from "../rpc/status-error.js";
import type { NodeCertificate } from "../security/node-certificate/node-certificate.js";
import { makeCsr } from "../security/pki/csr.js";
import { issueCertificate } from "../security/pki/issue.js";
import { makeRootCa } from "../security/pki/root-ca.js";
import { BACKDATE_MS } from "../security/pki/sign-certificate.js";
import { newObjectId, type RandomBytes } from "../store/object-id.js";
import { withNewUnlockKey } from "./autolock/cluster-key.js";
import { DEFAULT_NODE_CERTIFICATE_EXPIRY_MS, freshRoot, nodeCertificateExpiryMs } from "./ca/cluster-root.js";
import { readGivenRoot } from "./ca/rotation/desired-root.js";
import { checkClusterSpec } from "./control/cluster-spec.js";
import type { SpecFeatures } from "./control/validation/service-labels.js";

export interface ClusterDefaults {
  readonly heartbeatPeriodMs: number;
  readonly dataPathPort: number;
  readonly electionTicks?: number;
  readonly heartbeatTicks?: number;
}

export interface NewCluster {
  /** The cluster object, which contains the root's key. */
  readonly cluster: Cluster;
  /** The availability of the first node. */
  readonly availability: Availability;
}

export interface NewClusterOptions {
  readonly features: SpecFeatures;
  /** The settings that the user has asked for; the others have their defaults. */
  readonly request?: Partial<InitClusterRequest>;
  readonly defaults: ClusterDefaults;
  readonly random: RandomBytes;
  readonly nowMs: number;
}

/** SwarmKit's default for the number of tasks that a slot keeps. */
const HISTORY_LIMIT = 5;

/**
 * Creates the cluster object, with its root CA and join tokens.
 * @throws StatusError (INVALID_ARGUMENT) for a request that no cluster can begin with
 */
export function newCluster({ request = {}, defaults, random, nowMs, features }: NewClusterOptions): NewCluster {
  const spec = specOf(request.spec, defaults);
  checkClusterSpec(spec, spec, features);
  const given = readGivenRoot(spec.caConfig!, nowMs);
  if (given && given.keyPem === undefined) {
    throw invalidArgument(
      "a new cluster needs the key of its root CA: provide the key too, or rotate to an external CA afterwards",
    );
  }
  const root = given ?? makeRootCa(nowMs);
  const pools = request.defaultAddrPool?.length ? request.defaultAddrPool : [DEFAULT_ADDRESS_POOL];
  for (const pool of pools) {
    if (parseRange(pool)?.family !== 4)
      throw invalidArgument(`invalid default address pool "${pool}": must be an IPv4 subnet`);
  }
  const nothing = Buffer.alloc(0);
  const cluster = Cluster.fromPartial({
    id: newObjectId(random),
    // The root is kept in `rootCa` and nowhere else, and so is its key.
    spec: { ...spec, caConfig: { ...spec.caConfig, signingCaCert: nothing, signingCaKey: nothing } },
    rootCa: freshRoot(root.certificatePem, root.keyPem, spec.caConfig!.forceRotate),
    defaultAddressPool: [...pools],
    subnetSize: request.defaultAddrPoolMaskLength || DEFAULT_SUBNET_LENGTH,
    VXLANUDPPort: request.dataPathPort || defaults.dataPathPort,
  });
  const isLocked = spec.encryptionConfig?.autoLockManagers ?? false;
  return {
    cluster: isLocked ? withNewUnlockKey(cluster, random) : cluster,
    availability: request.availability ?? Availability.ACTIVE,
  };
}

/** Issues the certificate of the first manager, because there is no other manager to issue it. */
export function firstManagerCertificate({ cluster }: NewCluster, nodeId: string, nowMs: number): NodeCertificate {
  return firstCertificate(cluster, nodeId, NodeRole.MANAGER, nowMs);
}

/** Issues a certificate with the key of a cluster's root, while no manager runs. */
export function firstCertificate(cluster: Cluster, nodeId: string, role: NodeRole, nowMs: number): NodeCertificate {
  const { caCert, caKey } = cluster.rootCa!;
  const rootPem = caCert.toString();
  const { csrPem, keyPem } = makeCsr();
  const certificatePem = issueCertificate({
    ca: { certificatePem: rootPem, keyPem: caKey.toString() },
    csr: csrPem,
    nodeId,
    role,
    clusterId: cluster.id,
    notBeforeMs: nowMs - BACKDATE_MS,
    notAfterMs: nowMs + nodeCertificateExpiryMs(cluster.spec?.caConfig),
  });
  return { certificatePem, keyPem, rootPem };
}

function specOf(asked: ClusterSpec | undefined, defaults: ClusterDefaults): ClusterSpec {
  const { heartbeatPeriodMs, electionTicks = 10, heartbeatTicks = 1 } = defaults;
  const raft = {
    snapshotInterval: 10_000,
    keepOldSnapshots: 0,
    logEntriesForSlowFollowers: 500,
    heartbeatTick: heartbeatTicks,
    electionTick: electionTicks,
  };
  const labels = { [IPV6_EGRESS_LABEL]: "true", ...asked?.annotations?.labels };
  const spec = Cluster.fromPartial({
    spec: {
      ...asked,
      annotations: { ...asked?.annotations, name: "default", labels },
      orchestration: asked?.orchestration ?? { taskHistoryRetentionLimit: HISTORY_LIMIT },
      dispatcher: { heartbeatPeriod: asked?.dispatcher?.heartbeatPeriod ?? durationOf(heartbeatPeriodMs) },
      raft: asked?.raft ?? raft,
      caConfig: {
        ...asked?.caConfig,
        nodeCertExpiry: asked?.caConfig?.nodeCertExpiry ?? durationOf(DEFAULT_NODE_CERTIFICATE_EXPIRY_MS),
      },
      encryptionConfig: asked?.encryptionConfig ?? { autoLockManagers: false },
      taskDefaults: asked?.taskDefaults ?? {},
    },
  }).spec;
  return spec!;
}
