/** A list of listeners. When one throws, the others are called nevertheless. */
import type { Log } from "../../log/log.js";
import { stackOf } from "../../log/stack-trace.js";
export class Listeners<T extends readonly unknown[]> {
  readonly #what: string;
  readonly #log: Log;
  readonly #listeners = new Set<(...args: T) => void>();

  constructor(what: string, log: Log) {
    this.#what = what;
    this.#log = log;
  }

  /** Adds a listener. @returns a function that removes it */
  add(listener: (...args: T) => void): () => void {
    const own = (...args: T) => listener(...args);
    this.#listeners.add(own);
    return () => this.#listeners.delete(own);
  }

  /** Notifies all listeners. */
  tell(...args: T): void {
    for (const listener of [...this.#listeners]) {
      try {
        listener(...args);
      } catch (error) {
        this.#log(`raft: a listener for ${this.#what} failed: ${stackOf(error)}`, "warning");
      }
    }
  }
}
