/**
 * Records when each part of an output file was written. The file is the task's own: its writers append to it directly. Beside it
 * the agent keeps marks: "at this time the file was this long". What lies between two marks was written after the time of the
 * first and not later than that of the second, which is the time that its lines carry.
 *
 *     0        8        16
 *     | offset | time   |      little-endian; bytes, and nanoseconds since 1970; both never fall
 */

export const MARK_BYTES = 16;

export interface TimeMark {
  /** The length of the file, in bytes. */
  readonly offset: number;
  /** The time of the last write before the mark, according to the file system. */
  readonly nanos: bigint;
}

export function encodeMarks(marks: readonly TimeMark[]): Buffer {
  const bytes = Buffer.allocUnsafe(marks.length * MARK_BYTES);
  marks.forEach(({ offset, nanos }, at) => {
    bytes.writeBigUInt64LE(BigInt(offset), at * MARK_BYTES);
    bytes.writeBigUInt64LE(nanos, at * MARK_BYTES + 8);
  });
  return bytes;
}

/** Decodes marks. Half a mark at the end, which a crash left, does not count; nor does what follows a mark that is out of order. */
export function decodeMarks(bytes: Buffer): TimeMark[] {
  const marks: TimeMark[] = [];
  for (let at = 0; at + MARK_BYTES <= bytes.length; at += MARK_BYTES) {
    const mark = { offset: Number(bytes.readBigUInt64LE(at)), nanos: bytes.readBigUInt64LE(at + 8) };
    const before = marks.at(-1);
    if (before && (mark.offset <= before.offset || mark.nanos < before.nanos)) break;
    marks.push(mark);
  }
  return marks;
}

/** Returns when the byte before `end` was written; 0 when there is no mark. */
export function timeOf(marks: readonly TimeMark[], end: number): bigint {
  const at = firstAt(marks, ({ offset }) => offset >= end);
  return (marks[at] ?? marks.at(-1))?.nanos ?? 0n;
}

/** Returns an offset before which everything was written before the given time. */
export function offsetSince(marks: readonly TimeMark[], nanos: bigint): number {
  const at = firstAt(marks, (mark) => mark.nanos >= nanos);
  return marks[at - 1]?.offset ?? 0;
}

/**
 * Reduces the number of marks: those for dropped output are removed and, if needed, every second one of the older half.
 * @param from the offset where the kept output begins
 */
export function compactMarks(marks: readonly TimeMark[], from: number, maxMarks: number): TimeMark[] {
  const before = firstAt(marks, ({ offset }) => offset > from) - 1;
  const kept = marks.slice(Math.max(0, before));
  if (kept.length <= maxMarks) return kept;
  const half = Math.floor(kept.length / 2);
  return kept.filter((_mark, at) => at >= half || at % 2 === 0);
}

/** Returns the first index that fits, provided that all after it fit too; the length when none does. */
function firstAt(marks: readonly TimeMark[], fits: (mark: TimeMark) => boolean): number {
  let low = 0;
  let high = marks.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (fits(marks[middle]!)) high = middle;
    else low = middle + 1;
  }
  return low;
}
