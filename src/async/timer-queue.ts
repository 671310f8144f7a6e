/**
 * A queue of timers, each with a key of its own, the soonest first. It keeps no time itself: whoever holds it asks when the next timer is due.
 */
import { PriorityQueue } from "./priority-queue.js";

interface Entry<Key, Value> {
  readonly atMs: number;
  readonly key: Key;
  readonly value: Value;
  /** Whether the timer was set again or deleted. Its entry stays in the queue until it is the first. */
  isVoid: boolean;
}

export class TimerQueue<Key, Value> {
  readonly #entries = new PriorityQueue<Entry<Key, Value>>((a, b) => a.atMs < b.atMs);
  readonly #valid = new Map<Key, Entry<Key, Value>>();

  has(key: Key): boolean {
    return this.#valid.has(key);
  }

  /** Sets the timer of that key, and replaces an earlier one. */
  set(key: Key, atMs: number, value: Value): void {
    const earlier = this.#valid.get(key);
    if (earlier?.atMs === atMs) return;
    if (earlier) earlier.isVoid = true;
    const entry = { atMs, key, value, isVoid: false };
    this.#valid.set(key, entry);
    this.#entries.push(entry);
  }

  /** @returns whether there was a timer of that key */
  delete(key: Key): boolean {
    const entry = this.#valid.get(key);
    if (!entry) return false;
    entry.isVoid = true;
    return this.#valid.delete(key);
  }

  /** When the next timer is due; undefined when there is none. */
  get nextMs(): number | undefined {
    this.#dropVoid();
    return this.#entries.top?.atMs;
  }

  /** Removes all timers that are due, and returns their values. */
  take(nowMs: number): readonly Value[] {
    const due: Value[] = [];
    for (;;) {
      this.#dropVoid();
      const first = this.#entries.top;
      if (!first || first.atMs > nowMs) return due;
      this.#valid.delete(first.key);
      due.push(first.value);
      this.#entries.pop();
    }
  }

  #dropVoid(): void {
    while (this.#entries.top?.isVoid) this.#entries.pop();
  }
}
