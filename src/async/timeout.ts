/** Promises that wait for a time or for an abort signal. */

/** Sets a timer whose time may have passed already. `setTimeout` would print a warning about a negative delay. */
export function setTimer(action: () => void, delayMs: number): NodeJS.Timeout {
  return setTimeout(action, Math.max(0, delayMs));
}

/** Calls `action` once, `delayMs` from now. @returns a function that cancels the call */
export function after(delayMs: number, action: () => void): () => void {
  const timer = setTimer(action, delayMs);
  return () => clearTimeout(timer);
}

/** Resolves after the given time, or as soon as the signal is aborted. */
export function pause(durationMs: number, signal?: AbortSignal): Promise<void> {
  return pauseOn({ after }, durationMs, signal);
}

/** Does the same with the timers of a clock. */
export function pauseOn(
  clock: { readonly after: typeof after },
  durationMs: number,
  signal?: AbortSignal,
): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  // Node's own timer with a signal creates an error with a stack trace at each abort.
  return new Promise((resolve) => {
    const end = () => {
      cancel();
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const cancel = clock.after(durationMs, end);
    signal?.addEventListener("abort", end);
  });
}

/** A timeout that usually does not expire. Cancelling it has no side effects, whereas aborting a signal creates an error each time. */
export class Timeout {
  readonly expired: Promise<void>;
  #timer: NodeJS.Timeout | undefined;

  constructor(durationMs: number) {
    this.expired = new Promise((resolve) => {
      this.#timer = setTimer(resolve, durationMs);
    });
  }

  /** Cancels the timeout: {@link expired} then never resolves. */
  cancel(): void {
    clearTimeout(this.#timer);
  }
}

/** Waits for a promise, but no longer than the given time. @returns undefined when the time is over first */
export function within<T>(durationMs: number, work: Promise<T>): Promise<T | undefined> {
  const timeout = new Timeout(durationMs);
  return Promise.race([work, timeout.expired.then(() => undefined)]).finally(() => timeout.cancel());
}

/** Resolves when the signal is aborted. */
export function aborted(signal: AbortSignal): Promise<undefined> {
  if (signal.aborted) return Promise.resolve(undefined);
  return new Promise((resolve) => signal.addEventListener("abort", () => resolve(undefined), { once: true }));
}

/** Waits for a promise. @throws the signal's reason as soon as it is aborted */
export function abortable<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}
