/** This module creates the objects that a new cluster begins with, and those that every cluster has. */

import { createHash } from "node:crypto";
import { Network } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NetworkSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import type { Log } from "../log/log.js";
import { encryptionDefaultOf, withDefaultEncryption } from "../model/encryption/default-encryption.js";
import {
  addressPoolsOf,
  DEFAULT_SUBNET_LENGTH,
  INGRESS_LENGTH_LABEL,
  type IpRange,
  parseRange,
} from "../model/network/address.js";
import { PREDEFINED_LABEL, PREDEFINED_NETWORKS, predefinedNetwork } from "../model/network/node-local-networks.js";
import { newObjectId, type RandomBytes } from "../store/object-id.js";
import type { Store } from "../store/store.js";
import { nameKey, type StoreReader } from "../store/tables.js";
import type { SubnetSource } from "./allocator/subnet-pool.js";
import { writeOwnLevel } from "./cluster-level.js";
import type { NewCluster } from "./new-cluster.js";
import { newNode } from "./new-node.js";

export type { ClusterDefaults } from "./new-cluster.js";

/** The standard prefix length of an IPv6 subnet (RFC 4291). */
const IPV6_SUBNET_LENGTH = 64;

/**
 * Creates the cluster object with its level, the ingress network and the first manager's node, unless the store has a cluster.
 * @param begin called only when the store has none
 */
export async function bootstrapCluster(
  store: Store,
  random: RandomBytes,
  nodeId: string,
  begin: () => NewCluster,
): Promise<void> {
  if (store.view((read) => read.all("cluster")).length > 0) return;
  const { cluster, availability } = begin();
  await store.update((tx) => {
    if (tx.all("cluster").length > 0) return;
    tx.create("cluster", cluster);
    writeOwnLevel(tx);
    tx.create("node", newNode(nodeId, NodeRole.MANAGER, cluster, availability));
    const ingress = { annotations: { name: "ingress" }, ingress: true, driverConfig: { name: "overlay" }, ipam: {} };
    const spec = withDefaultEncryption(NetworkSpec.fromPartial(ingress), encryptionDefaultOf(cluster.spec));
    tx.create("network", Network.fromPartial({ id: newObjectId(random), spec }));
  });
}

/**
 * Creates the networks that every node has by itself, where they are missing: in a new cluster, and in one that was created before they existed.
 * @param log gets a warning when a user's network has the name of one of them
 */
export async function addNodeLocalNetworks(store: Store, random: RandomBytes, log: Log): Promise<void> {
  const named = (read: StoreReader, name: string) => read.find("network", "name", nameKey(name))[0];
  const missing = store.view((read) =>
    PREDEFINED_NETWORKS.filter((name) => {
      const network = named(read, name);
      if (network && !predefinedNetwork(network)) {
        log(
          `network ${name} is user-defined, and hides the predefined network of that name; to let services use the predefined network, remove the user-defined network`,
          "warning",
        );
      }
      return !network;
    }),
  );
  if (missing.length === 0) return;
  await store.update((tx) => {
    for (const name of missing) {
      if (named(tx, name)) continue;
      const spec = { annotations: { name, labels: { [PREDEFINED_LABEL]: "true" } }, driverConfig: { name } };
      tx.create("network", Network.fromPartial({ id: newObjectId(random), spec }));
    }
  });
}

/** Returns the pools from which the subnets of the cluster's networks are allocated. */
export function subnetSources(store: Store): readonly SubnetSource[] {
  const [cluster] = store.view((read) => read.all("cluster"));
  if (!cluster) return [];
  const subnetLength = cluster.subnetSize || DEFAULT_SUBNET_LENGTH;
  const asked = Number(cluster.spec?.annotations?.labels[INGRESS_LENGTH_LABEL]);
  const ingress = Number.isInteger(asked) && asked > 0 && asked < subnetLength ? { ingressLength: asked } : {};
  const pools = addressPoolsOf(cluster).map((text) => ({ pool: readPool(text), subnetLength, ...ingress }));
  return [...pools, { pool: uniqueLocalPool(cluster.id), subnetLength: IPV6_SUBNET_LENGTH }];
}

function readPool(text: string): IpRange {
  const pool = parseRange(text);
  if (pool?.family !== 4) throw new Error(`the cluster's address pool "${text}" is not an IPv4 subnet`);
  return pool;
}

/** Returns a /48 of unique local addresses (RFC 4193), whose 40 bits of global id are derived from the cluster's id. */
function uniqueLocalPool(clusterId: string): IpRange {
  const globalId = createHash("sha256").update(clusterId).digest("hex").slice(0, 10);
  const prefix = `fd${globalId.slice(0, 2)}:${globalId.slice(2, 6)}:${globalId.slice(6, 10)}`;
  return parseRange(`${prefix}::/48`)!;
}
