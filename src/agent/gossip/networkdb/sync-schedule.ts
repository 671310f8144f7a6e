/**
 * Keeps the members whose tables may differ from this node's. A sync has two steps: a push/pull, after which each side knows the other as a member
 * and its networks, and then a bulk sync. It is repeated until an answer shows that the member has this node's entries. The class is pure.
 */
import { exponentialBackoffMs } from "../../../async/exponential-backoff.js";

interface Pending {
  attempts: number;
  dueMs: number;
  awaitsPushPull: boolean;
  /** The Lamport time of the first request; an answer with a later time has seen it. */
  requestTime?: number;
}

const RETRY = { firstMs: 1000, maxMs: 30_000 };
/** The limit on syncs that begin together, since Docker answers each with its whole tables. */
const MAX_AT_ONCE = 8;

export class SyncSchedule {
  readonly #pending = new Map<string, Pending>();

  has(name: string): boolean {
    return this.#pending.has(name);
  }

  /** Begins a sync anew, because something has changed that one in progress may have missed. */
  restart(name: string): void {
    this.#pending.set(name, { attempts: 0, dueMs: -Infinity, awaitsPushPull: false });
  }

  /** Begins a sync. One in progress keeps its backoff, but must check what was sent since its request too. */
  want(name: string): void {
    const pending = this.#pending.get(name);
    if (pending) pending.requestTime = undefined;
    else this.restart(name);
  }

  end(name: string): void {
    this.#pending.delete(name);
  }

  /** Returns the members that are due for the first step. */
  take(nowMs: number): string[] {
    const names: string[] = [];
    for (const [name, pending] of this.#pending) {
      if (names.length === MAX_AT_ONCE) break;
      if (pending.dueMs > nowMs) continue;
      pending.dueMs = nowMs + exponentialBackoffMs(RETRY, pending.attempts++);
      pending.awaitsPushPull = true;
      names.push(name);
    }
    return names;
  }

  /** Records a push/pull with a member. @returns whether the request is due now, with this Lamport time */
  introduced(name: string, lTime: number): boolean {
    const pending = this.#pending.get(name);
    if (!pending?.awaitsPushPull) return false;
    pending.awaitsPushPull = false;
    pending.requestTime ??= lTime;
    return true;
  }

  requestTimeOf(name: string): number | undefined {
    return this.#pending.get(name)?.requestTime;
  }
}
