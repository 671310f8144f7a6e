/** Promises of passing time that end without an error when nobody waits for them any more, as most do. */
import { setTimeout as sleep } from "node:timers/promises";

/** Resolves after the given time, or as soon as the signal is aborted. */
export async function pause(durationMs: number, signal?: AbortSignal): Promise<void> {
  try {
    await sleep(durationMs, undefined, { signal });
  } catch (error) {
    if ((error as Error).name !== "AbortError") throw error;
  }
}

/** A timeout that usually does not expire. Cancelling it has no side effects, whereas a pause that is aborted creates an error each time. */
export class Timeout {
  readonly expired: Promise<void>;
  #timer: NodeJS.Timeout | undefined;

  constructor(durationMs: number) {
    this.expired = new Promise((resolve) => {
      this.#timer = setTimeout(resolve, durationMs);
    });
  }

  /** Cancels the timeout: {@link expired} then never resolves. */
  cancel(): void {
    clearTimeout(this.#timer);
  }
}
