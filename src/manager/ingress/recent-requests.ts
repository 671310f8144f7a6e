/**
 * Derives each service's requests of the last minute from the proxies' totals. A total says little about the present: it hides a new outage among
 * old successes, and remembers an old one for ever. This module does no I/O.
 */
import type { RequestCounts, ServiceRequests } from "../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../async/get-or-add.js";

/** As often as a proxy reports. */
const STEP_MS = 5000;
const STEPS = 12;
/** This many requests in a row without a server error show that a service is well. */
const WELL_REQUESTS = 10;
const NONE: RequestCounts = { requests: 0, clientErrors: 0, serverErrors: 0 };

type ByService = ReadonlyMap<string, RequestCounts>;

export class RecentRequests {
  /** The last totals of each node. */
  readonly #totals = new Map<string, ByService>();
  /** What was added in each step, by the step's number. */
  readonly #steps = new Map<number, Map<string, RequestCounts>>();
  /** For each service, its good requests since the last error or the last time at which it was well, and that time. */
  readonly #streaks = new Map<string, { readonly requests: number; readonly wellMs: number | undefined }>();
  #firstReportMs: number | undefined;

  /** Takes a node's report. Its first one adds nothing, because it may cover any time. */
  add(nodeId: string, services: readonly ServiceRequests[], nowMs: number): void {
    this.#firstReportMs ??= nowMs;
    // An agent that has just started has yet to read the counts of its proxy, which may have run for months.
    if (services.length === 0) return;
    const before = this.#totals.get(nodeId);
    const totals: ByService = new Map(services.map(({ serviceId, counts = NONE }) => [serviceId, counts]));
    this.#totals.set(nodeId, totals);
    if (!before) return;
    const number = Math.floor(nowMs / STEP_MS);
    for (const old of this.#steps.keys()) if (Math.abs(number - old) > STEPS) this.#steps.delete(old);
    const step = getOrAdd(this.#steps, number, () => new Map<string, RequestCounts>());
    for (const [id, total] of totals) {
      const last = before.get(id) ?? NONE;
      // A proxy that was started again counts from 0.
      const grown = total.requests < last.requests ? total : combined(total, last, -1);
      step.set(id, combined(step.get(id) ?? NONE, grown, 1));
      const streak = this.#streaks.get(id);
      const requests = grown.serverErrors > 0 ? 0 : (streak?.requests ?? 0) + grown.requests;
      const isWell = requests >= WELL_REQUESTS;
      this.#streaks.set(id, isWell ? { requests: 0, wellMs: nowMs } : { requests, wellMs: streak?.wellMs });
    }
    for (const id of before.keys()) if (!totals.has(id)) this.#streaks.delete(id);
  }

  /** Returns when a service was last well. Nothing is known of the time before the first report, so it may have been well until then. */
  lastWellMs(serviceId: string): number | undefined {
    return this.#streaks.get(serviceId)?.wellMs ?? this.#firstReportMs;
  }

  /** Forgets the totals of a node whose link has ended. */
  forget(nodeId: string): void {
    this.#totals.delete(nodeId);
  }

  lastMinute(serviceId: string, nowMs: number): RequestCounts {
    return this.#sum(serviceId, nowMs, STEPS);
  }

  lastTenSeconds(serviceId: string, nowMs: number): RequestCounts {
    return this.#sum(serviceId, nowMs, 10_000 / STEP_MS);
  }

  /** Sums the last steps that are complete, so that every proxy is in the result equally often. */
  #sum(serviceId: string, nowMs: number, steps: number): RequestCounts {
    const current = Math.floor(nowMs / STEP_MS);
    let sum = NONE;
    for (let number = current - steps; number < current; number++) {
      sum = combined(sum, this.#steps.get(number)?.get(serviceId) ?? NONE, 1);
    }
    return sum;
  }
}

function combined(a: RequestCounts, b: RequestCounts, sign: 1 | -1): RequestCounts {
  const of = (field: keyof RequestCounts) => Math.max(0, a[field] + sign * b[field]);
  return { requests: of("requests"), clientErrors: of("clientErrors"), serverErrors: of("serverErrors") };
}
