/** Calculates when a certificate is renewed, as SwarmKit's `ca/renewer.go` does. Pure. */
import { type BackoffRange, exponentialBackoffMs } from "../../async/exponential-backoff.js";

/** A certificate is renewed at a random point between these parts of its lifetime, so that not all nodes do it at once. */
const EARLIEST = 0.5;
const LATEST = 0.8;

/** The backoff after failed renewals, whose range is SwarmKit's. */
const RETRIES: BackoffRange = { firstMs: 5_000, maxMs: 3_600_000 };

export interface Renewal {
  /** The start of the certificate's validity, in milliseconds since 1970. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly nowMs: number;
  /** A random number in [0, 1). */
  readonly random: number;
}

/** Chooses when a certificate is renewed. @returns milliseconds from now; 0 when that point has passed */
export function nextRenewal({ notBeforeMs, notAfterMs, nowMs, random }: Renewal): number {
  const part = EARLIEST + (LATEST - EARLIEST) * random;
  const atMs = notBeforeMs + Math.max(0, notAfterMs - notBeforeMs) * part;
  return Math.max(0, atMs - nowMs);
}

/**
 * Returns the backoff after failures: a random time between half and the whole of 5 s, 10 s, 20 s … 1 h.
 * @param failures how many there were in a row, at least 1
 * @param random a number in [0, 1)
 * @returns milliseconds
 */
export function retryDelay(failures: number, random: number): number {
  return exponentialBackoffMs(RETRIES, failures - 1, random);
}
