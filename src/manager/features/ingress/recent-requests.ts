/**
 * Derives each service's requests of the last minute from the proxies' totals. A total says little about the present: it hides a new outage among
 * old successes, and remembers an old one for ever. This module does no I/O.
 */
import type { RequestCounts, RequestOutcomes, ServiceRequests } from "../../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { combined, NO_COUNTS, NO_OUTCOMES } from "../../../model/ingress/request-outcomes.js";

/** As often as a proxy reports. */
const STEP_MS = 5000;
const STEPS = 12;
/** This many requests in a row without a failure show that a service is well. */
const WELL_REQUESTS = 10;

interface Sums {
  readonly counts: RequestCounts;
  readonly outcomes: RequestOutcomes;
}

/** What one report adds. */
export interface Growth extends Sums {
  readonly serviceId: string;
}

const NONE: Sums = { counts: NO_COUNTS, outcomes: NO_OUTCOMES };

export class RecentRequests {
  /** The last totals of each node. */
  readonly #totals = new Map<string, ReadonlyMap<string, ServiceRequests>>();
  /** What was added in each step, by the step's number. */
  readonly #steps = new Map<number, Map<string, Sums>>();
  /** For each service, its good requests since the last error or the last time at which it was well, and that time. */
  readonly #streaks = new Map<string, { readonly requests: number; readonly wellMs: number | undefined }>();
  #firstReportMs: number | undefined;

  /** Takes a node's report. Its first one adds nothing, because it may cover any time. */
  add(nodeId: string, services: readonly ServiceRequests[], nowMs: number): readonly Growth[] {
    this.#firstReportMs ??= nowMs;
    // An agent that has just started has yet to read the counts of its proxy, which may have run for months.
    if (services.length === 0) return [];
    const before = this.#totals.get(nodeId);
    const totals = new Map(services.map((one) => [one.serviceId, one]));
    this.#totals.set(nodeId, totals);
    if (!before) return [];
    const number = Math.floor(nowMs / STEP_MS);
    for (const old of this.#steps.keys()) if (Math.abs(number - old) > STEPS) this.#steps.delete(old);
    const step = getOrAdd(this.#steps, number, () => new Map<string, Sums>());
    const growths = [...totals.values()].map((total) => growthOf(total, before.get(total.serviceId)));
    for (const { serviceId: id, counts, outcomes } of growths) {
      step.set(id, summed(step.get(id) ?? NONE, { counts, outcomes }));
      const streak = this.#streaks.get(id);
      const requests = counts.serverErrors + outcomes.unanswered > 0 ? 0 : (streak?.requests ?? 0) + counts.requests;
      const isWell = requests >= WELL_REQUESTS;
      this.#streaks.set(id, isWell ? { requests: 0, wellMs: nowMs } : { requests, wellMs: streak?.wellMs });
    }
    for (const id of before.keys()) if (!totals.has(id)) this.#streaks.delete(id);
    return growths;
  }

  /** Returns when a service was last well. Nothing is known of the time before the first report, so it may have been well until then. */
  lastWellMs(serviceId: string): number | undefined {
    return this.#streaks.get(serviceId)?.wellMs ?? this.#firstReportMs;
  }

  /** Forgets the totals of a node whose link has ended. */
  forget(nodeId: string): void {
    this.#totals.delete(nodeId);
  }

  lastMinute(serviceId: string, nowMs: number): Sums {
    return this.#sum(serviceId, nowMs, STEPS);
  }

  lastTenSeconds(serviceId: string, nowMs: number): Sums {
    return this.#sum(serviceId, nowMs, 10_000 / STEP_MS);
  }

  /** Sums the last steps that are complete, so that every proxy is in the result equally often. */
  #sum(serviceId: string, nowMs: number, steps: number): Sums {
    const current = Math.floor(nowMs / STEP_MS);
    let sum = NONE;
    for (let number = current - steps; number < current; number++) {
      const step = this.#steps.get(number)?.get(serviceId);
      if (step) sum = summed(sum, step);
    }
    return sum;
  }
}

function growthOf(total: ServiceRequests, earlier: ServiceRequests | undefined): Growth {
  const { serviceId, counts: now = NO_COUNTS } = total;
  // A proxy that was started again counts from 0.
  const last = now.requests < (earlier?.counts?.requests ?? 0) ? undefined : earlier;
  const counts = combined(now, last?.counts ?? NO_COUNTS, -1);
  const outcomes = combined(total.outcomes ?? NO_OUTCOMES, last?.outcomes ?? NO_OUTCOMES, -1);
  return { serviceId, counts, outcomes };
}

function summed(a: Sums, b: Sums): Sums {
  return { counts: combined(a.counts, b.counts), outcomes: combined(a.outcomes, b.outcomes) };
}
