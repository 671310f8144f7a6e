/**
 * Merges several sources, each of which is sorted, into one order. Pure; holds what the sources have offered and no more: a source offers
 * again once its last offer is used up.
 *
 * Nothing is taken while a source is *awaited*, because its next item may come first. A source that has nothing at present is *idle* and
 * delays no other; what it offers later comes out as soon as it can, even when others have overtaken it.
 */
import { PriorityQueue } from "../../async/priority-queue.js";

export class OrderedMerge<T> {
  /** The lanes that hold items, ordered by their first item. */
  readonly #filled: PriorityQueue<BufferedLane<T>>;
  #lanes = 0;
  #awaited = 0;

  constructor(compare: (a: T, b: T) => number) {
    this.#filled = new PriorityQueue((a, b) => {
      const order = compare(a.first, b.first);
      return order < 0 || (order === 0 && a.number < b.number);
    });
  }

  /** The number of awaited sources, which delay the others. */
  get awaited(): number {
    return this.#awaited;
  }

  /** Whether an item can be taken now. */
  get isReady(): boolean {
    return this.#awaited === 0 && this.#filled.size > 0;
  }

  /** Whether any item is held, ready or not. */
  get isEmpty(): boolean {
    return this.#filled.size === 0;
  }

  /**
   * Adds a source, which is awaited at first.
   * @param usedUp called within {@link take} when the last item of an offer was taken; it must not take items itself
   */
  open(usedUp: () => void): MergeLane<T> {
    this.#awaited++;
    return new BufferedLane<T>(this.#lanes++, usedUp, {
      filled: (lane) => this.#filled.push(lane),
      awaited: (by) => {
        this.#awaited += by;
      },
    });
  }

  /** Takes the next items, at most `limit` of them; fewer when a source becomes awaited. */
  take(limit: number): T[] {
    const items: T[] = [];
    while (items.length < limit && this.isReady) {
      const lane = this.#filled.top!;
      items.push(lane.shift());
      if (lane.isUsedUp) {
        this.#filled.pop();
        lane.end();
      } else {
        this.#filled.topChanged();
      }
    }
    return items;
  }
}

/** One source of the merge. A change of state while it holds items takes effect once they are used up. */
export interface MergeLane<T> {
  /** Whether the last offer is not used up yet. Until then the source must not offer again. */
  readonly isFilled: boolean;
  readonly isAwaited: boolean;
  readonly isClosed: boolean;
  /** Offers the source's next items, in order. After them it is awaited again. */
  offer(items: readonly T[]): void;
  /** Marks that the source has nothing at present, so that the merge does not wait for it. */
  rest(): void;
  /** Marks that the source will have something, so that the merge waits for it. */
  expect(): void;
  /** Marks that the source has no more items. */
  close(): void;
}

interface LaneOwner<T> {
  filled(lane: BufferedLane<T>): void;
  awaited(by: 1 | -1): void;
}

class BufferedLane<T> implements MergeLane<T> {
  readonly number: number;
  readonly #usedUp: () => void;
  readonly #owner: LaneOwner<T>;
  #items: readonly T[] = [];
  #at = 0;
  #isAwaited = true;
  /** The state of the source once it holds nothing. */
  #next: "awaited" | "idle" | "closed" = "awaited";

  constructor(number: number, usedUp: () => void, owner: LaneOwner<T>) {
    this.number = number;
    this.#usedUp = usedUp;
    this.#owner = owner;
  }

  get isFilled(): boolean {
    return this.#at < this.#items.length;
  }

  get isAwaited(): boolean {
    return this.#isAwaited;
  }

  get isClosed(): boolean {
    return this.#next === "closed" && !this.isFilled;
  }

  get isUsedUp(): boolean {
    return this.#at === this.#items.length;
  }

  get first(): T {
    return this.#items[this.#at]!;
  }

  offer(items: readonly T[]): void {
    if (this.isFilled) throw new Error("a source offered lines before its previous ones were consumed");
    if (this.#next === "closed") throw new Error("a source offered lines after it ended");
    if (items.length === 0) return;
    this.#items = items;
    this.#at = 0;
    this.#next = "awaited";
    this.#setAwaited(false);
    this.#owner.filled(this);
  }

  rest(): void {
    this.#become("idle");
  }

  expect(): void {
    this.#become("awaited");
  }

  close(): void {
    this.#become("closed");
  }

  /** Takes the first item. Only the merge calls this. */
  shift(): T {
    return this.#items[this.#at++]!;
  }

  /** Ends an offer that is used up. Only the merge calls this. */
  end(): void {
    this.#items = [];
    this.#at = 0;
    this.#setAwaited(this.#next === "awaited");
    this.#usedUp();
  }

  #become(next: "awaited" | "idle" | "closed"): void {
    if (this.#next === "closed") return;
    this.#next = next;
    if (!this.isFilled) this.#setAwaited(next === "awaited");
  }

  #setAwaited(isAwaited: boolean): void {
    if (isAwaited === this.#isAwaited) return;
    this.#isAwaited = isAwaited;
    this.#owner.awaited(isAwaited ? 1 : -1);
  }
}
