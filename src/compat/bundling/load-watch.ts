/**
 * Switches V8 from saving memory to speed while many requests arrive. The memory-saving settings suit an idle node, but under load they triple the
 * CPU time of each request.
 */
import { optimizeFor } from "./v8-settings.js";

/** The sampling interval. With one second, the limits below are in requests per second and in seconds. */
const POLL_INTERVAL_MS = 1000;
/** The number of requests per interval that counts as load. Dashboards and people stay below it. */
const BUSY_REQUESTS = 200;
/**
 * How many intervals without load must pass before V8 saves memory again. Load often comes in bursts, and code that V8 drops in between would have to
 * be optimized again.
 */
const COOLDOWN_INTERVALS = 30;

export class LoadWatch {
  #requests = 0;
  #isBusy = false;
  /** The number of consecutive intervals with few requests. */
  #quietIntervals = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly optimize: typeof optimizeFor = optimizeFor,
    private readonly pollIntervalMs = POLL_INTERVAL_MS,
  ) {}

  request(): void {
    this.#timer ??= setInterval(() => this.#poll(), this.pollIntervalMs).unref();
    if (++this.#requests === BUSY_REQUESTS) this.#set(true);
  }

  #poll(): void {
    this.#quietIntervals = this.#requests >= BUSY_REQUESTS ? 0 : this.#quietIntervals + 1;
    if (this.#quietIntervals >= COOLDOWN_INTERVALS) this.#set(false);
    if (this.#requests === 0 && !this.#isBusy) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    this.#requests = 0;
  }

  #set(isBusy: boolean): void {
    if (isBusy === this.#isBusy) return;
    this.#isBusy = isBusy;
    this.optimize(isBusy ? "speed" : "memory");
  }
}
