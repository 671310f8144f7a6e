/** Stores records as Resource objects. Docker's managers keep those without reading them, but could not decode a new kind of object. */

import type { Resource } from "../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../async/get-or-add.js";
import { ownBytes } from "../raft/core/own-bytes.js";
import type { StoreReader } from "../store/tables.js";
import type { Transaction } from "../store/transaction.js";
import type { Selector } from "../store/watch-hub.js";

/** The part of a transaction that records need, so that a plan can be tried out on an overlay. */
export type RecordWriter = StoreReader & Pick<Transaction, "create" | "update" | "remove">;

export interface Codec<Value> {
  encode(value: Value): { finish(): Uint8Array };
  decode(bytes: Uint8Array): Value;
}

export function jsonCodec<Value>(): Codec<Value> {
  return {
    encode: (value) => ({ finish: () => Buffer.from(JSON.stringify(value)) }),
    decode: (bytes) => JSON.parse(Buffer.from(bytes).toString()) as Value,
  };
}

/** The records of one kind, by their keys. */
export class Records<Value> {
  readonly kind: string;
  /** Selects the changes of these records. */
  readonly selector: Selector;
  readonly #typeUrl: string;
  readonly #codec: Codec<Value>;
  readonly #keyOf: (value: Value) => string;
  readonly #decoded = new WeakMap<Uint8Array, Value>();

  constructor(kind: string, typeName: string, codec: Codec<Value>, keyOf: (value: Value) => string) {
    this.kind = kind;
    this.selector = { kind: "resource", index: "kind", key: kind };
    this.#typeUrl = `type.googleapis.com/${typeName}`;
    this.#codec = codec;
    this.#keyOf = keyOf;
  }

  idOf(key: string): string {
    return `${this.kind}/${key}`;
  }

  /** Returns a record. The result is the same object for as long as the record is unchanged. */
  get(read: StoreReader, key: string): Value | undefined {
    const resource = read.get("resource", this.idOf(key));
    return resource && this.of(resource);
  }

  all(read: StoreReader): readonly Value[] {
    return read.find("resource", "kind", this.kind).map((resource) => this.of(resource));
  }

  of({ payload }: Resource): Value {
    const bytes = payload!.value;
    return getOrAdd(this.#decoded, bytes, () => this.#codec.decode(bytes));
  }

  /**
   * Creates or replaces a record. Nothing is written when it is stored like this already.
   * @returns false when it is not stored, because it takes more than `maxBytes`
   */
  put(tx: RecordWriter, value: Value, maxBytes = Number.POSITIVE_INFINITY): boolean {
    const id = this.idOf(this.#keyOf(value));
    const payload = { typeUrl: this.#typeUrl, value: ownBytes(this.#codec.encode(value).finish()) };
    if (payload.value.length > maxBytes) return false;
    const before = tx.get("resource", id);
    if (before && payload.value.equals(before.payload!.value)) return true;
    this.#decoded.set(payload.value, value);
    if (before) {
      tx.update("resource", { ...before, payload });
      return true;
    }
    // Names of objects are unique whatever their case, and names of volumes are not.
    const name = id.replace(/[A-Z]/g, "^$&");
    tx.create("resource", { id, meta: undefined, annotations: named(name), kind: this.kind, payload });
    return true;
  }

  remove(tx: RecordWriter, key: string): void {
    if (tx.get("resource", this.idOf(key))) tx.remove("resource", this.idOf(key));
  }
}

/** Declares a kind of record, as SwarmKit's store demands before the first one is written. */
export function addExtension(tx: RecordWriter, kind: string): void {
  if (tx.get("extension", kind)) return;
  tx.create("extension", { id: kind, meta: undefined, annotations: named(kind), description: "" });
}

function named(name: string): NonNullable<Resource["annotations"]> {
  return { name, labels: {}, indices: [] };
}
