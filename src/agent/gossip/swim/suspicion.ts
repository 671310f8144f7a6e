/** Lifeguard's dynamic suspicion (Dadgar et al., 2018): a suspect has long to refute one member's suspicion, and less as others confirm it. */
import { PROBE_INTERVAL_MS } from "./timing.js";

/** With so many confirmations the timeout is at its minimum. */
const CONFIRMATIONS = 2;
const MAX_TO_MIN = 6;

/** A group that is too small for all confirmations, besides the suspect and the first accuser, expects none. */
function expectedConfirmations(groupSize: number): number {
  return groupSize - 2 < CONFIRMATIONS ? 0 : CONFIRMATIONS;
}

export function suspicionTimeoutMs(groupSize: number, confirmations: number): number {
  const minMs = 4 * Math.max(1, Math.log10(groupSize)) * PROBE_INTERVAL_MS;
  const expected = expectedConfirmations(groupSize);
  const progress = confirmations >= expected ? 1 : Math.log(confirmations + 1) / Math.log(expected + 1);
  return Math.round(minMs * (MAX_TO_MIN - progress * (MAX_TO_MIN - 1)));
}

export class Suspicion {
  readonly #groupSize: number;
  readonly #accusers: string[];
  #deadlineMs: number;

  constructor(from: string, groupSize: number, nowMs: number) {
    this.#groupSize = groupSize;
    this.#accusers = [from];
    this.#deadlineMs = nowMs + suspicionTimeoutMs(groupSize, 0);
  }

  /** When the suspect counts as dead. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** @returns whether the confirmation is news, which is then passed on */
  confirm(from: string, nowMs: number): boolean {
    const before = this.#accusers.length - 1;
    if (before >= expectedConfirmations(this.#groupSize) || this.#accusers.includes(from)) return false;
    this.#accusers.push(from);
    const savedMs = suspicionTimeoutMs(this.#groupSize, before) - suspicionTimeoutMs(this.#groupSize, before + 1);
    this.#deadlineMs = Math.max(Math.min(nowMs, this.#deadlineMs), this.#deadlineMs - savedMs);
    return true;
  }

  /** Gives back the time in which this node could not hear a refutation, and leaves it time to read what has arrived. */
  postpone(stalledMs: number, nowMs: number): void {
    this.#deadlineMs = Math.max(this.#deadlineMs + stalledMs, nowMs + PROBE_INTERVAL_MS);
  }
}
