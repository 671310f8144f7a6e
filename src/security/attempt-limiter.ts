/**
 * Rate-limits failed attempts, with a token bucket for each address. A wrong attempt takes a token, and tokens come back with
 * time. An address without tokens is rejected, right or wrong, so that guessing is slow however it is done; other addresses are not
 * affected.
 */
import { addressOf } from "./peer-address.js";

export interface AttemptLimits {
  /** How many wrong attempts are permitted at once. */
  readonly burst: number;
  /** The time until one more attempt is permitted. */
  readonly refillMs: number;
  /** How many addresses are remembered. Beyond that, the one whose last wrong attempt is the oldest is forgotten. */
  readonly addresses?: number;
}

/** The most addresses that are tracked. It trades memory against the number of addresses with which a client could evict its own bucket. */
const DEFAULT_ADDRESSES = 10_000;

interface Bucket {
  tokens: number;
  /** The time at which the tokens were counted. */
  atMs: number;
}

export class AttemptLimiter {
  readonly #limits: AttemptLimits;
  readonly #now: () => number;
  /** The buckets by address, in the order of their last attempts. */
  readonly #buckets = new Map<string, Bucket>();

  /** Creates a limiter in which every address has a full bucket. @param now returns the milliseconds of a monotonic clock */
  constructor(limits: AttemptLimits, now: () => number) {
    this.#limits = limits;
    this.#now = now;
  }

  /** How many addresses are remembered. */
  get size(): number {
    return this.#buckets.size;
  }

  /** Whether every attempt from this peer is rejected at present. @param peer "10.0.0.7:53210", or a socket's path */
  isBarred(peer: string): boolean {
    return this.#tokens(addressOf(peer)) < 1;
  }

  /** Records a wrong attempt of a peer, or any attempt where each one counts. */
  note(peer: string): void {
    const address = addressOf(peer);
    const tokens = Math.max(0, this.#tokens(address) - 1);
    this.#buckets.delete(address);
    this.#buckets.set(address, { tokens, atMs: this.#now() });
    this.#forget();
  }

  /** Records an attempt that costs something also when it is right. @returns false when there have been too many */
  take(peer: string): boolean {
    if (this.isBarred(peer)) return false;
    this.note(peer);
    return true;
  }

  #tokens(address: string): number {
    const { burst, refillMs } = this.#limits;
    const bucket = this.#buckets.get(address);
    return bucket ? Math.min(burst, bucket.tokens + (this.#now() - bucket.atMs) / refillMs) : burst;
  }

  /** Forgets the addresses that have all tokens back, from the oldest on, and one more where there are too many. */
  #forget(): void {
    for (const address of this.#buckets.keys()) {
      const isFull = this.#tokens(address) >= this.#limits.burst;
      if (!isFull && this.#buckets.size <= (this.#limits.addresses ?? DEFAULT_ADDRESSES)) return;
      this.#buckets.delete(address);
    }
  }
}
