/** The changes of a transaction as they are written to the log, their limits, and the events that every store derives from them. */
import type { Kind, ObjectTypes } from "./tables.js";

export type ChangeAction = "create" | "update" | "remove";

type OneOfEach<Shape extends { readonly [K in Kind]: unknown }> = Shape[Kind];

export type Change = OneOfEach<{
  readonly [K in Kind]: {
    readonly kind: K;
    readonly action: ChangeAction;
    /** The new object, with the version that this change gives it. For a removal it is the old object, of which only the id is used. */
    readonly object: ObjectTypes[K];
  };
}>;

export type StoreEvent = OneOfEach<{
  readonly [K in Kind]: {
    readonly kind: K;
    readonly action: ChangeAction;
    /** The object after the change; for a removal, the removed object. */
    readonly object: ObjectTypes[K];
    /** The object before the change; undefined for a new one. */
    readonly previous: ObjectTypes[K] | undefined;
  };
}>;

/** All changes that one entry of the log has made. */
export interface Commit {
  /** The index of the entry. */
  readonly version: number;
  /** The events in the order of the transaction's changes. */
  readonly events: readonly StoreEvent[];
}

export function versionOf(object: {
  readonly meta: { readonly version: { readonly index: number } | undefined } | undefined;
}): number {
  return object.meta?.version?.index ?? 0;
}

/** The number of changed objects after which a batch starts a new entry, as in SwarmKit. */
export const MAX_CHANGES_PER_COMMIT = 200;
/** The largest size of one entry in bytes, as in SwarmKit. */
export const MAX_TRANSACTION_BYTES = 1.5 * 1024 * 1024;
/** The number of bytes after which a batch starts a new entry. As in SwarmKit, a quarter is left for the item that crosses this limit. */
export const BATCH_BYTES = (MAX_TRANSACTION_BYTES * 3) / 4;
