/**
 * Key rings hold the keys with which nodes protect their gossip and their data plane: each subsystem has a ring of three keys, in which a new key
 * replaces the oldest one. The module is pure.
 */
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  EncryptionKey_Algorithm as Algorithm,
  type EncryptionKey,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { keysRotatedAtMs } from "../../model/encryption/network-encryption.js";
import type { RandomBytes } from "../../store/object-id.js";

/** The subsystems have SwarmKit's names. */
export const SUBSYSTEMS = ["networking:gossip", "networking:ipsec"] as const;

/** Each ring has three keys, as in SwarmKit, so that nodes that are one rotation apart still share keys. */
const RING_SIZE = 3;
/** The key length of AES-128-GCM. */
const KEY_BYTES = 16;

/** Returns when the ring was rotated last, in milliseconds since 1970; undefined without keys, or when they do not say. */
export function lastRotationMs(cluster: Cluster, nowMs: number): number | undefined {
  return keysRotatedAtMs(Math.max(0, ...cluster.networkBootstrapKeys.map(({ lamportTime }) => lamportTime)), nowMs);
}

export function hasAllKeys(cluster: Cluster): boolean {
  return SUBSYSTEMS.every((subsystem) => ringOf(cluster.networkBootstrapKeys, subsystem).length === RING_SIZE);
}

/** Returns the cluster with its rings filled up, and everything else unchanged. */
export function withAllKeys(cluster: Cluster, random: RandomBytes, nowMs: number): Cluster {
  let next = cluster;
  for (let count = 0; count < RING_SIZE && !hasAllKeys(next); count++) {
    next = withNewKeys(next, random, nowMs, (ring) => ring.length < RING_SIZE);
  }
  return next;
}

/**
 * Rotates the keys: returns the cluster with a new key in place of the oldest one of each ring. The new keys differ in their Lamport times, because
 * dockerd takes a key for known if it has one of any subsystem with that time.
 */
export function withRotatedKeys(cluster: Cluster, random: RandomBytes, nowMs: number): Cluster {
  const [first, second] = SUBSYSTEMS;
  const half = withNewKeys(cluster, random, nowMs - 1000, (_, subsystem) => subsystem === first);
  return withNewKeys(half, random, nowMs, (_, subsystem) => subsystem === second);
}

function withNewKeys(
  cluster: Cluster,
  random: RandomBytes,
  nowMs: number,
  isWanted: (ring: readonly EncryptionKey[], subsystem: string) => boolean,
): Cluster {
  const { networkBootstrapKeys: keys, encryptionKeyLamportClock } = cluster;
  const highest = Math.max(encryptionKeyLamportClock, ...keys.map((key) => key.lamportTime));
  const lamportTime = Math.max(highest + 1, Math.floor(nowMs / 1000));
  const others = keys.filter(({ subsystem }) => !isOurs(subsystem));
  const rings = SUBSYSTEMS.flatMap((subsystem) => {
    const ring = ringOf(keys, subsystem);
    if (!isWanted(ring, subsystem)) return ring;
    const key = { subsystem, algorithm: Algorithm.AES_128_GCM, key: Buffer.from(random(KEY_BYTES)), lamportTime };
    return [...ring, key].slice(-RING_SIZE);
  });
  return { ...cluster, networkBootstrapKeys: [...others, ...rings], encryptionKeyLamportClock: lamportTime };
}

/** Returns the keys of a subsystem, the oldest first. */
function ringOf(keys: readonly EncryptionKey[], subsystem: string): readonly EncryptionKey[] {
  const ring = keys.filter((key) => key.subsystem === subsystem);
  return ring.sort((a, b) => a.lamportTime - b.lamportTime);
}

function isOurs(subsystem: string): boolean {
  return (SUBSYSTEMS as readonly string[]).includes(subsystem);
}
