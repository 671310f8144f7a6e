/** Plays steps on a bed, and measures what the application and the members have suffered. */
import type { ExecutionContext } from "ava";
import type { Bed } from "./bed.js";
import type { Span } from "./writes.js";

/** Times by the clock, whatever the machine's load is. */
export interface Limits {
  /** Only for planned operations: after a power loss, the database decides when it goes on. */
  readonly gapMs?: number;
  readonly searchMs?: number;
}

export interface Figures {
  readonly lostWrites: readonly string[];
  readonly beyondBudget: readonly string[];
  /** The times between two acknowledged writes, in ms. */
  readonly gaps: readonly number[];
  /** The times from each promotion until the name has led to the new primary, in ms. */
  readonly searches: readonly number[];
}

export async function measure(bed: Bed, work: () => Promise<void>): Promise<Figures> {
  const sinceMs = Date.now();
  const earlier = bed.beyondBudget;
  await work();
  const duration = ({ fromMs, toMs }: Span): number => toMs - fromMs;
  return {
    gaps: bed.writes.gapsSince(sinceMs).map(duration),
    searches: (await bed.promotionsSince(sinceMs)).map((atMs) => duration(bed.writes.searchAfter(atMs))),
    lostWrites: await bed.lostWrites(),
    beyondBudget: bed.beyondBudget.slice(earlier.length),
  };
}

export function assertTargets(t: ExecutionContext, what: string, figures: Figures, limits: Limits): void {
  const above = (times: readonly number[], limitMs = Number.POSITIVE_INFINITY) => times.filter((ms) => ms > limitMs);
  t.log(`${what}: ${describeFigures([figures])}`);
  t.deepEqual(
    { ...figures, gaps: above(figures.gaps, limits.gapMs), searches: above(figures.searches, limits.searchMs) },
    { lostWrites: [], beyondBudget: [], gaps: [], searches: [] },
    what,
  );
}

export function describeFigures(all: readonly Figures[]): string {
  const longest = (times: readonly number[]) =>
    `${(times.reduce((most, ms) => Math.max(most, ms), 0) / 1000).toFixed(1)} s`;
  const searches = all.flatMap((one) => one.searches);
  return [
    `${new Set(all.flatMap((one) => one.lostWrites)).size} of ${all.reduce((sum, one) => sum + one.gaps.length, 0)} writes lost`,
    `${all.flatMap((one) => one.beyondBudget).length} stops beyond the budget`,
    `longest gap ${longest(all.flatMap((one) => one.gaps))}`,
    ...(searches.length > 0 ? [`${searches.length} new primaries found within ${longest(searches)}`] : []),
  ].join(", ");
}
