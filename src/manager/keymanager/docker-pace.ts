/**
 * Spaces rotations out while the cluster has Docker's nodes. dockerd takes one new key from each change that it is told of, so a node that learns of
 * two rotations at once lacks a key, and is cut off from the others until it restarts. The module is pure.
 */
import type { Cluster, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { hostnamesText } from "../../model/network/load-balancing.js";
import { lastRotationMs } from "./key-ring.js";

/** A node that counts as ready may be between two sessions. dockerd tries again within 8 s, and takes longer after a change of its role. */
const PAUSE_MS = 60_000;

/** @returns why the keys cannot be rotated on request now; undefined when they can */
export function rotationRefusal(cluster: Cluster, nodes: readonly Node[], nowMs: number): string | undefined {
  const dockers = nodes.filter(({ description }) => isDockerNode(description));
  if (dockers.length === 0) return undefined;
  const reason =
    "the network keys cannot be rotated now, because nodes that run Docker must get each new key before the next";
  const away = dockers.filter(({ status }) => status?.state !== NodeState.READY);
  if (away.length > 0) return `${reason}, and some are not ready (${hostnamesText(away)}); start or remove these nodes`;
  const leftMs = (lastRotationMs(cluster, nowMs) ?? 0) + PAUSE_MS - nowMs;
  return leftMs > 0 ? `${reason}: try again in ${Math.ceil(leftMs / 1000)} s` : undefined;
}
