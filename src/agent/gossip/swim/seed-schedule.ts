/** Decides when to contact the addresses at which the managers know a node and the group knows no live member. */
import { exponentialBackoffMs } from "../../../async/exponential-backoff.js";
import type { Random } from "./member-table.js";
import { slowdown } from "./timing.js";

const FIRST_PAUSE_MS = 1000;
const MAX_PAUSE_MS = 20_000;
/** A new node contacts the group itself. The others wait in proportion to their number, so that they do not all send it their tables. */
const PATIENCE_PER_MEMBER_MS = 200;
const ATTEMPTS_WHEN_ALONE = 3;

interface Attempts {
  count: number;
  dueMs: number;
}

export class SeedSchedule {
  readonly #random: Random;
  #missing = new Map<string, Attempts>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns the addresses to contact now: one, or a few for a member that is alone, however many are missing. */
  choose(missing: readonly string[], groupSize: number, nowMs: number): string[] {
    const firstDueMs = () => nowMs + this.#random() * (groupSize - 1) * PATIENCE_PER_MEMBER_MS;
    this.#missing = new Map(missing.map((one) => [one, this.#missing.get(one) ?? { count: 0, dueMs: firstDueMs() }]));
    const due = [...this.#missing].filter(([, { dueMs }]) => dueMs <= nowMs);
    const range = { firstMs: FIRST_PAUSE_MS, maxMs: MAX_PAUSE_MS * slowdown(groupSize) };
    const chosen: string[] = [];
    while (due.length > 0 && chosen.length < (groupSize === 1 ? ATTEMPTS_WHEN_ALONE : 1)) {
      const [address, attempts] = due.splice(Math.floor(this.#random() * due.length), 1)[0]!;
      attempts.dueMs = nowMs + exponentialBackoffMs(range, attempts.count++, this.#random());
      chosen.push(address);
    }
    return chosen;
  }
}
