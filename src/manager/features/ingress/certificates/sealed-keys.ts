/**
 * Seals private keys before they go into records. Docker's managers show any record to whoever may watch or list them.
 * The sealing key is among the cluster's unlock keys, under a subsystem of its own: all of those managers hide that entry as they hide
 * the key of the cluster's root.
 */
import { createPrivateKey, type KeyObject, randomBytes } from "node:crypto";
import type { Cluster } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { EncryptionKey_Algorithm as Algorithm } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { NONCE_BYTES, seal, unseal } from "../../../../security/at-rest/sealing.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { RecordWriter } from "../../../resource-records.js";

const SUBSYSTEM = "tswarm-certificates";
const KEY_BYTES = 32;
const PURPOSE = Buffer.from(SUBSYSTEM);

/** Seals a key, and gives the cluster a sealing key if it has none. */
export function sealKey(tx: RecordWriter, key: KeyObject): Buffer {
  const nonce = randomBytes(NONCE_BYTES);
  const plain = key.export({ type: "pkcs8", format: "der" });
  return Buffer.concat([nonce, seal(sealingKeyOf(tx) ?? addSealingKey(tx), nonce, PURPOSE, plain)]);
}

/** @returns the key in PKCS #8; undefined when the cluster does not have the key that has sealed it */
export function unsealedDer(read: StoreReader, sealed: Buffer): Buffer | undefined {
  const key = sealingKeyOf(read);
  return key && unseal(key, sealed.subarray(0, NONCE_BYTES), PURPOSE, sealed.subarray(NONCE_BYTES));
}

export function unsealKey(read: StoreReader, sealed: Buffer): KeyObject {
  const key = unsealedDer(read, sealed);
  if (!key) throw new Error("a stored private key cannot be unsealed");
  return createPrivateKey({ key, format: "der", type: "pkcs8" });
}

export function hasSealingKey(read: StoreReader): boolean {
  return sealingKeyOf(read) !== undefined;
}

export function withoutSealingKey(cluster: Cluster): Cluster {
  return { ...cluster, unlockKeys: cluster.unlockKeys.filter(({ subsystem }) => subsystem !== SUBSYSTEM) };
}

function sealingKeyOf(read: StoreReader): Buffer | undefined {
  return read.all("cluster")[0]?.unlockKeys.find(({ subsystem }) => subsystem === SUBSYSTEM)?.key;
}

function addSealingKey(tx: RecordWriter): Buffer {
  const cluster = tx.all("cluster")[0]!;
  const key = randomBytes(KEY_BYTES);
  // SwarmKit has only this one name for AES-GCM.
  const entry = { subsystem: SUBSYSTEM, algorithm: Algorithm.AES_128_GCM, key, lamportTime: 0 };
  tx.update("cluster", { ...cluster, unlockKeys: [...cluster.unlockKeys, entry] });
  return key;
}
