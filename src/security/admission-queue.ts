/**
 * Admits what arrives in a burst a few at a time: a fixed number in each turn of the event loop, in the order of arrival. A turn with all
 * of them would be long, and other work of this process, such as sending the leader's heartbeats, would be late.
 */
export class AdmissionQueue<T> {
  readonly #perTurn: number;
  readonly #pass: (item: T) => void;
  #waiting: T[] = [];
  /** The index of the first queued item. */
  #next = 0;

  /** Creates a queue that calls `pass` for at most `perTurn` items in each turn of the event loop. @param pass must not throw */
  constructor(perTurn: number, pass: (item: T) => void) {
    this.#perTurn = perTurn;
    this.#pass = pass;
  }

  /** The number of queued items. */
  get size(): number {
    return this.#waiting.length - this.#next;
  }

  /** Queues an item, which is admitted in a later turn of the event loop. */
  enter(item: T): void {
    this.#waiting.push(item);
    if (this.#waiting.length === 1) setImmediate(() => this.#admitBatch());
  }

  #admitBatch(): void {
    const end = Math.min(this.#next + this.#perTurn, this.#waiting.length);
    while (this.#next < end) this.#pass(this.#waiting[this.#next++]!);
    if (this.#next < this.#waiting.length) {
      setImmediate(() => this.#admitBatch());
      return;
    }
    this.#waiting = [];
    this.#next = 0;
  }
}
