/**
 * Writes the log with group commit over segments. There is one durable write at a time, and everything that arrives meanwhile is written
 * together with the next one, as one sealed record.
 */
import type { HardState, SnapshotMetadata } from "../../api/generated/raftpb/raft.js";
import type { KeyRing } from "../../security/at-rest/key-ring.js";
import type { Disk } from "../disk/disk.js";
import { ActiveSegment, markContinued } from "./active-segment.js";
import { recordBytes } from "./record.js";
import { type CompactionPoint, encodeContent, laterCompactionPoint, type RecordContent } from "./record-content.js";
import type { RecoveredLog, SegmentEnd, SegmentSummary } from "./recovery.js";
import { NO_PREVIOUS } from "./segment-header.js";
import { SegmentPreparer } from "./segment-preparer.js";
import { WriteQueue } from "./write-queue.js";

export interface LogWriterOptions {
  readonly disk: Disk;
  readonly keyRing: KeyRing;
  readonly segmentBytes: number;
  readonly maxGroupBytes: number;
  readonly randomBytes: (size: number) => Uint8Array;
  /** Returns the time in milliseconds. */
  readonly now: () => number;
  readonly syncTimes: SyncTimes;
}

/** The number of sync durations that are kept: enough for a 99th percentile, and cheap to sort for each status request. */
const MAX_SAMPLES = 1024;

/** Records how long the last durable writes took. */
export class SyncTimes {
  readonly #ms = new Float64Array(MAX_SAMPLES);
  #count = 0;
  #sumMs = 0;

  add(ms: number): void {
    this.#ms[this.#count++ % MAX_SAMPLES] = ms;
    this.#sumMs += ms;
  }

  /** The number and the total duration of all syncs, not only the recent ones. */
  get totals(): { readonly count: number; readonly sumMs: number } {
    return { count: this.#count, sumMs: this.#sumMs };
  }

  /**
   * Computes a percentile of the recent sync durations.
   * @param share the percentile in [0, 1]: 0.5 is the median
   * @returns the duration, or 0 when nothing was recorded
   */
  percentile(share: number): number {
    const samples = Math.min(this.#count, MAX_SAMPLES);
    if (samples === 0) return 0;
    const sorted = this.#ms.slice(0, samples).sort();
    return sorted[Math.min(samples - 1, Math.floor(share * samples))]!;
  }
}

export class LogWriter {
  readonly #options: LogWriterOptions;
  readonly #preparer: SegmentPreparer;
  readonly #queue: WriteQueue;
  #active: ActiveSegment | undefined;
  /** The end of the log that an earlier process has written, until this one writes something. */
  #end: SegmentEnd | undefined;
  #complete: SegmentSummary[];
  #nextSequence: number;
  #hardState: HardState;
  #identity: Uint8Array | undefined;
  #kept: CompactionPoint;
  #lastIndex: number;
  /** The id of the key for a new segment, while that segment is being created. */
  #nextKeyId: string | undefined;
  #isWriting = false;
  #whenIdle: (() => void)[] = [];
  #failure: Error | undefined;

  constructor(options: LogWriterOptions, { replay, segments, last }: RecoveredLog) {
    this.#options = options;
    this.#preparer = new SegmentPreparer(options.disk, options.segmentBytes);
    this.#queue = new WriteQueue(options.maxGroupBytes, replay.hardState);
    this.#complete = [...segments];
    this.#end = last;
    this.#nextSequence = (last?.position.sequence ?? 0) + 1;
    this.#hardState = replay.hardState;
    this.#identity = replay.identity;
    this.#kept = replay.kept;
    this.#lastIndex = replay.lastIndex;
    this.#preparer.prepare();
  }

  /** The id of the key that seals the current segment; undefined before this process has written anything. */
  get keyId(): string | undefined {
    return this.#active?.summary().keyId;
  }

  /** Returns the ids of the keys that have sealed the segments on the disk, and of the one for a segment that is being created. */
  keyIds(): readonly string[] {
    return [...this.segments().map(({ keyId }) => keyId), ...(this.#nextKeyId ? [this.#nextKeyId] : [])];
  }

  get kept(): CompactionPoint {
    return this.#kept;
  }

  /** Returns all segments: the complete ones, followed by the one that is being written. */
  segments(): readonly SegmentSummary[] {
    return this.#active ? [...this.#complete, this.#active.summary()] : this.#complete;
  }

  /** Returns the segments that are complete. */
  completeSegments(): readonly SegmentSummary[] {
    return this.#complete;
  }

  /** Writes a record. @returns a promise that resolves when the record and all before it are durable; without mustSync, when all before it are */
  write(content: RecordContent, mustSync: boolean): Promise<void> {
    return this.#submit(content, mustSync, false);
  }

  /** Starts a new segment, so that what follows is sealed with the current key. */
  beginSegment(): Promise<void> {
    return this.#submit(NOTHING, true, true);
  }

  /** Ensures that there is a log on the disk, even if it is empty. */
  async ensureBegun(): Promise<void> {
    if (!this.#active && this.#complete.length === 0) await this.beginSegment();
  }

  /** Forgets the oldest segments, whose files were removed. */
  forget(names: ReadonlySet<string>): void {
    this.#complete = this.#complete.filter(({ name }) => !names.has(name));
  }

  /** Writes what is pending, and closes the log. */
  async close(): Promise<void> {
    try {
      if (!this.#failure && this.#active) await this.write({ entries: [], mark: "closed" }, true);
    } finally {
      this.#failure ??= new Error("the log is closed");
      await this.#idle();
      await this.#active?.close();
      await this.#preparer.close();
    }
  }

  #submit(content: RecordContent, mustSync: boolean, rolls: boolean): Promise<void> {
    if (this.#failure) return Promise.reject(this.#failure);
    try {
      const done = this.#queue.add(content, mustSync, rolls);
      if (!this.#isWriting) void this.#writeAll();
      return done;
    } catch (error) {
      this.#fail(error as Error);
      return Promise.reject(error);
    }
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    try {
      for (let group = this.#queue.take(); group; group = this.#queue.take()) {
        if (group.content) await this.#append(group.content);
        if (group.rolls) await this.#roll(0);
        this.#queue.settle();
      }
    } catch (error) {
      this.#fail(error as Error);
    } finally {
      this.#isWriting = false;
      for (const resolve of this.#whenIdle.splice(0)) resolve();
    }
  }

  async #append(content: RecordContent): Promise<void> {
    const plain = encodeContent(content);
    const bytes = recordBytes(plain.length);
    if (!this.#active?.fits(bytes)) await this.#roll(bytes);
    const { now, syncTimes } = this.#options;
    const start = now();
    await this.#active!.append(plain, content);
    syncTimes.add(now() - start);
    this.#note(content);
  }

  #note({ restart, entries, hardState, identity, kept }: RecordContent): void {
    if (restart) {
      this.#lastIndex = restart.index;
      this.#kept = { ...this.#kept, snapshot: positionOf(restart) };
    }
    this.#lastIndex = entries.at(-1)?.Index ?? this.#lastIndex;
    if (hardState) this.#hardState = hardState;
    if (identity) this.#identity = identity;
    if (kept) this.#kept = laterCompactionPoint(this.#kept, kept);
  }

  /** Switches to a new segment. */
  async #roll(neededBytes: number): Promise<void> {
    const { disk, keyRing, randomBytes } = this.#options;
    const before = this.#active?.end() ?? this.#end;
    const dataKey = keyRing.current;
    this.#nextKeyId = dataKey.id;
    const next = await ActiveSegment.begin(disk, this.#preparer, {
      sequence: this.#nextSequence,
      dataKey,
      randomBytes,
      recordBytes: neededBytes,
      state: {
        previous: before?.position ?? NO_PREVIOUS,
        hardState: this.#hardState,
        identity: this.#identity,
        lastIndex: this.#lastIndex,
        kept: this.#kept,
      },
    });
    if (before) await markContinued(disk, before);
    if (this.#active) {
      this.#complete.push(this.#active.summary());
      await this.#active.close();
    }
    this.#end = undefined;
    this.#active = next;
    this.#nextKeyId = undefined;
    this.#nextSequence++;
    this.#preparer.prepare();
  }

  #fail(cause: Error): void {
    const advice = "the log accepts no more writes because its state on disk is unknown; restart the manager";
    this.#failure = new Error(`${advice}: ${cause.message}`, { cause });
    this.#queue.rejectAll(cause);
  }

  async #idle(): Promise<void> {
    if (this.#isWriting) await new Promise<void>((resolve) => this.#whenIdle.push(resolve));
  }
}

function positionOf({ index, term }: SnapshotMetadata): CompactionPoint["snapshot"] {
  return { index, term };
}

const NOTHING: RecordContent = { entries: [] };
