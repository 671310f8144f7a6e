/** Polling with a time limit for tests. The limit is counted so that a busy machine does not exceed it. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";

const PROCESSORS = availableParallelism();
const LIMIT_MS = 60_000;
const POLL_INTERVAL_MS = 10;

/**
 * A time limit that allows for the machine's load. While more programs are runnable than there are processors, time counts only in proportion to the
 * share that each of them gets.
 */
export class LoadAwareDeadline {
  #leftMs: number;
  #seenMs = performance.now();

  constructor(limitMs: number) {
    this.#leftMs = limitMs;
  }

  /** Whether the limit is exceeded. It must be read at each poll, because the load is sampled then. */
  get isOver(): boolean {
    const now = performance.now();
    this.#leftMs -= (now - this.#seenMs) * processorShare();
    this.#seenMs = now;
    return this.#leftMs < 0;
  }
}

/** Returns the share of a processor that a runnable program gets at present. */
export function processorShare(): number {
  const [, running] = / (\d+)\/\d+ /.exec(readFileSync("/proc/loadavg", "utf8")) ?? [];
  return Math.min(1, PROCESSORS / Number(running ?? 1));
}

/** Resolves after this time, as {@link LoadAwareDeadline} counts it. */
export async function passed(ms: number): Promise<void> {
  const deadline = new LoadAwareDeadline(ms);
  while (!deadline.isOver) await new Promise((wake) => setTimeout(wake, POLL_INTERVAL_MS));
}

export interface PollOptions {
  readonly limitMs?: number;
  /** The interval between polls in the first second: see {@link nextPoll}. */
  readonly intervalMs?: number;
}

const SOON_MS = 1000;
const MAX_PAUSE_MS = 100;

/**
 * Resolves when it is time for the next poll. What has not happened within a second is polled less often, since each poll may be a call to a busy
 * cluster.
 */
export function nextPoll(begunMs: number, intervalMs = POLL_INTERVAL_MS): Promise<void> {
  const later = (performance.now() - begunMs - SOON_MS) / 10;
  return new Promise((wake) => setTimeout(wake, Math.max(intervalMs, Math.min(later, MAX_PAUSE_MS))));
}

/** Polls until the condition holds. @throws Error after the time limit, which names what was waited for */
export async function until(
  what: string,
  holds: () => boolean | Promise<boolean>,
  { limitMs = LIMIT_MS, intervalMs = POLL_INTERVAL_MS }: PollOptions = {},
): Promise<void> {
  const deadline = new LoadAwareDeadline(limitMs);
  const begunMs = performance.now();
  while (!(await holds())) {
    if (deadline.isOver) throw new Error(`${what}: not within ${limitMs / 1000} s`);
    await nextPoll(begunMs, intervalMs);
  }
}
