import type { Entry, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import { ownBytes } from "./own-bytes.js";
import { PendingWrites } from "./pending-writes.js";

/** The bytes that an entry takes on the wire besides its data: type, term, index and lengths. */
const FRAME_BYTES = 16;

/**
 * The log in memory. These indexes track how far its entries have been processed:
 * ```
 *   first ≤ … applied ≤ handedOut ≤ committed ≤ last       by the state machine
 *               persisted ≤ written ≤ last                 by the disk
 * ```
 * Entries are handed out to be applied once they are committed and durable here. Terms that are no longer known are undefined.
 */
export class RaftLog {
  committed: number;
  applied: number;
  readonly writes = new PendingWrites();
  /** The newest snapshot that can be sent to a follower; its index is 0 when there is none. */
  snapshot: SnapshotMetadata;
  /** A received snapshot that is not durable, or not restored into the state machine, yet. */
  pendingSnapshot: SnapshotMetadata | undefined;

  #entries: Entry[];
  #first: number;
  /** The term of the entry before the first one. */
  #termBefore: number | undefined;
  #bytes: number;
  #handedOut: number;
  #persisted: number;
  #written: number;
  #isSnapshotWritten = true;
  #isSnapshotPersisted = true;
  /** The page that was read last. It is cached because several followers mostly need the same one. */
  #page: { first: number; last: number; bytes: number; entries: readonly Entry[]; size: number } | undefined;

  /**
   * Creates the log from stored state.
   * @param entries consecutive entries; old ones may precede the snapshot's index
   * @throws RangeError when there is a gap
   */
  constructor(snapshot: SnapshotMetadata, entries: readonly Entry[], committed: number, applied: number) {
    for (let i = 1; i < entries.length; i++) {
      if (entries[i]!.Index !== entries[0]!.Index + i) {
        throw new RangeError(`the log jumps from entry ${entries[i - 1]!.Index} to entry ${entries[i]!.Index}`);
      }
    }
    const start = entries[0]?.Index ?? snapshot.index + 1;
    if (start > snapshot.index + 1) {
      throw new RangeError(`the log begins at entry ${start}, but the snapshot ends at ${snapshot.index}`);
    }
    // The snapshot has replaced entries that contradict it or that end before it.
    const atSnapshot = snapshot.index < start ? undefined : entries[snapshot.index - start];
    const follows = snapshot.index === start - 1 || atSnapshot?.Term === snapshot.term;
    this.#entries = follows ? entries.slice() : [];
    this.#first = follows ? start : snapshot.index + 1;
    this.#termBefore = this.#first - 1 === snapshot.index ? snapshot.term : this.#first === 1 ? 0 : undefined;
    this.#bytes = totalBytes(this.#entries);
    this.snapshot = snapshot;
    this.#persisted = this.last;
    this.#written = this.last;
    if (applied > this.last) throw new RangeError(`entry ${applied} is applied, but the log ends at ${this.last}`);
    this.applied = Math.max(applied, snapshot.index);
    this.#handedOut = this.applied;
    // A commit index is written without a sync, and a torn write may have lost the entries that it refers to.
    this.committed = Math.min(Math.max(committed, this.applied), this.last);
  }

  /** The index of the first entry in the log, or one more than the last index when the log is empty. */
  get first(): number {
    return this.#first;
  }

  get last(): number {
    return this.#first + this.#entries.length - 1;
  }

  get lastTerm(): number {
    return this.term(this.last) ?? 0;
  }

  get persisted(): number {
    return this.#persisted;
  }

  get handedOut(): number {
    return this.#handedOut;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The term of an entry; undefined before the log's start and after its end. */
  term(index: number): number | undefined {
    const at = index - this.#first;
    if (at >= 0) return this.#entries[at]?.Term;
    return at === -1 ? this.#termBefore : undefined;
  }

  has(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /** Whether a log whose last entry has this index and term contains all entries that this log could have committed (section 5.4.1). */
  isUpToDate(index: number, term: number): boolean {
    const { lastTerm } = this;
    return term > lastTerm || (term === lastTerm && index >= this.last);
  }

  /**
   * The point up to which two logs may still match: the greatest index, at most the given one, whose term is at most the given term. The
   * term at that index is returned too, or 0 when it is not known.
   */
  agreementBefore(index: number, term: number): { readonly index: number; readonly term: number } {
    for (let at = index; at > 0; at--) {
      const own = this.term(at);
      if (own === undefined) return { index: at, term: 0 };
      if (own <= term) return { index: at, term: own };
    }
    return { index: 0, term: 0 };
  }

  at(index: number): Entry | undefined {
    return this.#entries[index - this.#first];
  }

  /** The entries from an index on, limited to a number of bytes but at least one when there is any. The caller must not modify the array. */
  page(from: number, maxBytes: number): readonly Entry[] {
    return this.#readPage(from, maxBytes).entries;
  }

  /** The number of bytes in the page that was read last. */
  get pageBytes(): number {
    return this.#page?.size ?? 0;
  }

  /** Appends entries after the last one. */
  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const Data = ownBytes(entry.Data);
      this.#entries.push(Data === entry.Data ? entry : { ...entry, Data });
      this.#bytes += entryBytes(entry);
    }
  }

  /** Removes all entries from an index on. @throws RangeError when the entry at that index is committed */
  truncate(from: number): void {
    if (from <= this.committed)
      throw new RangeError(`cannot truncate at entry ${from}: ${this.committed} is committed`);
    if (from > this.last) return;
    const kept = from - this.#first;
    for (let i = kept; i < this.#entries.length; i++) this.#bytes -= entryBytes(this.#entries[i]!);
    this.#entries.length = kept;
    this.#persisted = Math.min(this.#persisted, from - 1);
    this.#written = Math.min(this.#written, from - 1);
    this.writes.overwrittenFrom(from);
    this.#page = undefined;
  }

  /** Replaces the whole log by a received snapshot. */
  restore(snapshot: SnapshotMetadata): void {
    this.#entries = [];
    this.#first = snapshot.index + 1;
    this.#termBefore = snapshot.term;
    this.#bytes = 0;
    this.#page = undefined;
    this.committed = snapshot.index;
    this.#handedOut = snapshot.index;
    this.#persisted = 0;
    this.#written = snapshot.index;
    this.writes.overwrittenFrom(0);
    this.snapshot = snapshot;
    this.pendingSnapshot = snapshot;
    this.#isSnapshotWritten = false;
    this.#isSnapshotPersisted = false;
  }

  /** Records a snapshot that the caller has made, and discards the entries before keepFrom, as far as the snapshot covers them. */
  compact(snapshot: SnapshotMetadata, keepFrom: number): void {
    if (snapshot.index > this.applied) {
      throw new RangeError(`cannot compact to entry ${snapshot.index}: only ${this.applied} is applied`);
    }
    if (snapshot.index > this.snapshot.index) this.snapshot = snapshot;
    const from = Math.min(keepFrom, this.snapshot.index + 1);
    if (from <= this.#first) return;
    this.#termBefore = this.term(from - 1);
    const dropped = from - this.#first;
    for (let i = 0; i < dropped; i++) this.#bytes -= entryBytes(this.#entries[i]!);
    this.#entries = this.#entries.slice(dropped);
    this.#first = from;
    this.#page = undefined;
  }

  get hasUnwritten(): boolean {
    return this.#written < this.last;
  }

  get hasUnwrittenSnapshot(): boolean {
    return !this.#isSnapshotWritten;
  }

  /** Takes the entries that are to be written now. They count as written from here on, though not as persisted. */
  takeUnwritten(): readonly Entry[] {
    if (this.#written >= this.last) return NONE;
    const entries = this.#readPage(this.#written + 1, Number.POSITIVE_INFINITY).entries;
    this.#written = this.last;
    return entries;
  }

  takeUnwrittenSnapshot(): SnapshotMetadata | undefined {
    if (this.#isSnapshotWritten) return undefined;
    this.#isSnapshotWritten = true;
    return this.pendingSnapshot;
  }

  /** Records that the log is durable up to this index. */
  persistedTo(index: number): void {
    if (index > this.#persisted) this.#persisted = index;
  }

  snapshotPersisted(index: number): void {
    if (this.pendingSnapshot?.index !== index) return;
    this.#isSnapshotPersisted = true;
    this.#settleSnapshot();
  }

  get hasNextCommitted(): boolean {
    return this.pendingSnapshot === undefined && this.#handedOut < Math.min(this.committed, this.#persisted);
  }

  /** Takes the next page of committed entries that may be applied. */
  takeCommitted(maxBytes: number): readonly Entry[] {
    if (!this.hasNextCommitted) return NONE;
    const from = this.#handedOut + 1;
    const until = Math.min(this.committed, this.#persisted);
    let bytes = 0;
    let to = from;
    for (; to <= until; to++) {
      bytes += entryBytes(this.at(to)!);
      if (bytes > maxBytes && to > from) break;
    }
    this.#handedOut = to - 1;
    return this.#entries.slice(from - this.#first, to - this.#first);
  }

  /** Records that the state machine has applied all entries up to an index. @throws RangeError when that entry was never handed out */
  appliedTo(index: number): void {
    if (index > this.#handedOut) {
      throw new RangeError(`entry ${index} is reported as applied, but only ${this.#handedOut} was delivered`);
    }
    this.applied = Math.max(this.applied, index);
    this.#settleSnapshot();
  }

  #settleSnapshot(): void {
    if (this.pendingSnapshot === undefined || !this.#isSnapshotPersisted) return;
    if (this.applied >= this.pendingSnapshot.index) this.pendingSnapshot = undefined;
  }

  #readPage(from: number, maxBytes: number): { readonly entries: readonly Entry[] } {
    const { last } = this;
    const known = this.#page;
    if (known?.first === from && known.last === last) {
      const reachesEnd = known.entries.length === last - from + 1;
      if (known.bytes === maxBytes || (reachesEnd && known.size <= maxBytes)) return known;
    }
    const start = from - this.#first;
    let end = start;
    let size = 0;
    for (; end < this.#entries.length; end++) {
      const bytes = entryBytes(this.#entries[end]!);
      if (size + bytes > maxBytes && end > start) break;
      size += bytes;
    }
    this.#page = { first: from, last, bytes: maxBytes, entries: this.#entries.slice(start, end), size };
    return this.#page;
  }
}

const NONE: readonly Entry[] = [];

export function entryBytes(entry: Entry): number {
  return entry.Data.length + FRAME_BYTES;
}

export function totalBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.Data.length + FRAME_BYTES;
  return bytes;
}
