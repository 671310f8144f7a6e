/**
 * Keeps the failed requests of each service since its last success, over all proxies. A success ends them, or a route
 * check that has failed with them and passes again, or the end of the service's routes. Time does not, since visitors
 * give up. This module does no I/O.
 */
import type { FailedRequests, ProxyRoute, RequestCounts } from "../../../api/generated/tswarm/v1/ingress.js";
import type { CheckResult } from "../../../api/generated/tswarm/v1/route_checks.js";
import { timestampOf } from "../../../api/time.js";
import { fails, passes } from "../../../model/ingress/check-results.js";
import { isLastingOutage } from "../../../model/ingress/request-outcomes.js";
import type { Growth } from "./recent-requests.js";

/** It is stored as JSON. */
export interface Streak {
  readonly serviceId: string;
  readonly count: number;
  readonly unanswered: number;
  /** The count, in which the failures of a single page weigh less and those of a scan nothing. */
  readonly weight: number;
  /** When the first and the last were reported. */
  readonly firstMs: number;
  readonly lastMs: number;
  /** Whether a route check has failed too, before the streak was an outage by itself. */
  readonly isSeenByCheck?: boolean;
}

/** Fewer failures say nothing, and this weight is an outage. */
const LEAST = 5;
/** One page may be broken by itself, but it may also be all that a service has. */
const SAME_PAGE_WEIGHT = 1 / 4;
/** A scanner gets more than this many responses with 4xx for each request that fails. */
const SCAN_RATIO = 2;
/** No message can have been sent about a shorter streak, so a new leader need not know it. */
const STORED_AFTER_MS = 30_000;

export class FailureStreaks {
  readonly #streaks = new Map<string, Streak>();

  get isEmpty(): boolean {
    return this.#streaks.size === 0;
  }

  /** Continues those of an earlier leader. */
  restore(streaks: readonly Streak[]): void {
    for (const streak of streaks) this.#streaks.set(streak.serviceId, streak);
  }

  /** @param lastMinute returns the service's requests of the minute before */
  add({ serviceId, counts, outcomes }: Growth, lastMinute: () => RequestCounts, nowMs: number): void {
    const last = this.#streaks.get(serviceId);
    const { successes, frontPageFailures, otherPageFailures, samePageFailures, unanswered } = outcomes;
    if (successes > 0) {
      this.#streaks.delete(serviceId);
      return;
    }
    const count = frontPageFailures + otherPageFailures + samePageFailures;
    if (count === 0) return;
    const minute = lastMinute();
    const isScan = minute.clientErrors + counts.clientErrors > SCAN_RATIO * (minute.serverErrors + count);
    const weight = frontPageFailures + (isScan ? 0 : otherPageFailures + SAME_PAGE_WEIGHT * samePageFailures);
    this.#streaks.set(serviceId, {
      ...last,
      serviceId,
      count: count + (last?.count ?? 0),
      unanswered: unanswered + (last?.unanswered ?? 0),
      weight: weight + (last?.weight ?? 0),
      firstMs: last?.firstMs ?? nowMs,
      lastMs: nowMs,
    });
  }

  /** @param readResults returns the results of the service's running tasks */
  followChecks(serviceId: string, readResults: () => readonly CheckResult[]): void {
    const streak = this.#streaks.get(serviceId);
    if (!streak) return;
    const results = readResults();
    if (streak.isSeenByCheck) {
      if (results.length > 0 && results.every(passes)) this.#streaks.delete(serviceId);
    } else if (results.some(fails) && !isLastingOutage(this.of(serviceId))) {
      this.#streaks.set(serviceId, { ...streak, isSeenByCheck: true });
    }
  }

  /** Forgets the services to which these routes pass no requests, and which can therefore have no success. */
  keepOnly(routes: readonly ProxyRoute[]): void {
    const shares = routes.flatMap((route) => route.shares);
    const passing = shares.filter(({ weight, rules }) => weight > 0 && !rules?.redirect && !rules?.denies);
    const ids = new Set(passing.map(({ serviceId }) => serviceId));
    for (const id of this.#streaks.keys()) if (!ids.has(id)) this.#streaks.delete(id);
  }

  of(serviceId: string): FailedRequests | undefined {
    const streak = this.#streaks.get(serviceId);
    if (!streak || streak.count < LEAST) return undefined;
    const { count, unanswered, weight, firstMs, lastMs } = streak;
    return { count, unanswered, isOutage: weight >= LEAST, first: timestampOf(firstMs), last: timestampOf(lastMs) };
  }

  /** Returns those that a new leader has to know. */
  lasting(): readonly Streak[] {
    const all = [...this.#streaks.values()];
    return all.filter(({ count, firstMs, lastMs }) => count >= LEAST && lastMs - firstMs >= STORED_AFTER_MS);
  }
}

/** Whether a stored streak still stands for the present one. While it grows, it is outdated every minute. */
export function standsFor(stored: Streak, present: Streak): boolean {
  const key = ({ serviceId, weight, firstMs, lastMs, isSeenByCheck }: Streak) =>
    [serviceId, firstMs, isSeenByCheck, weight >= LEAST, Math.floor((lastMs - firstMs) / 60_000)].join();
  return key(stored) === key(present);
}
