/**
 * The registration limit restricts how often a node may begin a session, so that a node that cannot keep one does not keep the log busy. The limits
 * are SwarmKit's. The module is pure.
 */

/** A node may register three times in eight seconds, as in SwarmKit. */
const MAX_REGISTRATIONS = 3;
const WINDOW_MS = 8000;
/** Expired windows are deleted when there are this many; a smaller map takes too little memory to be worth scanning. */
const PRUNE_AT = 10_000;

interface Window {
  readonly sinceMs: number;
  count: number;
}

export class RegistrationLimit {
  readonly #windows = new Map<string, Window>();

  /**
   * Counts a registration.
   * @returns whether the node may begin one more session now
   */
  admit(nodeId: string, nowMs: number): boolean {
    const window = this.#windows.get(nodeId);
    if (!window || nowMs - window.sinceMs >= WINDOW_MS) {
      if (this.#windows.size >= PRUNE_AT) this.#prune(nowMs);
      this.#windows.set(nodeId, { sinceMs: nowMs, count: 1 });
      return true;
    }
    window.count++;
    return window.count <= MAX_REGISTRATIONS;
  }

  #prune(nowMs: number): void {
    for (const [nodeId, { sinceMs }] of this.#windows) {
      if (nowMs - sinceMs >= WINDOW_MS) this.#windows.delete(nodeId);
    }
  }
}
