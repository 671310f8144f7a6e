/** Stores the history of each project's values. It outlives the project's stack. */
import { ValueHistory } from "../../../../api/generated/tswarm/v1/replaced_values.js";
import { compareTimes } from "../../../../api/time.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { addExtension, Records } from "../../../resource-records.js";

/** Managers keep the kinds that begin with `tswarm.deployment` from watchers. */
export const VALUES_KIND = "tswarm.deployment-values";
const MAX_PROJECTS = 500;
/** The record is written together with a service, and both must fit into one entry of the log. */
const MAX_BYTES = 256 * 1024;

const HISTORIES = new Records<ValueHistory>(
  VALUES_KIND,
  "tswarm.v1.ValueHistory",
  ValueHistory,
  ({ project }) => project,
);

export function historyOf(read: StoreReader, project: string): ValueHistory {
  return HISTORIES.get(read, project) ?? ValueHistory.fromPartial({ project });
}

/** The oldest entries, and the project that has not changed for the longest time, are dropped to make room. */
export function changeHistory(tx: Transaction, project: string, change: (history: ValueHistory) => ValueHistory): void {
  const before = historyOf(tx, project);
  let after = change(before);
  if (after === before) return;
  addExtension(tx, VALUES_KIND);
  const others = HISTORIES.get(tx, project) ? [] : tx.find("resource", "kind", VALUES_KIND);
  if (others.length >= MAX_PROJECTS) {
    tx.remove("resource", others.toSorted((a, b) => compareTimes(a.meta?.updatedAt, b.meta?.updatedAt))[0]!.id);
  }
  while (!HISTORIES.put(tx, after, MAX_BYTES)) {
    after = { ...after, entries: after.entries.slice(Math.ceil(after.entries.length / 10)) };
  }
}
