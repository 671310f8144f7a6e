/** Runs asynchronous work one piece after the other for each key, and side by side for different keys. */
export class KeyedQueue {
  /** The last piece of each key. These promises never reject: the caller gets the error. */
  readonly #last = new Map<string, Promise<void>>();

  run<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    const result = (this.#last.get(key) ?? Promise.resolve()).then(work);
    const forget = (): void => {
      if (this.#last.get(key) === settled) this.#last.delete(key);
    };
    const settled: Promise<void> = result.then(forget, forget);
    this.#last.set(key, settled);
    return result;
  }

  isBusy(key: string): boolean {
    return this.#last.has(key);
  }

  /** Resolves when all work that was given until now has ended. */
  async settled(): Promise<void> {
    await Promise.all(this.#last.values());
  }
}
