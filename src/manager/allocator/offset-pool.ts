/**
 * Allocates the numbers 0…size-1, one after the other. A number that is released is quarantined for a while before it is allocated again, so
 * that no node still has a path to its previous holder.
 *
 * The quarantine also holds across a change of leader. As the new leader cannot know which numbers were released just before, some numbers that
 * are past their quarantine are kept *spare*. Their list is written where the next leader finds it, and none of them is allocated before a
 * shorter list is written. A pool that is restored allocates only its spare numbers until the quarantine of all others is certain to be over.
 */
import { TimerQueue } from "../../async/timer-queue.js";
import { AllocationError } from "./allocation-error.js";
import { type OffsetRange, OffsetRanges } from "./offset-ranges.js";
import { SparseBitmap } from "./sparse-bitmap.js";

/** How long a released address is not reused. A minute gives nodes time to drop their entries for it; a longer time would exhaust small subnets. */
export const ADDRESS_QUARANTINE_MS = 60_000;
/** The maximum number of spare offsets. It lets a new leader start thousands of tasks at once, and bounds the work of marking the offsets one by one. */
const MAX_SPARE = 16_384;
/** At most one in this many free offsets is spare, so that the others can be allocated without rewriting the list. */
const SPARE_SHARE = 2;
/** The number of chunks in which a large pool is searched for spare offsets, so that the search does not get longer with the size of the pool. */
const MAX_STEPS = 256;
/** The maximum number of ranges of spare offsets, so that their list stays short. */
const MAX_SPARE_RANGES = 128;

export class OffsetPool {
  readonly size: number;
  /** Offsets that are held, quarantined, spare, or never allocated. */
  readonly #taken: SparseBitmap;
  /** Offsets that were released, and until when they are quarantined. */
  readonly #quarantined = new TimerQueue<number, number>();
  readonly #spare = new OffsetRanges();
  /** The spare offsets as text, which is created when it is needed. */
  #spareText: string | undefined;
  /** Free offsets that were taken off the spare list. A restored pool allocates only these until its initial quarantine ends. */
  #reusable = new OffsetRanges();
  /** The end of a restored pool's initial quarantine, which covers every free offset that was not spare. */
  #quarantinedUntilMs = Number.NEGATIVE_INFINITY;
  /** The number of offsets that are not taken. */
  #free: number;
  #cursor = 0;
  /** How many spare offsets were wanted, and how many were found, when they were last chosen. */
  #chosen = { wanted: 0, found: 0 };
  /** Whether the earlier leader kept no list, or allocated from it without shortening it. Docker's leaders know none. */
  #lacksList = false;

  /**
   * Creates a pool in which all offsets but the excluded ones are free.
   * @param size the number of offsets, at most 2^32
   * @param excluded offsets that are never allocated
   */
  constructor(size: number, excluded: readonly number[]) {
    this.size = size;
    this.#taken = new SparseBitmap(size);
    for (const offset of excluded) this.#taken.add(offset);
    this.#free = size - new Set(excluded).size;
  }

  /** Starts the pool of a new network, of which nothing has been used. */
  begin(): void {
    this.#chooseSpare();
  }

  /** The spare offsets as text, such as "4-19,33", which must be written together with what was allocated. */
  get spare(): string {
    this.#spareText ??= this.#spare.toString();
    return this.#spareText;
  }

  /** How many offsets can be allocated now. */
  available(nowMs: number): number {
    this.#expireQuarantine(nowMs);
    return this.#spare.count + (this.#inInitialQuarantine(nowMs) ? this.#reusable.count : this.#free);
  }

  /**
   * Restores the pool of an earlier leader. The offsets that are held are claimed afterwards, and {@link finishRestore} comes last.
   * @param spare the spare offsets as they were written, undefined when no list was; a text that cannot be parsed counts as an empty list
   */
  restore(spare: string | undefined, nowMs: number): void {
    this.#quarantinedUntilMs = nowMs + ADDRESS_QUARANTINE_MS;
    this.#lacksList = spare === undefined;
    const written = OffsetRanges.parse(spare ?? "", this.size);
    if (!written || written.count > MAX_SPARE) return;
    for (const [first, last] of written.ranges) {
      if (this.#taken.nextPresent(first, last + 1) === undefined) this.#addSpare([first, last]);
    }
  }

  /** Where the earlier leader left no usable list, counts the upper half of the free offsets as spare: Docker allocates from below, so it used them last. */
  finishRestore(): void {
    if (this.#lacksList) this.#chooseSpare();
  }

  /**
   * Allocates an offset.
   * @returns the next free offset; undefined when there is none now
   */
  take(nowMs: number): number | undefined {
    this.#expireQuarantine(nowMs);
    const offset = this.#inInitialQuarantine(nowMs) ? this.#nextReusable() : this.#next();
    if (offset === undefined) return undefined;
    this.#taken.add(offset);
    this.#free--;
    this.#cursor = offset + 1;
    return offset;
  }

  /**
   * Registers an offset that is in use.
   * @throws AllocationError when it is in use already
   */
  claim(offset: number): void {
    this.#lacksList ||= this.#spare.has(offset);
    if (this.#taken.has(offset)) {
      if (this.#spare.delete(offset)) this.#spareText = undefined;
      else if (!this.#quarantined.delete(offset)) throw new AllocationError("the address is already in use");
      this.#free++;
    }
    if (this.#reusable.count > 0) this.#reusable.delete(offset);
    this.#taken.add(offset);
    this.#free--;
    this.#cursor = Math.max(this.#cursor, offset + 1);
  }

  /**
   * Takes a certain offset that was requested, also from the quarantine.
   * @throws AllocationError when it is in use
   */
  takeChosen(offset: number): void {
    const cursor = this.#cursor;
    this.claim(offset);
    this.#cursor = cursor;
  }

  /** Puts back an offset that was never used, which needs no quarantine. */
  giveBack(offset: number, nowMs: number): void {
    if (!this.#taken.has(offset)) return;
    this.#taken.delete(offset);
    this.#free++;
    if (this.#inInitialQuarantine(nowMs)) this.#reusable.add([offset, offset]);
  }

  release(offset: number, nowMs: number): void {
    // The quarantine of an offset that is in it already is not extended.
    if (!this.#taken.has(offset) || this.#quarantined.has(offset)) return;
    this.#quarantined.set(offset, nowMs + ADDRESS_QUARANTINE_MS, offset);
  }

  /** When more offsets become available; undefined when none is quarantined. */
  nextWakeMs(nowMs: number): number | undefined {
    this.#expireQuarantine(nowMs);
    if (this.#inInitialQuarantine(nowMs)) return this.#quarantinedUntilMs;
    return this.#quarantined.nextMs;
  }

  #expireQuarantine(nowMs: number): void {
    if (this.#reusable.count > 0 && !this.#inInitialQuarantine(nowMs)) this.#reusable = new OffsetRanges();
    for (const offset of this.#quarantined.take(nowMs)) {
      this.#taken.delete(offset);
      this.#free++;
    }
  }

  /** Whether an earlier leader may have released any offset that is not known to be past its quarantine. */
  #inInitialQuarantine(nowMs: number): boolean {
    return nowMs < this.#quarantinedUntilMs;
  }

  #next(): number | undefined {
    const wanted = this.#wantedSpare();
    const { found, wanted: before } = this.#chosen;
    if (this.#spare.count * 2 < Math.min(wanted, found) || wanted > before * 2) this.#chooseSpare();
    if (this.#free === 0) this.#markFree(this.#halfOfSpare());
    const { size } = this;
    return this.#taken.nextAbsent(this.#cursor, size) ?? this.#taken.nextAbsent(0, Math.min(this.#cursor, size));
  }

  #nextReusable(): number | undefined {
    if (this.#reusable.count === 0) for (const range of this.#markFree(this.#halfOfSpare())) this.#reusable.add(range);
    const [range] = this.#reusable.shift(1);
    return range?.[0];
  }

  #halfOfSpare(): readonly OffsetRange[] {
    this.#spareText = undefined;
    return this.#spare.shift(Math.ceil(this.#spare.count / 2));
  }

  #wantedSpare(): number {
    return Math.min(MAX_SPARE, Math.floor((this.#free + this.#spare.count) / SPARE_SHARE));
  }

  /** Chooses spare offsets from the end downwards, away from those that are allocated first. */
  #chooseSpare(): void {
    const wanted = this.#wantedSpare();
    const step = Math.max(1, wanted >> 3, Math.floor(this.size / MAX_STEPS));
    for (let end = this.size; end > 0 && this.#needsMoreSpare(wanted); end -= step) {
      this.#chooseBetween(Math.max(0, end - step), end, wanted);
    }
    this.#chosen = { wanted, found: this.#spare.count };
  }

  #chooseBetween(start: number, end: number, wanted: number): void {
    for (let offset = start; this.#needsMoreSpare(wanted);) {
      const first = this.#taken.nextAbsent(offset, end);
      if (first === undefined) return;
      const limit = Math.min(end, first + wanted - this.#spare.count);
      offset = this.#taken.nextPresent(first, limit) ?? limit;
      this.#addSpare([first, offset - 1]);
    }
  }

  #needsMoreSpare(wanted: number): boolean {
    return this.#spare.count < wanted && this.#spare.ranges.length < MAX_SPARE_RANGES;
  }

  #addSpare([first, last]: OffsetRange): void {
    this.#spareText = undefined;
    this.#spare.add([first, last]);
    for (let offset = first; offset <= last; offset++) this.#taken.add(offset);
    this.#free -= last - first + 1;
  }

  #markFree(ranges: readonly OffsetRange[]): readonly OffsetRange[] {
    for (const [first, last] of ranges) {
      for (let offset = first; offset <= last; offset++) this.#taken.delete(offset);
      this.#free += last - first + 1;
    }
    return ranges;
  }
}
