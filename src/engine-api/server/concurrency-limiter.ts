/** Limits how many requests are handled at once. Others wait in a queue, up to a time limit. */
import { ApiError } from "../route.js";

/** How long a request may be queued: long enough for a burst to drain, while sustained overload is answered with 503. */
const QUEUE_TIMEOUT_MS = 30_000;

export class ConcurrencyLimiter {
  readonly #limit: number;
  readonly #queue = new Set<() => void>();
  #running = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Runs the work as soon as a slot is free. @throws ApiError when the wait took too long; also throws what the work throws */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#running >= this.#limit) await this.#wait();
    else this.#running++;
    try {
      return await work();
    } finally {
      const [next] = this.#queue;
      // The next request takes over this slot, so the count stays the same.
      if (next) next();
      else this.#running--;
    }
  }

  #wait(): Promise<void> {
    return new Promise((resolve, reject) => {
      const begin = () => {
        clearTimeout(timer);
        this.#queue.delete(begin);
        resolve();
      };
      const timer = setTimeout(() => {
        this.#queue.delete(begin);
        reject(new ApiError(503, "too many requests at once: try again in a moment"));
      }, QUEUE_TIMEOUT_MS);
      this.#queue.add(begin);
    });
  }
}
