/** A bounded queue of events that a listener has not read yet. */

/** The length of the queue at which a listener counts as too slow. It absorbs a burst of changes, and bounds the memory of a stalled client. */
const MAX_WAITING = 10_000;

export class Backlog {
  readonly #capacity: number;
  #waiting: Buffer[] = [];
  #isFull = false;
  #isClosed = false;
  #wake = () => {};

  constructor(capacity = MAX_WAITING) {
    this.#capacity = capacity;
  }

  add(part: Buffer): void {
    // Nothing is queued after the first event that was dropped, so that a listener never continues after a gap.
    this.#isFull ||= this.#waiting.length >= this.#capacity;
    if (this.#isFull) return;
    this.#waiting.push(part);
    this.#wake();
  }

  /** Closes the queue, and ends {@link read} without yielding the remaining events. */
  end(): void {
    this.#isClosed = true;
    this.#wake();
  }

  /** Yields the queued events until {@link end}. @throws Error where events were dropped */
  async *read(): AsyncGenerator<Buffer> {
    while (!this.#isClosed) {
      if (this.#waiting.length > 0) yield Buffer.concat(this.#waiting.splice(0));
      else if (this.#isFull) throw new Error("the client reads too slowly: later output was dropped");
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}
