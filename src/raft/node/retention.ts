/** Decides how much of the log is kept after a snapshot, so that a follower that is slightly behind does not need a snapshot. */
import type { FollowerStatus } from "../core/machine.js";
import type { MemberId } from "../core/member-id.js";

export interface RetentionLimits {
  readonly keepEntries: number;
  readonly keepEntriesForFollowers: number;
  readonly keepBytes: number;
}

/** The sizes of the newest applied entries, as far back as any retention rule may need them. */
export class EntrySizes {
  readonly #limits: RetentionLimits;
  #sizes: number[] = [];
  /** The index of the newest entry. */
  #last = 0;

  constructor(limits: RetentionLimits) {
    this.#limits = limits;
  }

  /** The number of sizes to remember. It is read each time, because the limits can change while the member runs. */
  get #limit(): number {
    return Math.max(this.#limits.keepEntries, this.#limits.keepEntriesForFollowers);
  }

  /** Adds the entries up to an index. @param bytes the total size of the entries since the previous call, which is divided evenly among them */
  add(index: number, bytes: number): void {
    const count = index - this.#last;
    if (count <= 0) return;
    if (count > this.#limit) this.#sizes = [];
    for (let i = Math.min(count, this.#limit); i > 0; i--) this.#sizes.push(bytes / count);
    this.#last = index;
    // The array is truncated only rarely, so that adding to it stays cheap.
    if (this.#sizes.length > 2 * this.#limit) this.#sizes = this.#sizes.slice(-this.#limit);
  }

  /** Resets the sizes, because the log up to this index has been discarded. */
  restart(index: number): void {
    this.#sizes = [];
    this.#last = index;
  }

  /**
   * Finds how many of the newest entries fit into a size limit.
   * @returns the lowest index from which on the log takes at most this number of bytes
   */
  lowestWithin(maxBytes: number): number {
    let bytes = 0;
    for (let at = this.#sizes.length - 1; at >= 0; at--) {
      bytes += this.#sizes[at]!;
      if (bytes > maxBytes) return this.#last - (this.#sizes.length - 1 - at) + 1;
    }
    return 1;
  }
}

/**
 * Computes where the log is truncated after a snapshot.
 * @param followers the followers as the leader sees them; empty on other members
 * @param lowestByBytes the first entry that the limit of bytes allows to keep
 * @returns the index of the first entry that is kept after a snapshot of `snapshotIndex`
 */
export function keepFrom(
  snapshotIndex: number,
  self: MemberId,
  followers: readonly FollowerStatus[],
  limits: RetentionLimits,
  lowestByBytes: number,
): number {
  const always = snapshotIndex - limits.keepEntries + 1;
  const wanted = followers
    .filter(
      ({ id, recentlyActive, match, pendingSnapshot }) => id !== self && recentlyActive && match + pendingSnapshot > 0,
    )
    .map(({ match, pendingSnapshot }) => Math.max(match, pendingSnapshot) + 1);
  const atMost = snapshotIndex - limits.keepEntriesForFollowers + 1;
  const from = Math.max(Math.min(always, ...wanted), Math.min(always, atMost), lowestByBytes);
  return Math.max(1, Math.min(from, snapshotIndex + 1));
}
