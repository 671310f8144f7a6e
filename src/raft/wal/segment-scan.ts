/**
 * Determines what is at an offset of a segment: a record, the end, a torn tail, or damage.
 *
 * A write that was interrupted by a power failure and a bit that flipped at rest both leave a record that fails its checksum. The first
 * was never acknowledged, but the second may have been (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage",
 * FAST '18, section 3.3). They are distinguished by what the log knows about its own writes:
 *
 * 1. There is only one durable write at a time, so anything after a record was written after that record was durable. A broken record
 *    with anything after it is damage.
 * 2. A segment is all zeros where nothing was written, and a device writes whole sectors. A torn record therefore has a sector that is
 *    still zeros, while no written part of a record is (see record.ts). A broken record without such a sector is damage.
 * 3. Only the last segment can have a torn tail: the header of the next one says where the segment before it ended.
 *
 * One case remains ambiguous. If a sector of the very last record was acknowledged and became zeros at rest, or if the device lost an
 * acknowledged write altogether, this looks like a torn write. A member that has lost such a record may have made a promise that it does
 * not know any more, and nothing on a single disk can reveal that. Conversely, a device that tears writes within a sector makes a member
 * refuse to start, which is safe.
 */

import {
  ALIGNMENT,
  isContinuation,
  isIntactRecord,
  parseRecordHeader,
  RECORD_HEADER_BYTES,
  type RecordHeader,
} from "./record.js";
import { SECTOR_BYTES } from "./segment-header.js";

/** What a scan has found at an offset of a segment. */
export type SegmentScanResult =
  | { readonly kind: "record"; readonly header: RecordHeader }
  /** The end of the records: there are only zeros from here on. */
  | { readonly kind: "end" }
  /** The remains of an interrupted write, which nothing follows. */
  | { readonly kind: "torn"; readonly bytes: number }
  | { readonly kind: "damage"; readonly reason: string };

/** Determines what is at an offset. @param segment the whole file @param number the number of the record that is expected at the offset */
export function scanAt(segment: Buffer, offset: number, number: number): SegmentScanResult {
  const header = parseRecordHeader(segment, offset);
  if (header) return scanRecord(segment, offset, number, header);
  const headerEnd = Math.min(offset + RECORD_HEADER_BYTES, segment.length);
  if (!hasBlankSector(segment, offset, headerEnd)) {
    return { kind: "damage", reason: "record header checksum mismatch" };
  }
  const end = lastNonZero(segment, offset) + 1;
  if (end === offset) return { kind: "end" };
  const next = nextRecord(segment, offset + ALIGNMENT);
  if (next !== undefined) return { kind: "damage", reason: `a record is missing before the one at ${next}` };
  return { kind: "torn", bytes: end - offset };
}

function scanRecord(segment: Buffer, offset: number, number: number, header: RecordHeader): SegmentScanResult {
  if (header.number !== number && !isContinuation(header)) {
    return { kind: "damage", reason: `found record ${header.number}, expected record ${number}` };
  }
  if (isIntactRecord(segment, offset, header)) return { kind: "record", header };
  const end = offset + header.bytes;
  if (end > segment.length) return { kind: "damage", reason: "the file ends within a record" };
  if (!hasBlankSector(segment, offset, end)) return { kind: "damage", reason: "record checksum mismatch" };
  const last = lastNonZero(segment, offset);
  return last >= end
    ? { kind: "damage", reason: "record checksum mismatch in the middle of the log" }
    : { kind: "torn", bytes: last + 1 - offset };
}

/** Returns the offset of the next intact record from here on, whatever its number is; undefined when there is none. */
export function nextRecord(segment: Buffer, from: number): number | undefined {
  const last = lastNonZero(segment, from);
  for (let offset = Math.ceil(from / ALIGNMENT) * ALIGNMENT; offset <= last; offset += ALIGNMENT) {
    const header = parseRecordHeader(segment, offset);
    if (header && isIntactRecord(segment, offset, header)) return offset;
  }
  return undefined;
}

/** Whether there is a sector whose part in [start, end) is all zeros. */
function hasBlankSector(segment: Buffer, start: number, end: number): boolean {
  for (let at = start; at < end;) {
    const next = Math.min(end, (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES);
    if (isZero(segment, at, next)) return true;
    at = next;
  }
  return start >= end;
}

/** Returns the offset of the last byte from `from` on that is not zero, or one before `from` when there is none. */
function lastNonZero(segment: Buffer, from: number): number {
  let end = segment.length;
  while (end - from >= BLOCK.length && segment.compare(BLOCK, 0, BLOCK.length, end - BLOCK.length, end) === 0) {
    end -= BLOCK.length;
  }
  while (end > from && segment[end - 1] === 0) end--;
  return end - 1;
}

function isZero(segment: Buffer, start: number, end: number): boolean {
  return segment.compare(BLOCK, 0, end - start, start, end) === 0;
}

/** Zeros to compare with, so that the unused megabytes of a segment are skipped in few native calls. */
const BLOCK = Buffer.alloc(1 << 16);
