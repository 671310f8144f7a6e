import type {
  GetClusterRequest,
  GetClusterResponse,
  GetExtensionRequest,
  GetExtensionResponse,
  KeyRotation,
  ListClustersRequest,
  ListClustersResponse,
  UpdateClusterRequest,
  UpdateClusterResponse,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { RootCA } from "../../api/generated/docker/swarmkit/v1/types.js";
import { withKeptEncryption } from "../../model/encryption/public-traffic.js";
import { withKeptInternalDns } from "../../model/network/internal-dns.js";
import { withKeptEgress } from "../../model/network/ipv6-egress.js";
import { withKeptGracePeriod } from "../../model/nodes/certificate-grace.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { versionOf } from "../../store/change.js";
import { StoreError } from "../../store/errors.js";
import type { RandomBytes } from "../../store/object-id.js";
import type { StoreReader } from "../../store/tables.js";
import { unlockKeyOf, withNewUnlockKey, withoutUnlockKey } from "../autolock/cluster-key.js";
import { freshTokens } from "../ca/cluster-root.js";
import { withoutExpired } from "../ca/removed-nodes.js";
import { desiredRoot } from "../ca/rotation/desired-root.js";
import { tryChangedSigners } from "../ca/rotation/root-trial.js";
import { existing } from "../calls/refusals.js";
import { checkClusterSpec } from "./cluster-spec.js";
import { atVersion, type ControlContext, controlMethods, type Methods } from "./context.js";
import { fitsFilters, namedBySpec } from "./filter.js";
import { checkId } from "./validation/name.js";

export function clusterMethods(context: ControlContext): Methods {
  return controlMethods(context, { getCluster, listClusters, getExtension }, { updateCluster });
}

function getCluster({ store }: ControlContext, { clusterId }: GetClusterRequest): GetClusterResponse {
  return { cluster: withoutKeys(store.view((read) => existing(read, "cluster", checkId("cluster", clusterId)))) };
}

/** The extensions are the kinds of the features' records. Clients read from them since when the cluster has had a feature. */
function getExtension({ store }: ControlContext, { extensionId }: GetExtensionRequest): GetExtensionResponse {
  return { extension: store.view((read) => existing(read, "extension", checkId("extension", extensionId))) };
}

function listClusters({ store }: ControlContext, { filters }: ListClustersRequest): ListClustersResponse {
  const clusters = store.view((read) => read.all("cluster"));
  return { clusters: clusters.filter((one) => fitsFilters(filters, namedBySpec(one))).map(withoutKeys) };
}

async function updateCluster(
  context: ControlContext,
  { clusterId, clusterVersion, spec, rotation }: UpdateClusterRequest,
): Promise<UpdateClusterResponse> {
  const { store, clock, random, cause } = context;
  checkId("cluster", clusterId);
  if (!spec) throw invalidArgument("invalid argument: cluster spec is missing");
  const before = store.view((read) => existing(read, "cluster", clusterId));
  store.view((read) => checkClusterUpdate(context, spec, read));
  const rootCa = await rootFor(context, atVersion(before, clusterVersion), before, spec);
  await store.update((tx) => {
    const cluster = existing(tx, "cluster", clusterId);
    // The update applies to the version that the client has seen, and so does the decision about the root above.
    const updated = withoutExpired(atVersion(cluster, clusterVersion), clock.now());
    const keepers = [withKeptEgress, withKeptInternalDns, withKeptGracePeriod, withKeptEncryption];
    const stored = keepers.reduce((next, withKept) => withKept(next, cluster.spec), withoutRoot(spec));
    const rooted = { ...updated, rootCa: withTokens(rootCa, rotation), spec: stored };
    tx.update("cluster", withUnlockKey(rooted, cluster, rotation, random));
  }, cause);
  const cluster = store.view((read) => read.get("cluster", clusterId));
  return { cluster: cluster && withoutKeys(cluster) };
}

/**
 * Derives the wanted root.
 * @param seen the cluster with the version that the client has seen
 * @throws StoreError out-of-sequence before anybody is asked to sign anything
 */
async function rootFor(
  context: ControlContext,
  seen: Cluster,
  cluster: Cluster,
  spec: ClusterSpec,
): Promise<RootCA | undefined> {
  if (versionOf(seen) !== versionOf(cluster)) throw new StoreError("out-of-sequence", "cluster", cluster.id);
  return triedRoot(context, cluster, spec);
}

/** Derives the wanted root, and tries what is new of it in handshakes. @throws StatusError */
export async function triedRoot(
  context: ControlContext,
  cluster: Cluster,
  spec: ClusterSpec,
): Promise<RootCA | undefined> {
  const { clock, authorities, log } = context;
  if (!spec.caConfig || !cluster.rootCa) return cluster.rootCa;
  const rootCa = await desiredRoot({ cluster, config: spec.caConfig, nowMs: clock.now(), authorities, log });
  await tryChangedSigners(context, cluster, { ...cluster, rootCa, spec });
  return rootCa;
}

function withTokens(rootCa: RootCA | undefined, rotation: KeyRotation | undefined): RootCA | undefined {
  if (!rootCa || !(rotation?.workerJoinToken || rotation?.managerJoinToken)) return rootCa;
  const fresh = freshTokens(rootCa.caCert.toString());
  const { worker, manager } = rootCa.joinTokens ?? fresh;
  return {
    ...rootCa,
    joinTokens: {
      worker: rotation.workerJoinToken ? fresh.worker : worker,
      manager: rotation.managerJoinToken ? fresh.manager : manager,
    },
  };
}

function withUnlockKey(
  updated: Cluster,
  before: Cluster,
  rotation: KeyRotation | undefined,
  random: RandomBytes,
): Cluster {
  if (!updated.spec?.encryptionConfig?.autoLockManagers) return withoutUnlockKey(updated);
  const needsKey = rotation?.managerUnlockKey || unlockKeyOf(before) === undefined;
  return needsKey ? withNewUnlockKey(updated, random) : updated;
}

/**
 * Removes the root from the settings, because it has its own place in the cluster. If it stayed there, every later change of another setting would
 * request it again.
 */
function withoutRoot(spec: ClusterSpec): ClusterSpec {
  const none = Buffer.alloc(0);
  return { ...spec, caConfig: spec.caConfig && { ...spec.caConfig, signingCaCert: none, signingCaKey: none } };
}

/** Removes all keys, which never leave the managers. */
function withoutKeys(cluster: Cluster): Cluster {
  const none = Buffer.alloc(0);
  const { rootCa, spec } = cluster;
  const rootRotation = rootCa?.rootRotation && { ...rootCa.rootRotation, caKey: none };
  return {
    ...cluster,
    unlockKeys: [],
    networkBootstrapKeys: [],
    rootCa: rootCa && { ...rootCa, caKey: none, rootRotation },
    spec: spec && withoutRoot(spec),
  };
}

/** Validates a new specification of the cluster, whoever leads. @throws StatusError */
export function checkClusterUpdate({ features, nodeId }: ControlContext, spec: ClusterSpec, read: StoreReader): void {
  const before = read.all("cluster")[0]?.spec;
  checkClusterSpec(spec, before, features);
  for (const feature of features.all) feature.checkCluster?.(read, spec, before, nodeId);
}
