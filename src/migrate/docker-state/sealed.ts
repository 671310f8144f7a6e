/** Opens SwarmKit's `MaybeEncryptedRecord`, in which the log's entries, its snapshots and its keys are stored. */
import {
  MaybeEncryptedRecord_Algorithm as Algorithm,
  MaybeEncryptedRecord,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { ClientError } from "../../operations/failure.js";
import { damaged } from "./files.js";
import { type DockerKeyFile, kekFor, openPrivateKey, readDockerKeyFile } from "./key-file.js";

/** Opens a record with the first key that fits. @returns undefined when none does @throws ClientError for a record of FIPS mode */
export type Unseal = (record: Uint8Array, keys: readonly Uint8Array[]) => Uint8Array | undefined;

export const FIPS_REFUSAL = "this swarm cannot be imported; the swarm runs in FIPS mode, which tswarm does not support";
/** The second one exists while the key is replaced, and either may then have sealed a record. */
const KEY_HEADERS = ["raft-dek", "raft-dek-pending"] as const;

/** Loads libsodium, which nothing else needs: Node.js has no XSalsa20. */
export async function loadUnseal(): Promise<Unseal> {
  const { default: sodium } = await import("libsodium-wrappers");
  await sodium.ready;
  return (record, keys) => {
    const { algorithm, data, nonce } = attempt(() => MaybeEncryptedRecord.decode(record)) ?? {};
    if (algorithm === Algorithm.NONE) return data;
    if (algorithm === Algorithm.FERNET_AES_128_CBC) throw new ClientError(FIPS_REFUSAL);
    if (algorithm !== Algorithm.SECRETBOX_SALSA20_POLY1305) return undefined;
    for (const key of keys) {
      const plain = attempt(() => sodium.crypto_secretbox_open_easy(data!, nonce!, key));
      if (plain) return plain;
    }
    return undefined;
  };
}

/** Returns the keys of the log by the names of their headers. @throws ClientError */
export function openLogKeys(file: DockerKeyFile, kek: Buffer | undefined, unseal: Unseal): Map<string, Uint8Array> {
  const keys = new Map<string, Uint8Array>();
  for (const name of KEY_HEADERS) {
    const header = file.headers.get(name);
    if (header === undefined) continue;
    const key = unseal(Buffer.from(header, "base64"), kek ? [kek] : []);
    if (!key) throw damaged(file.path, `its header ${name} cannot be decrypted`);
    keys.set(name, key);
  }
  if (keys.size === 0)
    throw damaged(file.path, "the key that decrypts the Raft log (header raft-dek) is missing from the file");
  return keys;
}

/**
 * Returns the text of a manager's `swarm-node.key` as Docker writes it without autolock. In a swarm with autolock, dockerd locks the file
 * again as soon as its manager runs.
 * @throws DockerLockedError, ClientError
 */
export async function unlockedKeyFile(swarmFolder: string, unlockKey: string | undefined): Promise<string> {
  const file = readDockerKeyFile(swarmFolder);
  const kek = kekFor(file, unlockKey);
  const [begin, ...rest] = openPrivateKey(file, kek).split("\n");
  const headers = [...openLogKeys(file, kek, await loadUnseal())].map(([name, key]) => {
    const record = MaybeEncryptedRecord.encode(MaybeEncryptedRecord.fromPartial({ data: Buffer.from(key) })).finish();
    return `${name}: ${Buffer.from(record).toString("base64")}`;
  });
  // dockerd takes the cluster's unlock key only if that has a higher version than the file.
  return [begin, "kek-version: 0", ...headers, "", ...rest].join("\n");
}
