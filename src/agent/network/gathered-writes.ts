/** Coalescing of writes. */

/** Coalesces the write requests that arrive during a write into a single next write, which includes the changes of all their callers. */
export class GatheredWrites {
  readonly #write: () => Promise<void>;
  #inFlight: Promise<void> = Promise.resolve();
  /** The write after the one in progress. It includes everything that has changed when it begins. */
  #next: Promise<void> | undefined;

  /**
   * Wraps a function that writes the state.
   * @param write writes the whole state as it is at the moment of the call
   */
  constructor(write: () => Promise<void>) {
    this.#write = write;
  }

  /** Resolves when the current state is written. @throws what the write throws; the next write is attempted all the same */
  request(): Promise<void> {
    this.#next ??= this.#inFlight.then(() => {
      this.#next = undefined;
      const done = this.#write();
      this.#inFlight = done.catch(() => {});
      return done;
    });
    return this.#next;
  }
}
