import { createHash, randomBytes } from "node:crypto";

/** The length of a data encryption key in bytes, as AES-256 and HKDF-SHA256 take it. */
export const DATA_KEY_BYTES = 32;

/** A data encryption key: everything on the disk is sealed with keys derived from it. */
export interface DataKey {
  /** The first 16 hexadecimal digits of the key's hash, so that the same id means the same key. */
  readonly id: string;
  readonly bytes: Uint8Array;
}

/** The data keys by their id. New data is sealed with the current one; older ones open what they have sealed. */
export interface KeyRing {
  readonly current: DataKey;
  get(id: string): DataKey | undefined;
  /**
   * Permits the ring to forget all keys for good, except the current one and those in use. `inUse` is called when that happens, so that a
   * key that came into use in between is kept.
   */
  retain(inUse: () => ReadonlySet<string>): Promise<void>;
}

export function makeDataKey(random: (bytes: number) => Uint8Array = randomBytes): DataKey {
  return dataKey(Buffer.from(random(DATA_KEY_BYTES)));
}

/** Pairs the bytes of a key with the id that is derived from them. @throws RangeError when the key has another length */
export function dataKey(bytes: Uint8Array): DataKey {
  if (bytes.length !== DATA_KEY_BYTES)
    throw new RangeError(`a data key must be ${DATA_KEY_BYTES} bytes, not ${bytes.length}`);
  const id = createHash("sha256").update("tswarm data key").update(bytes).digest("hex").slice(0, 16);
  return { id, bytes };
}

/** A key ring that exists in memory alone. */
export class MemoryKeyRing implements KeyRing {
  readonly #keys = new Map<string, DataKey>();
  #current: DataKey;

  /** Creates a ring in which the last key is the current one. */
  constructor(first: DataKey, ...more: readonly DataKey[]) {
    this.#current = first;
    for (const key of [first, ...more]) this.add(key);
  }

  get current(): DataKey {
    return this.#current;
  }

  get(id: string): DataKey | undefined {
    return this.#keys.get(id);
  }

  /** Returns all keys, from the oldest to the newest. */
  keys(): readonly DataKey[] {
    return [...this.#keys.values()];
  }

  /** Adds a key and makes it the current one. */
  add(key: DataKey): void {
    this.#keys.set(key.id, key);
    this.#current = key;
  }

  async retain(inUse: () => ReadonlySet<string>): Promise<void> {
    const kept = inUse();
    for (const id of this.#keys.keys()) {
      if (id !== this.#current.id && !kept.has(id)) this.#keys.delete(id);
    }
  }
}
