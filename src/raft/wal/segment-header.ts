/**
 * The file name and the header of a segment. The header names the key with which the segment is sealed, and has everything that is needed to start
 * reading the log here, so that the segments before it can be removed.
 *
 *      0  magic "tswarmWL"
 *      8  version, u32                     all numbers little-endian
 *     12  bytes of the sealed part, tag included, u32
 *     16  sequence, u64
 *     24  salt, 16 bytes: with the data key it gives the segment's own key
 *     40  id of the data key, 16 characters
 *     56  sealed part: see {@link encodeState}
 *      …  CRC-32 of all before it, u32
 *      …  zeros to the next sector, where the records begin
 *
 * The header is durable before the file gets its name. A segment therefore never has a partial header, and an invalid one is damage.
 */
import { crc32 } from "node:zlib";
import { HardState } from "../../api/generated/raftpb/raft.js";
import type { DataKey } from "../../security/at-rest/key-ring.js";
import { counterNonce, deriveKey, SALT_BYTES, seal, TAG_BYTES, unseal } from "../../security/at-rest/sealing.js";
import { ByteReader, varintBytes, writeVarint } from "./entry-codec.js";
import type { CompactionPoint } from "./record-content.js";

/** The size of a sector, which a device writes as a whole. */
export const SECTOR_BYTES = 512;
/** The largest valid header. Real ones are always smaller, even with the identity. */
export const MAX_HEADER_BYTES = 1 << 20;

const MAGIC = Buffer.from("tswarmWL", "latin1");
const VERSION = 1;
const KEY_ID_BYTES = 16;
const OFFSET = { version: 8, sealedBytes: 12, sequence: 16, salt: 24, keyId: 40, sealed: 56 } as const;
const CRC_BYTES = 4;
const DIGEST_BYTES = 32;
/** The nonce of the header. It has kind 1, because records have nonces of kind 0. */
const HEADER_NONCE = counterNonce(0, 1);

/** The end of the previous segment. If that one is missing or ends differently, data are missing. */
export interface PreviousSegment {
  /** The sequence of the previous segment; 0 when this is the first one. */
  readonly sequence: number;
  readonly records: number;
  /** The offset after its last record. */
  readonly endOffset: number;
  /** The digest of its header and of the tags of its records. */
  readonly digest: Uint8Array;
}

/** The state of the log when the segment began. */
export interface SegmentState {
  readonly previous: PreviousSegment;
  readonly hardState: HardState;
  readonly identity: Uint8Array | undefined;
  readonly lastIndex: number;
  readonly kept: CompactionPoint;
}

export interface SealedHeader {
  readonly sequence: number;
  readonly salt: Uint8Array;
  readonly keyId: string;
  readonly sealed: Uint8Array;
  /** The plaintext part of the header, which is authenticated together with the sealed part. */
  readonly plain: Uint8Array;
  /** The bytes that the checksum covers. */
  readonly covered: Uint8Array;
  readonly recordsOffset: number;
}

export const NO_PREVIOUS: PreviousSegment = {
  sequence: 0,
  records: 0,
  endOffset: 0,
  digest: new Uint8Array(DIGEST_BYTES),
};

/** Derives the key of a single segment. */
export function segmentKey(key: DataKey, salt: Uint8Array, sequence: number): Uint8Array {
  return deriveKey(key.bytes, salt, `tswarm log segment ${sequence}`);
}

/** Encodes the header, padded to whole sectors. */
export function encodeHeader(
  sequence: number,
  salt: Uint8Array,
  keyId: string,
  key: Uint8Array,
  state: SegmentState,
): { readonly bytes: Buffer; readonly covered: Uint8Array } {
  const content = encodeState(state);
  const sealedBytes = content.length + TAG_BYTES;
  const coveredBytes = OFFSET.sealed + sealedBytes;
  const bytes = Buffer.alloc(alignedToSector(coveredBytes + CRC_BYTES));
  if (bytes.length > MAX_HEADER_BYTES)
    throw new RangeError(`an identity of ${state.identity?.length} bytes is too long`);
  MAGIC.copy(bytes);
  bytes.writeUInt32LE(VERSION, OFFSET.version);
  bytes.writeUInt32LE(sealedBytes, OFFSET.sealedBytes);
  bytes.writeBigUInt64LE(BigInt(sequence), OFFSET.sequence);
  bytes.set(salt, OFFSET.salt);
  bytes.write(keyId, OFFSET.keyId, KEY_ID_BYTES, "latin1");
  bytes.set(seal(key, HEADER_NONCE, bytes.subarray(0, OFFSET.sealed), content), OFFSET.sealed);
  const covered = bytes.subarray(0, coveredBytes);
  bytes.writeUInt32LE(crc32(covered), coveredBytes);
  return { bytes, covered };
}

/** Parses the header of a segment. @param bytes the start of the file @returns the header, or a reason when there is no complete one */
export function parseHeader(bytes: Buffer): SealedHeader | string {
  if (bytes.length < OFFSET.sealed + TAG_BYTES + CRC_BYTES) return "the file is too short for a segment header";
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) return "not a log segment (wrong magic number)";
  const sealedBytes = bytes.readUInt32LE(OFFSET.sealedBytes);
  const coveredBytes = OFFSET.sealed + sealedBytes;
  const end = alignedToSector(coveredBytes + CRC_BYTES);
  if (sealedBytes < TAG_BYTES || end > Math.min(bytes.length, MAX_HEADER_BYTES)) return "invalid header length";
  const covered = bytes.subarray(0, coveredBytes);
  if (crc32(covered) !== bytes.readUInt32LE(coveredBytes)) return "header checksum mismatch";
  const version = bytes.readUInt32LE(OFFSET.version);
  if (version !== VERSION) return `unsupported segment version ${version}, expected ${VERSION}`;
  return {
    sequence: Number(bytes.readBigUInt64LE(OFFSET.sequence)),
    salt: bytes.subarray(OFFSET.salt, OFFSET.salt + SALT_BYTES),
    keyId: bytes.toString("latin1", OFFSET.keyId, OFFSET.keyId + KEY_ID_BYTES),
    sealed: bytes.subarray(OFFSET.sealed, coveredBytes),
    plain: bytes.subarray(0, OFFSET.sealed),
    covered,
    recordsOffset: end,
  };
}

/** Decrypts the header. @returns the log's state; undefined when the key does not match */
export function openHeader(header: SealedHeader, key: Uint8Array): SegmentState | undefined {
  const content = unseal(key, HEADER_NONCE, header.plain, header.sealed);
  return content && decodeState(content);
}

/** Encodes the state: numbers as varints, then the digest, the hard state and the identity. */
function encodeState(state: SegmentState): Buffer {
  const { previous, kept } = state;
  const hardState = HardState.encode(state.hardState).finish();
  const identity = state.identity ?? new Uint8Array(0);
  const numbers = [
    previous.sequence,
    previous.records,
    previous.endOffset,
    state.lastIndex,
    kept.snapshot.index,
    kept.snapshot.term,
    kept.firstSequence,
    hardState.length,
    state.identity ? 1 : 0,
    identity.length,
  ];
  const numberBytes = numbers.reduce((sum, number) => sum + varintBytes(number), 0);
  const bytes = Buffer.allocUnsafe(numberBytes + DIGEST_BYTES + hardState.length + identity.length);
  let at = numbers.reduce((offset, number) => writeVarint(bytes, offset, number), 0);
  for (const part of [previous.digest, hardState, identity]) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

function decodeState(bytes: Buffer): SegmentState {
  const reader = new ByteReader(bytes);
  const sequence = reader.varint();
  const records = reader.varint();
  const endOffset = reader.varint();
  const lastIndex = reader.varint();
  const snapshot = { index: reader.varint(), term: reader.varint() };
  const firstSequence = reader.varint();
  const hardStateBytes = reader.varint();
  const hasIdentity = reader.varint() === 1;
  const identityBytes = reader.varint();
  const digest = reader.bytes(DIGEST_BYTES);
  const hardState = HardState.decode(reader.bytes(hardStateBytes));
  const identity = reader.bytes(identityBytes);
  return {
    previous: { sequence, records, endOffset, digest },
    hardState,
    identity: hasIdentity ? identity : undefined,
    lastIndex,
    kept: { snapshot, firstSequence },
  };
}

function alignedToSector(bytes: number): number {
  return Math.ceil(bytes / SECTOR_BYTES) * SECTOR_BYTES;
}

/** Numbers in file names are padded to the 16 digits of the largest safe integer, so that the names sort in sequence. */
const NAME_DIGITS = 16;
const SEGMENT_NAME = /^(\d{16})-(\d{16})\.wal$/;
/** The suffix of files that are not complete yet. A crash may leave such a file behind, and it is not needed. */
export const UNFINISHED = ".new";

/**
 * Returns the file name of a segment, which consists of its sequence number, from 1, and the index that the
 * next new entry had when the segment began.
 */
export function segmentName(sequence: number, firstIndex: number): string {
  return `${padded(sequence)}-${padded(firstIndex)}.wal`;
}

export function parseSegmentName(name: string): { readonly sequence: number; readonly firstIndex: number } | undefined {
  const match = SEGMENT_NAME.exec(name);
  return match ? { sequence: Number(match[1]), firstIndex: Number(match[2]) } : undefined;
}

/** Formats a number for the name of a segment or snapshot. */
export function padded(value: number): string {
  return String(value).padStart(NAME_DIGITS, "0");
}
