/** Sums the counters of backends into counts of services, which go on rising when a worker is replaced or a backend changes hands. This module is pure. */
import type { RequestCounts, RequestOutcomes } from "../../../api/generated/tswarm/v1/ingress.js";
import { combined, NO_COUNTS, NO_OUTCOMES } from "../../../model/ingress/request-outcomes.js";

type Counts = Readonly<Record<string, RequestCounts>>;
/** The responses below 400 of each server, by the names of its backend and its own. */
export type Successes = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** What the log has said about a service since the last reading. */
export interface Logged {
  readonly outcomes: RequestOutcomes;
  /** The errors that HAProxy has counted for clients that had left and got none, and for the node itself. */
  readonly madeUp: RequestCounts;
}

/** The ledger of an earlier release lacks the optional members. */
export interface Ledger {
  /** The worker that was last read. */
  readonly workerId: string;
  /** What it had counted, by backend. */
  readonly read: Counts;
  readonly successes?: Successes;
  /** By service id. */
  readonly totals: Counts;
  readonly outcomes?: Readonly<Record<string, RequestOutcomes>>;
}

export interface Reading {
  readonly workerId: string;
  /** By backend. */
  readonly counts: ReadonlyMap<string, RequestCounts>;
  /** Absent when no server can have answered since the last reading. */
  readonly successes?: Successes | undefined;
  /** By service id. */
  readonly logged?: ReadonlyMap<string, Logged> | undefined;
}

export const EMPTY_LEDGER: Ledger = { workerId: "", read: {}, totals: {} };
export const NOTHING_LOGGED: Logged = { outcomes: NO_OUTCOMES, madeUp: NO_COUNTS };

/** Whether a request has ended that the ledger does not have yet. */
export function hasNewRequests(ledger: Ledger, { workerId, counts }: Reading): boolean {
  const read = workerId === ledger.workerId ? ledger.read : {};
  return [...counts].some(([backend, { requests }]) => requests !== (read[backend]?.requests ?? 0));
}

/** @param owners the service of each backend; other services are forgotten */
export function withReading(ledger: Ledger, reading: Reading, owners: ReadonlyMap<string, string>): Ledger {
  const last = reading.workerId === ledger.workerId ? ledger : EMPTY_LEDGER;
  const successes = reading.successes ?? last.successes ?? {};
  const grown = new Map<string, { readonly counts: RequestCounts; readonly successes: number }>();
  for (const [backend, serviceId] of owners) {
    const now = reading.counts.get(backend) ?? NO_COUNTS;
    const read = last.read[backend] ?? NO_COUNTS;
    const sum = grown.get(serviceId) ?? { counts: NO_COUNTS, successes: 0 };
    grown.set(serviceId, {
      counts: combined(sum.counts, read.requests <= now.requests ? combined(now, read, -1) : now),
      successes: sum.successes + newSuccesses(successes[backend], last.successes?.[backend]),
    });
  }
  const earlier = {
    totals: new Map(Object.entries(ledger.totals)),
    outcomes: new Map(Object.entries(ledger.outcomes ?? {})),
  };
  const totals: Record<string, RequestCounts> = {};
  const outcomes: Record<string, RequestOutcomes> = {};
  for (const [id, added] of grown) {
    const logged = reading.logged?.get(id) ?? NOTHING_LOGGED;
    totals[id] = combined(earlier.totals.get(id) ?? NO_COUNTS, combined(added.counts, logged.madeUp, -1));
    outcomes[id] = combined(earlier.outcomes.get(id) ?? NO_OUTCOMES, {
      ...logged.outcomes,
      successes: added.successes,
    });
  }
  const read = Object.fromEntries([...reading.counts].filter(([, counts]) => counts.requests > 0));
  return { workerId: reading.workerId, read, successes, totals, outcomes };
}

/** A server that was deleted and added again counts from 0. */
function newSuccesses(now: Successes[string] = {}, last: Successes[string] = {}): number {
  return Object.entries(now).reduce((sum, [server, count]) => {
    const before = last[server] ?? 0;
    return sum + (before <= count ? count - before : count);
  }, 0);
}
