/** Why a transaction is made, for the code that keeps the cluster's history. */
import type { Author, HistoryEvent } from "../api/generated/tswarm/v1/history.js";
import type { Transaction } from "./transaction.js";

/** An event before it has its place, its time and its author. */
export type NewEvent = Pick<HistoryEvent, "type" | "id" | "action" | "attributes" | "message"> &
  Partial<Omit<HistoryEvent, "sequence" | "time" | "author">>;

export interface Cause {
  /** Absent for what the cluster does by itself. */
  readonly author?: Author | undefined;
  /** Events that do not follow from the transaction's changes. */
  readonly events?: readonly NewEvent[];
}

/**
 * Adds records of a transaction's changes to the transaction itself, so that both are committed or neither is. It must not throw, and must leave the
 * objects of those changes alone.
 * @param version the version that the transaction will have
 */
export type Recorder = (tx: Transaction, version: number, cause: Cause) => void;
