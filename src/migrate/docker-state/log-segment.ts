/**
 * Reads one file of etcd's write-ahead log, as dockerd writes it. Pure.
 *
 *     frame    length word (64 bits, little-endian) | record | padding to 8 bytes
 *     word     bits 0-55: the record's length; with bit 63 set, bits 56-58: the padding; all zero: the end of the log
 *     record   protobuf {1: type, 2: CRC-32C of the data of all records so far, 3: data}
 */
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { crc32c } from "./crc32c.js";
import { readFields } from "./fields.js";

export enum RecordType {
  Metadata = 1,
  Entry = 2,
  HardState = 3,
  /** The first record of each segment. It has the checksum with which the previous segment ended. */
  Seed = 4,
  SnapshotMark = 5,
}

export interface LogRecord {
  readonly type: RecordType;
  readonly offset: number;
  /** A view of the segment. */
  readonly data: Uint8Array;
}

export interface Segment {
  readonly seed: number;
  /** All records after the seed. */
  readonly records: readonly LogRecord[];
  /** The checksum after the last record. */
  readonly crc: number;
  /** Where the last complete frame ends. */
  readonly endOffset: number;
  /** Whether the beginning of one more frame follows, as a power failure or a copy during a write leaves it. */
  readonly isTorn: boolean;
}

/** Thrown for bytes that dockerd has not written so. */
export class SegmentError extends Error {
  override readonly name = "SegmentError";
}

const WORD_BYTES = 8;
/** An interrupted write ends at a multiple of this. */
const SECTOR_BYTES = 512;
/** The most bytes of a record before its data: three tags, the type, and two numbers of 32 bits. */
const MAX_HEADER_BYTES = 14;
const ZEROS = Buffer.alloc(4096);

/** @throws SegmentError */
export function readSegment(bytes: Buffer): Segment {
  const writtenEnd = endOfNonZero(bytes);
  const records: LogRecord[] = [];
  let seed: number | undefined;
  let crc = 0;
  let offset = 0;
  let isTorn = false;
  while (offset < writtenEnd) {
    const { body, next } = frameAt(bytes, offset);
    const record = recordOf(body);
    const isSeed = record?.type === RecordType.Seed && record.data.length === 0;
    if (seed === undefined) {
      if (!isSeed) throw new SegmentError("it does not begin like a Raft log");
      seed = record.crc;
      crc = record.crc;
    } else if (record && record.type !== RecordType.Seed && record.crc === crc32c(record.data, crc)) {
      crc = record.crc;
      records.push({ type: record.type, offset, data: record.data });
    } else {
      isTorn = isTornRecord(body, Math.ceil(writtenEnd / SECTOR_BYTES) * SECTOR_BYTES - offset - WORD_BYTES);
      if (isTorn) break;
      throw new SegmentError(`the record at offset ${offset} fails its checksum`);
    }
    offset = next;
  }
  if (seed === undefined) throw new SegmentError("it is empty");
  return { seed, records, crc, endOffset: offset, isTorn };
}

function frameAt(bytes: Buffer, offset: number): { readonly body: Buffer; readonly next: number } {
  const start = offset + WORD_BYTES;
  const cutOff = () => new SegmentError(`it ends within the record at offset ${offset}`);
  if (start > bytes.length) throw cutOff();
  const word = bytes.readBigUInt64LE(offset);
  if (word === 0n) throw new SegmentError(`it has a gap at offset ${offset}`);
  const length = Number(BigInt.asUintN(56, word));
  const padding = (WORD_BYTES - (length % WORD_BYTES)) % WORD_BYTES;
  if (Number(word >> 56n) !== (padding === 0 ? 0 : 0x80 | padding)) {
    throw new SegmentError(`the record at offset ${offset} has an invalid length`);
  }
  const next = start + length + padding;
  if (next > bytes.length) throw cutOff();
  return { body: bytes.subarray(start, start + length), next };
}

function recordOf(body: Buffer): (Omit<LogRecord, "offset"> & { readonly crc: number }) | undefined {
  const fields = readFields(body);
  const type = fields?.numbers.get(1);
  if (!fields || type === undefined || !(type in RecordType)) return undefined;
  return { type, crc: fields.numbers.get(2) ?? 0, data: fields.bytes.get(3) ?? new Uint8Array(0) };
}

/**
 * Whether the write of a record was interrupted.
 * @param writtenBytes how much of it lies before the sectors that, up to the end of the file, hold only zeros
 */
function isTornRecord(body: Buffer, writtenBytes: number): boolean {
  if (writtenBytes >= body.length) return false;
  if (writtenBytes < MAX_HEADER_BYTES) return true;
  // A damaged length word may reach over later records into the zeros too. The record itself then states another length.
  const reader = new BinaryReader(body);
  try {
    for (let number = 0; number < 5; number++) reader.uint32();
    return reader.uint32() + reader.pos === body.length;
  } catch {
    return false;
  }
}

/** Returns the offset after the last byte that is not zero. */
function endOfNonZero(bytes: Buffer): number {
  let end = bytes.length;
  while (end >= ZEROS.length && ZEROS.compare(bytes, end - ZEROS.length, end) === 0) end -= ZEROS.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return end;
}
