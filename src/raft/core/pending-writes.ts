/**
 * A write that was handed out and is not known to be durable. A write proves nothing about entries that were overwritten after it was
 * handed out, not even when the same entry is written again later. An overwrite therefore reduces what the writes before it prove.
 */
export interface PendingWrite {
  readonly sequence: number;
  /** The index up to which the log is durable once this write is. */
  provesUpTo: number;
  /** The index of the snapshot in this write; 0 when there is none. */
  readonly snapshot: number;
  /** The term in which this write records the member's vote for itself; 0 when it does not. */
  readonly ownVote: number;
}

export class PendingWrites {
  #queue: PendingWrite[] = [];

  /** Records a write that was handed out. @param write a write with a greater sequence than all earlier ones */
  add(write: PendingWrite): void {
    this.#queue.push(write);
  }

  /** Notes that the log is overwritten from this index on. */
  overwrittenFrom(index: number): void {
    for (const write of this.#queue) if (write.provesUpTo >= index) write.provesUpTo = index - 1;
  }

  /** Removes and returns the writes up to a sequence, in order. */
  takeUpTo(sequence: number): readonly PendingWrite[] {
    let count = 0;
    while (count < this.#queue.length && this.#queue[count]!.sequence <= sequence) count++;
    if (count === 0) return NONE;
    if (count === this.#queue.length) {
      const all = this.#queue;
      this.#queue = [];
      return all;
    }
    return this.#queue.splice(0, count);
  }
}

const NONE: readonly PendingWrite[] = [];
