/** The queue of records to write, which decides how many are combined into one write. */
import type { Entry, HardState } from "../../api/generated/raftpb/raft.js";
import { laterCompactionPoint, type RecordContent } from "./record-content.js";

/** The most bytes that may wait. It is far more than a member accepts, so exceeding it means that the disk has stalled. */
const MAX_WAITING_BYTES = 1 << 30;
/** An upper estimate of what an entry's term, index, type and framing add to its data. */
const ENTRY_OVERHEAD_BYTES = 32;

interface QueuedWrite {
  readonly content: RecordContent;
  readonly bytes: number;
  readonly mustSync: boolean;
  /** Whether a new segment begins after this content. */
  readonly rolls: boolean;
  /** The promise of the batch, which only the last part of a batch has. */
  readonly outcome: { readonly resolve: () => void; readonly reject: (error: Error) => void } | undefined;
}

export interface WriteGroup {
  /** The content to write; undefined when nothing has to be written now. */
  readonly content: RecordContent | undefined;
  readonly rolls: boolean;
}

export class WriteQueue {
  readonly #maxGroupBytes: number;
  #waiting: QueuedWrite[] = [];
  #waitingBytes = 0;
  /** The items that were taken and are not settled yet. */
  #taken: QueuedWrite[] = [];
  /** The hard state after the items that were taken. */
  #hardState: HardState;
  /** Whether {@link #hardState} was deferred, because it did not justify a write of its own. It is written with the next record. */
  #isDeferred = false;

  constructor(maxGroupBytes: number, hardState: HardState) {
    this.#maxGroupBytes = maxGroupBytes;
    this.#hardState = hardState;
  }

  /** Queues content. @throws RangeError when too much is waiting */
  add(content: RecordContent, mustSync: boolean, rolls: boolean): Promise<void> {
    let bytes = 0;
    for (const { Data } of content.entries) bytes += Data.length + ENTRY_OVERHEAD_BYTES;
    if (this.#waitingBytes + bytes > MAX_WAITING_BYTES) {
      throw new RangeError(`${this.#waitingBytes} bytes are waiting to be written: the disk is too slow`);
    }
    this.#waitingBytes += bytes;
    return new Promise((resolve, reject) => {
      const outcome = { resolve, reject };
      const needsWrite = mustSync || content.entries.length > 0;
      if (bytes <= this.#maxGroupBytes) {
        this.#waiting.push({ content, bytes, mustSync: needsWrite, rolls, outcome });
      } else {
        this.#addInParts(content, rolls, outcome);
      }
    });
  }

  /** Takes the next group to write; undefined when nothing waits. {@link settle} or {@link rejectAll} must follow. */
  take(): WriteGroup | undefined {
    let count = 0;
    let bytes = 0;
    let mustSync = false;
    let rolls = false;
    for (const next of this.#waiting) {
      if (count > 0 && (bytes + next.bytes > this.#maxGroupBytes || next.content.restart)) break;
      count++;
      bytes += next.bytes;
      mustSync ||= next.mustSync && !next.rolls;
      rolls = next.rolls;
      if (rolls || next.content.mark) break;
    }
    if (count === 0) return undefined;
    this.#taken = this.#waiting.splice(0, count);
    this.#waitingBytes -= bytes;
    const merged = this.#merge(this.#taken);
    if (mustSync) {
      const content = this.#isDeferred ? { ...merged, hardState: this.#hardState } : merged;
      this.#isDeferred = false;
      return { content, rolls };
    }
    if (merged.hardState) this.#isDeferred = true;
    return { content: undefined, rolls };
  }

  /** Resolves the promises of the items that were taken, because they are written. */
  settle(): void {
    const taken = this.#taken;
    this.#taken = [];
    for (const { outcome } of taken) outcome?.resolve();
  }

  rejectAll(error: Error): void {
    const all = [...this.#taken, ...this.#waiting];
    this.#taken = [];
    this.#waiting = [];
    this.#waitingBytes = 0;
    for (const { outcome } of all) outcome?.reject(error);
  }

  /**
   * Splits a large batch. The first part has the term and the vote, so that the log never has an entry of a term that the member does not
   * know. The last part has the commit index.
   */
  #addInParts({ entries, hardState, ...rest }: RecordContent, rolls: boolean, outcome: QueuedWrite["outcome"]): void {
    const parts = split(entries, this.#maxGroupBytes);
    const early = hardState && { ...hardState, commit: EARLIER_COMMIT };
    for (const [at, part] of parts.entries()) {
      const isLast = at === parts.length - 1;
      this.#waiting.push({
        content: isLast ? { ...rest, entries: part.entries, hardState } : { entries: part.entries, hardState: early },
        bytes: part.bytes,
        mustSync: true,
        rolls: isLast && rolls,
        outcome: isLast ? outcome : undefined,
      });
    }
  }

  #merge(taken: readonly QueuedWrite[]): RecordContent {
    let merged: RecordContent | undefined;
    for (const { content } of taken) {
      const { hardState } = content;
      if (hardState) {
        const commit = hardState.commit === EARLIER_COMMIT ? this.#hardState.commit : hardState.commit;
        this.#hardState = { ...hardState, commit };
      }
      merged = merged ? join(merged, content) : content;
    }
    return merged?.hardState ? { ...merged, hardState: this.#hardState } : merged!;
  }
}

/** A placeholder for the previous commit index. */
const EARLIER_COMMIT = -1;

function join(a: RecordContent, b: RecordContent): RecordContent {
  return {
    restart: a.restart,
    entries: b.entries.length === 0 ? a.entries : a.entries.length === 0 ? b.entries : a.entries.concat(b.entries),
    hardState: b.hardState ?? a.hardState,
    identity: b.identity ?? a.identity,
    kept: a.kept && b.kept ? laterCompactionPoint(a.kept, b.kept) : (b.kept ?? a.kept),
    mark: b.mark,
  };
}

function split(entries: readonly Entry[], maxBytes: number): { readonly entries: Entry[]; readonly bytes: number }[] {
  const parts: { entries: Entry[]; bytes: number }[] = [];
  for (const entry of entries) {
    const bytes = entry.Data.length + ENTRY_OVERHEAD_BYTES;
    const last = parts.at(-1);
    if (last && last.bytes + bytes <= maxBytes) {
      last.entries.push(entry);
      last.bytes += bytes;
    } else {
      parts.push({ entries: [entry], bytes });
    }
  }
  return parts;
}
