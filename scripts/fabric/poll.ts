/** Polling with a time limit for tests. The limit is counted so that a busy machine does not exceed it. */
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { inspect } from "node:util";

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
function processorShare(): number {
  // The unit tests may run on macOS, which has no /proc.
  if (process.platform !== "linux") return 1;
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
  /** Called before each poll. */
  readonly meanwhile?: () => void;
  /** Whether an error of the condition only means "not yet". Any other error ends the wait. */
  readonly tolerates?: (error: unknown) => boolean;
  /** Returns what helps to understand a wait that ran out of time, such as logs. */
  readonly explain?: () => string | Promise<string>;
}

type Condition = () => boolean | Promise<boolean>;

const SOON_MS = 1000;
const MAX_PAUSE_MS = 100;
const MAX_COSTLY_PAUSE_MS = 400;

/**
 * Resolves when it is time for the next poll. What has not happened within a second is polled less often, since each poll may be a call to a busy
 * cluster.
 */
export function nextPoll(begunMs: number, intervalMs = POLL_INTERVAL_MS): Promise<void> {
  const later = (performance.now() - begunMs - SOON_MS) / 10;
  return new Promise((wake) => setTimeout(wake, Math.max(intervalMs, Math.min(later, MAX_PAUSE_MS))));
}

/**
 * Polls until the condition holds.
 * @throws Error after the time limit, which names what was waited for, or else quotes the condition
 */
export function until(holds: Condition, options?: PollOptions): Promise<void>;
export function until(what: string, holds: Condition, options?: PollOptions): Promise<void>;
export function until(first: string | Condition, second?: Condition | PollOptions, third?: PollOptions): Promise<void> {
  if (typeof first === "string") return poll(first, second as Condition, third);
  return poll(String(first), first, second as PollOptions | undefined);
}

/** Polls until a value is as wanted, and returns it. @throws Error after the time limit, which shows the last value */
export async function untilSeen<T>(
  what: string,
  look: () => T | Promise<T>,
  isWanted: (seen: T) => boolean,
  options: Omit<PollOptions, "explain"> = {},
): Promise<T> {
  let seen: T | undefined;
  const holds = async () => {
    seen = await look();
    return isWanted(seen);
  };
  const explain = () => `last seen: ${typeof seen === "string" ? seen : inspect(seen, { depth: 5 })}`;
  await poll(what, holds, { ...options, explain });
  return seen as T;
}

async function poll(what: string, holds: Condition, options: PollOptions = {}): Promise<void> {
  const { limitMs = LIMIT_MS, intervalMs = POLL_INTERVAL_MS, meanwhile, tolerates, explain } = options;
  const deadline = new LoadAwareDeadline(limitMs);
  const begunMs = performance.now();
  let lastError = "";
  for (;;) {
    meanwhile?.();
    const askedMs = performance.now();
    try {
      if (await holds()) return;
    } catch (error) {
      if (!tolerates?.(error)) throw error;
      lastError = String(error);
    }
    if (deadline.isOver) {
      const lines = [`${what}: not within ${limitMs / 1000} s`, await explain?.(), lastError];
      throw new Error(lines.filter(Boolean).join("\n"));
    }
    // Polls that run a command would keep a core busy. They may take a fifth of the time, unless the wait is young.
    const now = performance.now();
    const restMs = meanwhile ? 0 : Math.min(4 * (now - askedMs), (now - begunMs) / 4, MAX_COSTLY_PAUSE_MS);
    await nextPoll(begunMs, Math.max(intervalMs, restMs));
  }
}
