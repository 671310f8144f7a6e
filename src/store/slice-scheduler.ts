/**
 * Schedules long computations on the event loop. Each runs in slices of a few milliseconds, so that it does not delay sockets and timers. If several
 * waited with setImmediate, all their slices would run in the same turn, which would take as long as all of them together. So they wait here, and one
 * slice runs in every other turn. The turns in between handle the events that arrived during a slice.
 */
export class SliceScheduler {
  /** The waiting computations, in the order of their arrival. */
  readonly #waiting: (() => void)[] = [];
  #isScheduled = false;

  /** Resolves in a later turn of the event loop, in which no other waiting computation runs. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#isScheduled) return;
      this.#isScheduled = true;
      setImmediate(() => this.#serve());
    });
  }

  #serve(): void {
    this.#waiting.shift()!();
    setImmediate(() => {
      if (this.#waiting.length > 0) setImmediate(() => this.#serve());
      else this.#isScheduled = false;
    });
  }
}
