export interface BackoffRange {
  readonly firstMs: number;
  readonly maxMs: number;
}

/** The limit keeps the power of two exact; every range reaches its maximum much earlier. */
const MAX_DOUBLINGS = 30;

/**
 * Returns how long to wait before the next attempt: the time doubles with each failure, up to the maximum.
 * @param attempt 0 for the pause after the first failure
 * @param random a number in [0, 1), by which the pause lies between half and the whole of that time, so that many clients do not retry
 * together; without it the pause is the whole time
 */
export function exponentialBackoffMs({ firstMs, maxMs }: BackoffRange, attempt: number, random = 1): number {
  return Math.min(firstMs * 2 ** Math.min(attempt, MAX_DOUBLINGS), maxMs) * (0.5 + random / 2);
}
