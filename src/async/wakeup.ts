/** Lets a loop that ends with a signal wait for events. The wait never rejects. */
import { setTimer } from "./timeout.js";

/** Counts events, so that a loop misses none that happens while it is busy, and handles many of them as one. */
export class Wakeup {
  readonly #waiting = new Set<() => void>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  wake(): void {
    this.#count++;
    for (const resume of this.#waiting) resume();
  }

  /** Waits until the count is another than that which was seen, the time is up, or the signal is aborted. @returns the count */
  async after(seen: number, signal: AbortSignal, timeoutMs?: number): Promise<number> {
    if (seen !== this.#count || signal.aborted) return this.#count;
    await new Promise<void>((resolve) => {
      const resume = () => {
        clearTimeout(timer);
        signal.removeEventListener("abort", resume);
        this.#waiting.delete(resume);
        resolve();
      };
      const timer = timeoutMs === undefined ? undefined : setTimer(resume, timeoutMs);
      signal.addEventListener("abort", resume);
      this.#waiting.add(resume);
    });
    return this.#count;
  }
}
