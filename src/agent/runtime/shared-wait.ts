/** Sharing of a pending operation. */

/** Shares one pending promise among all callers (single flight). A result is kept; after a failure, the next caller starts a new attempt. */
export class SharedWait<Result> {
  readonly #begin: () => Promise<Result>;
  #current: Promise<Result> | undefined;

  constructor(begin: () => Promise<Result>) {
    this.#begin = begin;
  }

  async result(): Promise<Result> {
    const current = this.#current ?? this.#begin();
    this.#current = current;
    try {
      return await current;
    } catch (error) {
      if (this.#current === current) this.#current = undefined;
      throw error;
    }
  }
}
