/** What an init with `--force-new-cluster` changes in the cluster that it takes over: the settings that the user has given, and no others. */

import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { InitClusterRequest } from "../../api/generated/tswarm/v1/node.js";
import { addressPoolsOf } from "../../model/network/address.js";
import { invalidArgument, StatusError } from "../../rpc/status-error.js";
import type { ManagerClient } from "../manager/manager-client.js";

/** The limit on attempts, each of which fails only if the new leader has just changed the same object. */
const MAX_TRIES = 5;

/**
 * Checks the settings that are fixed when a cluster is created. They may be repeated.
 * @param cluster undefined when the manager does not answer
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkFixedSettings(request: InitClusterRequest, cluster: Cluster | undefined): void {
  const fixed = [
    ["--data-path-port", request.dataPathPort, cluster?.VXLANUDPPort],
    ["--default-addr-pool", request.defaultAddrPool.join(), cluster && addressPoolsOf(cluster).join()],
    ["--default-addr-pool-mask-length", request.defaultAddrPoolMaskLength, cluster?.subnetSize],
  ] as const;
  for (const [flag, given, present] of fixed) {
    if (!given || given === present) continue;
    const kept = present === undefined ? "" : `, which stays ${present}`;
    throw invalidArgument(`--force-new-cluster cannot change ${flag}${kept}: omit the flag`);
  }
}

/** Applies the given settings to the cluster and to this node. @throws StatusError that says that the cluster has begun all the same */
export async function applySettings(client: ManagerClient, nodeId: string, request: InitClusterRequest): Promise<void> {
  const { givenSettings: given = "", availability, spec } = request;
  const paths = given.split(",").filter((path) => path.includes("."));
  try {
    if (spec && paths.length > 0) await retried(() => client.changeCluster((now) => withFields(now, spec, paths)));
    if (given.split(",").includes("availability")) await retried(() => client.setAvailability(nodeId, availability));
  } catch (error) {
    const { code, details } = error as { code?: number; details?: string };
    if (code === undefined) throw error;
    throw new StatusError(
      code,
      `the new cluster was created, but a setting could not be changed: ${details}; do not create the cluster again; to apply your settings, use "tsctl update", or "tsctl node update" for the availability`,
    );
  }
}

type Sections = Readonly<Record<string, Readonly<Record<string, unknown>> | undefined>>;

/** Copies fields such as "raft.snapshotInterval" from one specification into another. */
function withFields(spec: ClusterSpec, source: ClusterSpec, paths: readonly string[]): ClusterSpec {
  const result = { ...spec } as Record<string, Sections[string]>;
  for (const [section = "", field = ""] of paths.map((path) => path.split("."))) {
    const from = (source as unknown as Sections)[section];
    if (!from) continue;
    // Labels are added, since the valid client certificates are among them.
    const value = field === "labels" ? { ...spec.annotations?.labels, ...source.annotations?.labels } : from[field];
    result[section] = { ...(result[section] ?? from), [field]: value };
  }
  return result as unknown as ClusterSpec;
}

async function retried(change: () => Promise<void>): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await change();
    } catch (error) {
      if (tries === MAX_TRIES || !String(error).includes("update out of sequence")) throw error;
    }
  }
}
