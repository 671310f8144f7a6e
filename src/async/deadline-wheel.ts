/**
 * A deadline wheel holds the deadlines of many keys, most of which are postponed repeatedly before they expire: postponing one only writes a number,
 * where the timer queue of src/async would sort in another entry for every heartbeat of every node. The module is pure.
 * Time is divided into slots. A key lies in one slot, which may be earlier than its current deadline; it is moved on when that slot is due.
 */
import { PriorityQueue } from "./priority-queue.js";

interface Entry<Key> {
  readonly key: Key;
  dueMs: number;
  /** The number of the slot that holds the entry. */
  slot: number;
}

export class DeadlineWheel<Key> {
  readonly #slotMs: number;
  readonly #entries = new Map<Key, Entry<Key>>();
  readonly #slots = new Map<number, Set<Entry<Key>>>();
  /** The numbers of all slots, with the least first. */
  readonly #order = new PriorityQueue<number>((a, b) => a < b);

  /** @param slotMs the latest that an expired deadline may be noticed */
  constructor(slotMs: number) {
    this.#slotMs = slotMs;
  }

  get size(): number {
    return this.#entries.size;
  }

  has(key: Key): boolean {
    return this.#entries.has(key);
  }

  dueOf(key: Key): number | undefined {
    return this.#entries.get(key)?.dueMs;
  }

  keys(): Iterable<Key> {
    return this.#entries.keys();
  }

  set(key: Key, dueMs: number): void {
    const slot = Math.ceil(dueMs / this.#slotMs);
    const known = this.#entries.get(key);
    if (!known) {
      const entry = { key, dueMs, slot };
      this.#entries.set(key, entry);
      this.#place(entry);
      return;
    }
    known.dueMs = dueMs;
    if (slot >= known.slot) return;
    this.#unplace(known);
    known.slot = slot;
    this.#place(known);
  }

  delete(key: Key): boolean {
    const known = this.#entries.get(key);
    if (!known) return false;
    this.#entries.delete(key);
    this.#unplace(known);
    return true;
  }

  /** The latest time at which {@link take} must be called again; undefined when there are no deadlines. */
  get nextMs(): number | undefined {
    this.#dropEmpty();
    const slot = this.#order.top;
    return slot === undefined ? undefined : slot * this.#slotMs;
  }

  /** Removes and returns the keys whose deadline has passed, in the order of their slots. */
  take(nowMs: number): readonly Key[] {
    const due: Key[] = [];
    for (;;) {
      this.#dropEmpty();
      const slot = this.#order.top;
      if (slot === undefined || slot * this.#slotMs > nowMs) return due;
      const entries = this.#slots.get(slot)!;
      this.#dropFirst(slot);
      for (const entry of entries) {
        if (entry.dueMs <= nowMs) {
          this.#entries.delete(entry.key);
          due.push(entry.key);
        } else {
          entry.slot = Math.ceil(entry.dueMs / this.#slotMs);
          this.#place(entry);
        }
      }
    }
  }

  #place(entry: Entry<Key>): void {
    const entries = this.#slots.get(entry.slot);
    if (entries) {
      entries.add(entry);
      return;
    }
    this.#slots.set(entry.slot, new Set([entry]));
    this.#order.push(entry.slot);
  }

  /** Removes an entry from its slot. A slot that becomes empty stays in the order until it is the first. */
  #unplace(entry: Entry<Key>): void {
    this.#slots.get(entry.slot)!.delete(entry);
  }

  #dropEmpty(): void {
    for (let slot = this.#order.top; slot !== undefined && this.#slots.get(slot)!.size === 0; slot = this.#order.top) {
      this.#dropFirst(slot);
    }
  }

  #dropFirst(slot: number): void {
    this.#slots.delete(slot);
    this.#order.pop();
  }
}
