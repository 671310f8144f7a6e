/**
 * Splits a docker.swarmkit.v1.Snapshot while it arrives in chunks of any size:
 *
 *   Snapshot   1 version (varint)   2 membership (ClusterSnapshot)   3 store (StoreSnapshot)
 *   store      1–10 one object each
 *
 * The membership is extracted. The objects are passed on as separate Snapshots, which together are the same message again, because
 * protobuf merges fields that occur twice. SwarmKit sends one message with everything in one store field; tswarm sends many small ones.
 */
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { ClusterSnapshot } from "../../api/generated/docker/swarmkit/v1/raft.js";

export type SnapshotPiece =
  | { readonly kind: "membership"; readonly membership: ClusterSnapshot }
  /** An encoded Snapshot that contains only objects. */
  | { readonly kind: "store"; readonly bytes: Uint8Array };

/** The error for data that are not a Snapshot, or are one of an unknown version. */
export class SnapshotFormatError extends Error {
  override readonly name = "SnapshotFormatError";
}

/** The wire types of the protobuf encoding. */
enum Wire {
  Varint = 0,
  Fixed64 = 1,
  Bytes = 2,
  Fixed32 = 5,
}
/** The field numbers of docker.swarmkit.v1.Snapshot. */
const VERSION = 1;
const MEMBERSHIP = 2;
const STORE = 3;

const MAX_VARINT_BYTES = 10;
/** The target size of a piece, which equals that of a snapshot file's frame, so that little of a large snapshot is in memory at a time. */
const DEFAULT_PIECE_BYTES = 256 << 10;
/** The largest valid field: no object is that large, so a greater length means corrupt data. */
const MAX_FIELD_BYTES = 64 << 20;

interface Field {
  readonly number: number;
  readonly wire: number;
  /** The value of a varint field. */
  readonly value: number;
  /** The start of the field's content in the buffer; `end` is where it ends. */
  readonly bodyStart: number;
  readonly end: number;
}

export class SnapshotSplitter {
  readonly #pieceBytes: number;
  #chunks: Uint8Array[] = [];
  #length = 0;
  /** The number of bytes that the buffer must have before parsing can continue. */
  #needed = 1;
  /** The bytes of the current store field that have not arrived yet. */
  #storeLeft = 0;

  constructor(pieceBytes = DEFAULT_PIECE_BYTES) {
    this.#pieceBytes = pieceBytes;
  }

  /** Parses the next chunk and yields the pieces that are complete. @throws SnapshotFormatError */
  *push(chunk: Uint8Array): Generator<SnapshotPiece> {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#length += chunk.length;
    if (this.#length < this.#needed) return;
    const buffer = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks, this.#length);
    const used = yield* this.#parse(buffer);
    const rest = buffer.subarray(used);
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#length = rest.length;
  }

  /** Marks the end of the data. @throws SnapshotFormatError when the snapshot is truncated */
  end(): void {
    if (this.#length > 0 || this.#storeLeft > 0) throw new SnapshotFormatError("the snapshot is truncated");
  }

  /** Yields the complete pieces in a buffer. @returns the number of bytes that were consumed; it also sets how many are needed to continue */
  *#parse(buffer: Uint8Array): Generator<SnapshotPiece, number> {
    let at = 0;
    /** The start of the objects that are not yielded yet. */
    let groupStart = 0;
    /** The start of the store field that the current group makes up entirely so far; -1 when the group begins in the middle of a field. */
    let fieldStart = -1;
    for (;;) {
      if (this.#storeLeft === 0) {
        const field = readField(buffer, at, STORE);
        if (typeof field === "number") return this.#stop(at, field);
        if (field.number !== STORE) {
          if (field.end > buffer.length) return this.#stop(at, field.end);
          yield* piecesOf(field, buffer);
          at = field.end;
          continue;
        }
        if (field.wire !== Wire.Bytes) throw new SnapshotFormatError("the snapshot's store field is not a message");
        this.#storeLeft = field.end - field.bodyStart;
        fieldStart = at;
        at = field.bodyStart;
        groupStart = at;
        continue;
      }
      const object = readField(buffer, at, undefined);
      const end = typeof object === "number" ? object : object.end;
      if (end - at > this.#storeLeft)
        throw new SnapshotFormatError("an object in the snapshot exceeds its enclosing field");
      if (typeof object === "number" || end > buffer.length) {
        if (at > groupStart) yield storePiece(buffer, fieldStart, groupStart, at, false);
        return this.#stop(at, end);
      }
      // The group ends before this object if it would become too large with it.
      if (at > groupStart && end - groupStart > this.#pieceBytes) {
        yield storePiece(buffer, fieldStart, groupStart, at, false);
        groupStart = at;
        fieldStart = -1;
      }
      this.#storeLeft -= end - at;
      at = end;
      if (this.#storeLeft === 0) yield storePiece(buffer, fieldStart, groupStart, at, true);
    }
  }

  #stop(at: number, end: number): number {
    this.#needed = end - at;
    if (this.#needed > MAX_FIELD_BYTES) throw new SnapshotFormatError(`a field of ${this.#needed} bytes is too large`);
    return at;
  }
}

/** Splits a stream of chunks. @returns the pieces of the stream, and yields nothing else @throws SnapshotFormatError */
export async function* splitSnapshot(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<SnapshotPiece> {
  const splitter = new SnapshotSplitter();
  for await (const chunk of chunks) yield* splitter.push(chunk);
  splitter.end();
}

function* piecesOf(field: Field, buffer: Uint8Array): Generator<SnapshotPiece> {
  if (field.number === VERSION && field.value !== 0) {
    throw new SnapshotFormatError(`unsupported snapshot version ${field.value}`);
  }
  if (field.number !== MEMBERSHIP) return;
  if (field.wire !== Wire.Bytes) throw new SnapshotFormatError("the snapshot's membership field is not a message");
  let membership: ClusterSnapshot;
  try {
    membership = ClusterSnapshot.decode(buffer.subarray(field.bodyStart, field.end));
  } catch (error) {
    throw new SnapshotFormatError(`invalid snapshot membership: ${(error as Error).message}`);
  }
  yield { kind: "membership", membership };
}

/**
 * Makes a piece out of a group of objects.
 * @param isLast whether the objects end where the store field ends: if the whole field is in the buffer, nothing has to be copied
 */
function storePiece(
  buffer: Uint8Array,
  fieldStart: number,
  start: number,
  end: number,
  isLast: boolean,
): SnapshotPiece {
  if (isLast && fieldStart >= 0) return { kind: "store", bytes: buffer.subarray(fieldStart, end) };
  const bytes = new BinaryWriter()
    .uint32((STORE << 3) | Wire.Bytes)
    .bytes(buffer.subarray(start, end))
    .finish();
  return { kind: "store", bytes };
}

/**
 * Reads the header of a field.
 * @param open the number of a field that may extend beyond the buffer, because it is not read as a whole
 * @returns the field, or the length that the buffer must have at least to continue
 */
function readField(buffer: Uint8Array, at: number, open: number | undefined): Field | number {
  const tag = readVarint(buffer, at);
  if (!tag) return Math.max(at, buffer.length) + 1;
  const number = Math.floor(tag.value / 8);
  const wire = tag.value % 8;
  if (number === 0) throw new SnapshotFormatError("a field without a number");
  switch (wire) {
    case Wire.Varint: {
      const value = readVarint(buffer, tag.end);
      if (!value) return buffer.length + 1;
      return { number, wire, value: value.value, bodyStart: tag.end, end: value.end };
    }
    case Wire.Fixed64:
      return { number, wire, value: 0, bodyStart: tag.end, end: tag.end + 8 };
    case Wire.Fixed32:
      return { number, wire, value: 0, bodyStart: tag.end, end: tag.end + 4 };
    case Wire.Bytes: {
      const length = readVarint(buffer, tag.end);
      if (!length) return buffer.length + 1;
      if (number !== open && length.value > MAX_FIELD_BYTES) {
        throw new SnapshotFormatError(`a field of ${length.value} bytes is too large`);
      }
      return { number, wire, value: 0, bodyStart: length.end, end: length.end + length.value };
    }
    default:
      throw new SnapshotFormatError(`unsupported wire type ${wire}`);
  }
}

/** Reads a varint, which is exact below 2^53. It is undefined when it extends beyond the buffer. */
function readVarint(buffer: Uint8Array, at: number): { readonly value: number; readonly end: number } | undefined {
  let value = 0;
  let scale = 1;
  for (let i = 0; i < MAX_VARINT_BYTES; i++) {
    const byte = buffer[at + i];
    if (byte === undefined) return undefined;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return { value, end: at + i + 1 };
    scale *= 128;
  }
  throw new SnapshotFormatError("a varint longer than ten bytes");
}
