/** Finds the connections that a rule has refused between two readings of its records. The module is pure. */
import { RECORD_TIMEOUT_MS } from "../../../../netns/packet-filter/address-set.js";
import type { Refused } from "./refusal-history.js";

/** What the kernel has counted for each address and port of one rule, since it has last forgotten that record. */
export type Reading = ReadonlyMap<string, Refused>;

/** Returns the records that have grown, each with its growth as the count, the oldest first. */
export function recordChanges(before: Reading | undefined, now: Reading): readonly Refused[] {
  return [...now]
    .map(([id, record]) => ({ ...record, count: record.count - countedBefore(before?.get(id), record) }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => a.lastMs - b.lastMs);
}

/**
 * A record may have expired and begun again in between. That shows unless its new count is higher than its old one,
 * and the result is then too low. The times of an unchanged record differ a little from reading to reading.
 */
function countedBefore(before: Refused | undefined, now: Refused): number {
  if (!before || before.count > now.count) return 0;
  return before.count === now.count && now.lastMs - before.lastMs > RECORD_TIMEOUT_MS / 2 ? 0 : before.count;
}

/** Leaves out the records that the kernel has forgotten by now, unless they were renewed since the reading. */
export function unexpired(reading: Reading, nowMs: number): Reading {
  return new Map([...reading].filter(([, { lastMs }]) => nowMs - lastMs <= RECORD_TIMEOUT_MS));
}
