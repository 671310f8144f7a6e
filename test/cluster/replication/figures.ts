/** Plays steps on a bed, and measures what the application and the members have suffered. */
import type { ExecutionContext } from "ava";
import { processorShare } from "../../../scripts/fabric/poll.js";
import type { Bed } from "./bed.js";
import type { Span } from "./writes.js";

const GAP_LIMIT_MS = 5000;
const NAME_LIMIT_MS = 3000;
const SAMPLE_MS = 20;

export interface Duration {
  readonly ms: number;
  /** The same time as scripts/fabric/poll.ts counts it, which is shorter on a busy machine. */
  readonly countedMs: number;
}

export interface Figures {
  readonly lostWrites: readonly string[];
  readonly beyondBudget: readonly string[];
  /** The times between two acknowledged writes. */
  readonly gaps: readonly Duration[];
  /** The times from each promotion until the name has led to the new primary. */
  readonly searches: readonly Duration[];
}

export async function measure(bed: Bed, work: () => Promise<void>): Promise<Figures> {
  const sinceMs = Date.now();
  const earlier = bed.beyondBudget;
  const samples: (Span & { readonly share: number })[] = [];
  const sample = () => samples.push({ fromMs: samples.at(-1)?.toMs ?? 0, toMs: Date.now(), share: processorShare() });
  const timer = setInterval(sample, SAMPLE_MS);
  await work().finally(() => clearInterval(timer));
  sample();

  const duration = ({ fromMs, toMs }: Span): Duration => {
    const overlap = (one: Span) => Math.max(0, Math.min(toMs, one.toMs) - Math.max(fromMs, one.fromMs));
    return { ms: toMs - fromMs, countedMs: samples.reduce((sum, one) => sum + overlap(one) * one.share, 0) };
  };
  const gaps = bed.writes.gapsSince(sinceMs).map(duration);
  return {
    gaps,
    searches: (await bed.promotionsSince(sinceMs)).map((atMs) => duration(bed.writes.searchAfter(atMs))),
    lostWrites: await bed.lostWrites(),
    beyondBudget: bed.beyondBudget.slice(earlier.length),
  };
}

/** @param isPlanned whether the gaps have a limit; after a power loss, the database decides when it goes on */
export function assertTargets(t: ExecutionContext, what: string, figures: Figures, isPlanned: boolean): void {
  const { lostWrites, beyondBudget, gaps, searches } = figures;
  const above = (limitMs: number, all: readonly Duration[]) => all.filter(({ countedMs }) => countedMs > limitMs);
  t.log(`${what}: ${describeFigures([figures])}`);
  t.deepEqual(
    {
      lostWrites,
      beyondBudget,
      gaps: isPlanned ? above(GAP_LIMIT_MS, gaps) : [],
      searches: above(NAME_LIMIT_MS, searches),
    },
    { lostWrites: [], beyondBudget: [], gaps: [], searches: [] },
    what,
  );
}

/** Sums up. The times are those of the clock, whatever the machine's load was. */
export function describeFigures(all: readonly Figures[]): string {
  const longest = (times: readonly Duration[]) =>
    `${(times.reduce((most, { ms }) => Math.max(most, ms), 0) / 1000).toFixed(1)} s`;
  const searches = all.flatMap((one) => one.searches);
  return [
    `${new Set(all.flatMap((one) => one.lostWrites)).size} of ${all.reduce((sum, one) => sum + one.gaps.length, 0)} writes lost`,
    `${all.flatMap((one) => one.beyondBudget).length} stops beyond the budget`,
    `longest gap ${longest(all.flatMap((one) => one.gaps))}`,
    ...(searches.length > 0 ? [`${searches.length} new primaries found within ${longest(searches)}`] : []),
  ].join(", ");
}
