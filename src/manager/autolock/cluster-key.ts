/** The unlock key unlocks the cluster's managers, and is kept in the cluster object. The module is pure. */
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  EncryptionKey_Algorithm as Algorithm,
  type EncryptionKey,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RandomBytes } from "../../store/object-id.js";

const SUBSYSTEM = "swarm-manager";
/** The unlock key is a 256-bit key encryption key, the only length that a locked manager accepts. */
const KEY_BYTES = 32;

/** Returns the cluster's unlock key; undefined while autolock is off. */
export function unlockKeyOf(cluster: Cluster | undefined): EncryptionKey | undefined {
  if (!cluster?.spec?.encryptionConfig?.autoLockManagers) return undefined;
  return cluster.unlockKeys.find(({ subsystem }) => subsystem === SUBSYSTEM);
}

export function withNewUnlockKey(cluster: Cluster, random: RandomBytes): Cluster {
  const lamportTime = cluster.encryptionKeyLamportClock + 1;
  const key = Buffer.from(random(KEY_BYTES));
  const unlockKey = { subsystem: SUBSYSTEM, algorithm: Algorithm.AES_128_GCM, key, lamportTime };
  const unlockKeys = [unlockKey, ...withoutUnlockKey(cluster).unlockKeys];
  return { ...cluster, unlockKeys, encryptionKeyLamportClock: lamportTime };
}

export function withoutUnlockKey(cluster: Cluster): Cluster {
  const unlockKeys = cluster.unlockKeys.filter(({ subsystem }) => subsystem !== SUBSYSTEM);
  return { ...cluster, unlockKeys };
}
