/** Treats lists of address ranges as sets. The module is pure. */
import type { IpRange } from "./address.js";

/** Consecutive addresses, which need not be one prefix. */
export type AddressRun = Pick<IpRange, "family" | "first" | "last">;

/** Returns the same addresses as ascending runs that neither overlap nor touch. */
export function mergeRuns(runs: readonly AddressRun[]): readonly AddressRun[] {
  const merged: AddressRun[] = [];
  for (const { family, first, last } of runs.toSorted((a, b) => a.family - b.family || (a.first < b.first ? -1 : 1))) {
    const before = merged.at(-1);
    if (before?.family !== family || first > before.last + 1n) merged.push({ family, first, last });
    else if (last > before.last) merged[merged.length - 1] = { ...before, last };
  }
  return merged;
}

/** Returns the addresses of `runs` that are not in `removed`, merged. */
export function subtractRuns(runs: readonly AddressRun[], removed: readonly AddressRun[]): readonly AddressRun[] {
  const holes = mergeRuns(removed);
  const left: AddressRun[] = [];
  let start = 0;
  for (const { family, last, ...run } of mergeRuns(runs)) {
    let { first } = run;
    const isBefore = (hole: AddressRun) => hole.family < family || (hole.family === family && hole.last < first);
    while (start < holes.length && isBefore(holes[start]!)) start++;
    for (let at = start; holes[at]?.family === family && holes[at]!.first <= last; at++) {
      if (holes[at]!.first > first) left.push({ family, first, last: holes[at]!.first - 1n });
      first = holes[at]!.last + 1n;
    }
    if (first <= last) left.push({ family, first, last });
  }
  return left;
}
