/** Sums the counts of requests, and says when the failures since a service's last success are an outage. This module is pure. */
import type { FailedRequests, RequestCounts, RequestOutcomes } from "../../api/generated/tswarm/v1/ingress.js";
import { timestampMs } from "../../api/time.js";

export const NO_COUNTS: RequestCounts = { requests: 0, clientErrors: 0, serverErrors: 0 };
export const NO_OUTCOMES: RequestOutcomes = {
  successes: 0,
  frontPageFailures: 0,
  otherPageFailures: 0,
  samePageFailures: 0,
  unanswered: 0,
  frontPageUnanswered: 0,
};

/** Failures that end sooner may be those of a restart. */
const LASTING_MS = 60_000;

/** Adds or subtracts the fields that `a` has. No result is below 0. */
export function combined<Counts extends Record<keyof Counts, number>>(a: Counts, b: Counts, sign: 1 | -1 = 1): Counts {
  const keys = Object.keys(a) as (keyof Counts)[];
  return Object.fromEntries(keys.map((key) => [key, Math.max(0, a[key] + sign * b[key])])) as Counts;
}

export function isLastingOutage(failures: FailedRequests | undefined): boolean {
  return failures?.isOutage === true && timestampMs(failures.last) - timestampMs(failures.first) >= LASTING_MS;
}
