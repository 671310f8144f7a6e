import { MAX_TRANSACTION_BYTES } from "./change.js";
import type { Kind } from "./tables.js";

/** The reason why the store has rejected a change. */
export type StoreErrorCode =
  /** The object has changed since the caller read it. */
  | "out-of-sequence"
  /** There is an object with this id already. */
  | "exists"
  /** Another object of this kind has this name; names that differ only in case are the same. */
  | "name-taken"
  | "not-found"
  /** The transaction has repeatedly conflicted with others. */
  | "contention"
  /** The transaction takes more than MAX_TRANSACTION_BYTES in the log. */
  | "too-large";

export class StoreError extends Error {
  override readonly name = "StoreError";
  constructor(
    readonly code: StoreErrorCode,
    readonly kind: Kind,
    /** The id of the object or the name that is taken; for a transaction that is too large, its size in bytes. */
    readonly subject: string,
  ) {
    super(TEXT[code](kind, subject));
  }
}

const TEXT: Readonly<Record<StoreErrorCode, (kind: Kind, subject: string) => string>> = {
  "out-of-sequence": () => "update out of sequence",
  exists: (kind, id) => `${kind} ${id} already exists`,
  "name-taken": (kind, name) => `${kind} ${name} already exists`,
  "not-found": (kind, id) => `${kind} ${id} not found`,
  contention: (kind, id) =>
    `${id === "" ? "the cluster state that this change depends on" : `${kind} ${id}`} keeps being modified concurrently: try again later`,
  "too-large": (kind, bytes) =>
    `the transaction is ${bytes} bytes, over the Raft log's limit of ${MAX_TRANSACTION_BYTES}: change fewer objects, or use a smaller ${kind}`,
};

/** The error for commits after a version that are not available. */
export class HistoryError extends Error {
  override readonly name = "HistoryError";
  constructor(
    readonly code: "compacted" | "unknown-version",
    message: string,
  ) {
    super(message);
  }
}
